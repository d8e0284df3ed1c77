package server_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/digest"
)

// startRetaining is start on a simulated disk and clock, with the encrypted class "people".
func startRetaining(t *testing.T) (*running, *retentiontest.Fixture) {
	t.Helper()
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	h, err := server.New(f.Store, server.Options{Token: token})
	f.Must(err)
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(h.Close)
	t.Cleanup(s.Close)
	return &running{Server: s, handler: h, store: f.Store, vault: f.Vault}, f
}

func secretText(size int) string { return strings.Repeat("top secret ", size/11+1)[:size] }

func noPlaintext(t *testing.T, f *retentiontest.Fixture) {
	t.Helper()
	for name, content := range retentiontest.Files(t, f.Disk) {
		if text := string(content); strings.Contains(text, "top secret") || strings.Contains(text, "c-4711") {
			t.Errorf("%s has plaintext or the name of a subject", name)
		}
	}
}

func TestEncryptedOverHTTP(t *testing.T) {
	r, f := startRetaining(t)
	filed := []string{"Graven-Class", "people", "Graven-Data-Subject", "c-4711"}
	for _, size := range []int{40, 300 << 10} {
		url, want := fmt.Sprint("/values/main/k", size), secretText(size)
		sum := digest.SHA256(sha256.Sum256([]byte(want)))
		put, text := r.do(t, "PUT", url, strings.NewReader(want), append(filed, "Content-Digest", sum, "Idempotency-Key", url)...)
		again, _ := r.do(t, "PUT", url, strings.NewReader(want), append(filed, "Idempotency-Key", url)...)
		tag := put.Header.Get("ETag")
		if put.StatusCode != http.StatusOK || again.Header.Get("ETag") != tag {
			t.Fatalf("PUT: %s %s; again: %s", put.Status, text, again.Status)
		}
		a, got := r.do(t, "GET", url, nil, "Want-Repr-Digest", "sha-256=1")
		if h := a.Header; got != want || h.Get("ETag") != tag || h.Get("Repr-Digest") != sum || h.Get("Cache-Control") != "private, no-store" {
			t.Errorf("GET of %d bytes: %d bytes, %v", size, len(got), h)
		}
		key, err := encryption.ParseValueKey(a.Header.Get("Graven-Value-Key"))
		f.Must(err)
		if _, stored := r.do(t, "GET", url+"?form=stored", nil); stored != string(key.Encrypt([]byte(want))) || tag != `"`+record.IDOf([]byte(stored)).String()+`"` {
			t.Errorf("the stored form of %d bytes does not match the key and the ETag", size)
		}
		if a, _ := r.do(t, "HEAD", url, nil); a.ContentLength != int64(size) || a.Header.Get("Graven-Value-Key") != "" {
			t.Errorf("HEAD: %v", a.Header)
		}
		if a, got := r.do(t, "GET", url, nil, "Range", "bytes=-17"); got != want[size-17:] || a.Header.Get("Content-Range") != fmt.Sprintf("bytes %d-%d/%d", size-17, size-1, size) {
			t.Errorf("a range: %q, %v", got, a.Header)
		}
		if a, text := r.do(t, "PUT", url, strings.NewReader(want), append(filed, "If-Match", tag)...); a.StatusCode != http.StatusOK {
			t.Errorf("If-Match: %s %s", a.Status, text)
		}
	}
	large := secretText(300 << 10)
	for _, headers := range [][]string{{"Graven-Data-Subject", "c-4711"}, {"Graven-Class", "peeple"}, {"Graven-Class", "log"}} {
		if a, text := r.do(t, "PUT", "/values/main/refused", strings.NewReader(large), headers...); a.StatusCode != http.StatusBadRequest {
			t.Errorf("PUT with %q: %s %s", headers, a.Status, text)
		}
	}
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","dataSubject":"c-4711","ops":[{"put":{"key":"refused","text":"`+large+`"}}]}`); !strings.Contains(end.Message, "not encrypted") {
		t.Errorf("a subject in a class without encryption: %+v", end)
	}
	if end, _ := r.ask(t, token, ledgerAPI+"CommitStream", `{"vault":"main","class":"people","dataSubject":"c-4711","ops":[{"put":{"key":"s","text":"top secret"}}]}`); end.Code != "" {
		t.Errorf("CommitStream: %+v", end)
	}
	upload := func(size int, body string) string {
		a, _ := r.do(t, "POST", "/uploads/main", strings.NewReader(body), "Graven-Class", "people", "Upload-Length", fmt.Sprint(size), "Content-Type", "application/offset+octet-stream")
		return path.Base(a.Header.Get("Location"))
	}
	upload(20<<20, secretText(9<<20)) // more than a chunk, and never finished
	small := `"ops":[{"put":{"key":"u","upload":"` + upload(11, secretText(11)) + `"}}]}`
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main",`+small); end.Code != "invalid_argument" {
		t.Errorf("an upload is committed in another class: %+v", end)
	}
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","class":"people",`+small); end.Code != "" {
		t.Errorf("an upload: %+v", end)
	}
	noPlaintext(t, f)

	report, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "c-4711"})
	f.Must(err)
	for _, key := range []string{"k40", "k307200", "s"} {
		a, text := r.do(t, "GET", "/values/main/"+key, nil, "If-None-Match", "*")
		var said struct{ Erased retention.ErasedError }
		if err := json.Unmarshal([]byte(text), &said); err != nil || a.StatusCode != http.StatusGone || said.Erased.Seq != report.Shredded[0].Seq {
			t.Errorf("GET %s after the shred: %s %s", key, a.Status, text)
		}
		if end, _ := r.ask(t, token, ledgerAPI+"Get", `{"vault":"main","key":"`+key+`"}`); end.Code != "failed_precondition" || !strings.Contains(end.Message, said.Erased.Error()) {
			t.Errorf("Get %s after the shred: %+v", key, end)
		}
	}
}

func TestRightsOnFacts(t *testing.T) {
	r, f := startRetaining(t)
	f.Put("p/a", []byte(secretText(20)), "people", "c-4711")
	seq, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfPrefix, Value: "q/"}, retentiontest.By)
	f.Must(err)
	auditor := r.grant(t, server.Grant{Actor: "a", Roles: []string{"audit"}})
	limited := r.grant(t, server.Grant{Actor: "l", Roles: []string{"admin", "prove"}, Prefix: "p/"})
	for prefix, facts := range map[string]bool{"retention/hold/": true, "retention": false, "grant/": false} {
		body, _ := json.Marshal(map[string]any{"vault": "main", "values": true, "subject": "list:" + record.RangeSubject{Prefix: []byte(prefix)}.Format()})
		if end, _ := r.ask(t, auditor, ledgerAPI+"Prove", string(body)); (end.Code == "") != facts {
			t.Errorf("an auditor lists %s: %+v", prefix, end)
		}
		if end, _ := r.ask(t, limited, ledgerAPI+"Prove", string(body)); end.Code != "permission_denied" {
			t.Errorf("a grant with a prefix lists %s: %+v", prefix, end)
		}
	}
	if _, text := r.do(t, "GET", fmt.Sprintf("/records/main/%d/0", seq), nil, "Authorization", "Bearer "+auditor); !strings.Contains(text, `"reason":"a test"`) {
		t.Errorf("an auditor reads a hold: %s", text)
	}
	reader := r.grant(t, server.Grant{Actor: "r", Roles: []string{"read"}})
	if _, text := r.ask(t, reader, retentionAPI+"GetRetention", `{"vault":"main"}`); !strings.Contains(text, "people") || strings.Contains(text, "keyring") {
		t.Errorf("a reader's overview: %s", text)
	}

	recordReads(t, f.Vault, false)
	r.ask(t, token, retentionAPI+"Shred", `{"vault":"main","dataSubject":"c-4711","dryRun":true}`)
	if list := events(t, f.Store); len(list) != 1 || list[0].How != "Shred" || list[0].Count != 1 {
		t.Errorf("the events of a dry run: %+v", list)
	}
	noPlaintext(t, f)
}

func TestKeyringAndClockAreWatched(t *testing.T) {
	r, f := startRetaining(t)
	f.Put("k", []byte("v"), "people", "")
	expect := func(lines ...string) {
		t.Helper()
		w := httptest.NewRecorder()
		r.handler.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		for _, line := range lines {
			if !strings.Contains(w.Body.String(), "\ngraven_vault_"+line) {
				t.Errorf("the metrics lack %s", line)
			}
		}
	}
	keys, err := f.Vault.Keyring().Describe()
	f.Must(err)
	expect(fmt.Sprint(`keyring_unbacked_files{vault="main"} `, keys.Files), `clock_warning{vault="main"} 0`)
	if _, text := r.ask(t, token, ledgerAPI+"GetStatus", `{"vault":"main"}`); !strings.Contains(text, "have no backup") {
		t.Errorf("the status: %s", text)
	}
	for _, wrong := range []time.Duration{-time.Hour, time.Hour, 365 * 24 * time.Hour} {
		f.Clock.SetWrong(wrong)
		expect(`clock_warning{vault="main"} 1`)
	}

	f.Clock.SetWrong(0)
	for name := range retentiontest.Files(t, f.Disk) {
		if strings.Contains(name, "meta/keys/data/") {
			f.Must(f.Disk.Remove(name))
		}
	}
	f.Reopen()
	h, err := server.New(f.Store, server.Options{Token: token})
	f.Must(err)
	w, q := httptest.NewRecorder(), httptest.NewRequest("GET", "/values/main/k", nil)
	q.Header.Set("Authorization", "Bearer "+token)
	if h.ServeHTTP(w, q); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), `"reason":"no_key"`) {
		t.Errorf("without the keyring: %d %s", w.Code, w.Body)
	}
}
