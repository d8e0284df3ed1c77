package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/stamping"
	"graven/internal/local"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// stampAuthority is a time-stamp authority on a loopback address, with the file of its root.
type stampAuthority struct {
	*tsatest.Authority
	url, root string
	ahead     atomic.Int64                             // how far its clock is ahead, as a duration
	before    atomic.Pointer[func(*http.Request) bool] // if it returns false, the answer is 401
}

func newStampAuthority(t *testing.T) *stampAuthority {
	a := &stampAuthority{}
	a.Authority = tsatest.New(func() time.Time { return time.Now().Add(time.Duration(a.ahead.Load())) })
	a.root = saveFile(t, "ca.pem", string(tsa.EncodeCertificates([]*x509.Certificate{a.Root})))
	listening := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before := a.before.Load(); before != nil && !(*before)(r) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		a.ServeHTTP(w, r)
	}))
	t.Cleanup(listening.Close)
	a.url = listening.URL + "/tsr"
	return a
}

func (a *stampAuthority) onRequest(before func(*http.Request) bool) { a.before.Store(&before) }

// newStampedStore has the value "value" under the key a, in record 2, and an authority, but no stamp.
func newStampedStore(t *testing.T) (scratchStore, *stampAuthority) {
	s, a := newScratchStore(t), newStampAuthority(t)
	s.ok("value", "put", "a")
	s.ok("", "timestamp", "set", "--tsa", a.url, "--tsa-root", a.root)
	return s, a
}

func stampStatusOf(s scratchStore) (status stamping.Status) {
	cli.Must(json.Unmarshal([]byte(s.ok("", "timestamp", "-o", "json")), &status))
	return status
}

func wantNoFile(t *testing.T, name string) {
	t.Helper()
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s was written (%v)", name, err)
	}
}

func TestDocsEvidence(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	first, second := newStampAuthority(t), newStampAuthority(t)
	docsTest(t, "docs/prove/evidence.md", "127.0.0.1:7411", freeAddress(t),
		"https://tsa.example.com/tsr", first.url, "TEST_ROOT_1", first.root, "https://backup.example.net/tsr", second.url, "TEST_ROOT_2", second.root)
}

func TestTimestampSettings(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, a, b := newScratchStore(t), newStampAuthority(t), newStampAuthority(t)
	for text, words := range map[string][]string{
		"another setting":        {},
		"no time-stamp":          {"--every", "1h"},
		"requires --tsa-root":    {"--tsa", a.url},
		"once for each":          {"--tsa", a.url, "--tsa-root", a.root, "--tsa-root", b.root},
		"not an http":            {"--tsa", "tsa", "--tsa-root", a.root},
		"named twice":            {"--tsa", a.url, "--tsa", a.url, "--tsa-root", a.root},
		"must not contain a":     {"--tsa", strings.Replace(a.url, "//", "//u:p@", 1), "--tsa-root", a.root},
		"not a certificate":      {"--tsa", a.url, "--tsa-root", saveFile(t, "text", "text")},
		"object identifier":      {"--tsa", a.url, "--tsa-root", a.root, "--tsa-policy", "x"},
		"whole seconds":          {"--tsa", a.url, "--tsa-root", a.root, "--every", "0s"},
		"or any":                 {"--tsa", a.url, "--tsa-root", a.root, "--max-skew", "none"},
		"one second to 366 days": {"--tsa", a.url, "--tsa-root", a.root, "--every", "400d"},
	} {
		says(s, cli.ExitUsage, text, append([]string{"timestamp", "set"}, words...)...)
	}
	says(s, cli.ExitOK, "size       2 records", "status")
	says(s, cli.ExitNotFound, "graven timestamp set", "timestamp", "now")

	says(s, cli.ExitOK, "warning: the authority "+b.url, "timestamp", "set", "--tsa", a.url, "--tsa", b.url, "--tsa-root", a.root)
	der := saveFile(t, "ca.der", string(b.Root.Raw))
	if code, _, stderr := s.run(nil, "timestamp", "set", "--tsa-root", a.root, "--tsa-root", der, "--max-skew", "any"); code != 0 || stderr != "" {
		t.Errorf("with the right roots: exit code %d: %s", code, stderr)
	}
	s.ok("", "timestamp", "set", "--every", "1d", "--reason", "fewer tokens")
	says(s, cli.ExitOK, b.url+`, every 24h0m0s, reason "fewer tokens"`, "show", "7")
	if got := stampStatusOf(s).Settings; len(got.Authorities) != 2 || !bytes.Equal(got.Authorities[1].Roots[0], b.Root.Raw) ||
		got.Every() != 24*time.Hour || got.MaxSkewSeconds != stamping.AnySkew {
		t.Errorf("the settings are %+v", got)
	}

	a.SetDown(true)
	says(s, cli.ExitOK, "warning: the authority "+a.url, "timestamp", "now")
	says(s, cli.ExitOK, "stamped    records 0 to 8", "status")
	says(s, cli.ExitOK, "time stamp for the records up to 8", "log")
	says(s, cli.ExitOK, "initial, sha256, records 0 to 8", "show", "9")
	b.SetDown(true)
	says(s, cli.ExitUnavailable, b.url, "timestamp", "now")
	s.ok("", "timestamp", "set", "--tsa", b.url) // it keeps its root
	says(s, cli.ExitOK, "tsa        "+b.url, "policy")

	s.ok("", "timestamp", "off")
	if roots, err := tsa.ParseCertificates([]byte(s.ok("", "timestamp", "roots"))); err != nil || len(roots) != 2 {
		t.Errorf("%d roots, expected both that were named: %v", len(roots), err)
	}
}

func TestTimestampNowLetsOthersWrite(t *testing.T) {
	t.Parallel()
	s, a := newStampedStore(t)
	a.onRequest(func(*http.Request) bool {
		says(s, cli.ExitOK, "seq=7", "put", "b", "--lock-wait", "0s")
		return true
	})
	says(s, cli.ExitOK, "records 0 to 6", "timestamp", "now")
	says(s, cli.ExitNotFound, "graven timestamp now", "evidence", "b")

	answer := make(chan struct{})
	defer close(answer)
	a.onRequest(func(*http.Request) bool { <-answer; return false })
	says(s, cli.ExitUnavailable, "did not answer within 10ms", "timestamp", "now", "--timeout", "10ms")
}

func TestTimestampRenewResumes(t *testing.T) {
	t.Parallel()
	s, a := newStampedStore(t)
	ctx, interrupt := context.WithCancelCause(t.Context())
	var requests atomic.Int32
	a.onRequest(func(*http.Request) bool {
		if requests.Add(1) == 2 { // the first is for the new records
			interrupt(cli.SignalError{Signal: 2})
			return false
		}
		return true
	})
	var out strings.Builder
	words := []string{"timestamp", "renew", "--hash", "sha512", "--store", s.dir}
	if code := runFor(ctx, t, words, nil, &out, &out); code != 130 || !strings.Contains(out.String(), "again to resume") {
		t.Errorf("exit code %d: %s", code, &out)
	}
	says(s, cli.ExitOK, "resumed    after 7 records", words[:4]...)
	says(s, cli.ExitOK, "2, the newest with SHA-512", "evidence", "a")
	says(s, cli.ExitUsage, "expected sha512", "timestamp", "renew", "--hash", "md5")
}

func TestEvidenceFiles(t *testing.T) {
	t.Parallel()
	s, a := newStampedStore(t)
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	s.ok("second", "put", "a")
	s.ok("appended", "append")
	s.ok("", "timestamp", "now")
	for value, words := range map[string][]string{"value": {"a", "--at", "2"}, "second": {"a"}, "appended": {"--record", "9"}} {
		var said struct{ Digest string }
		words = append([]string{"evidence", "--out", in("ers"), "--data", in("data"), "--token", in("token"), "-o", "json"}, words...)
		cli.Must(json.Unmarshal([]byte(s.ok("", words...)), &said))
		s.wantRun(value, []string{"verify", in("ers"), "--value", "-", "--tsa-root", a.root}, cli.ExitOK, "existed at")
		data, _ := os.ReadFile(in("data"))
		der, _ := os.ReadFile(in("token"))
		if token, err := tsa.Parse(der); err != nil || hex.EncodeToString(token.Digest) != said.Digest || string(data) != value {
			t.Errorf("%s: data %q, digest %s: %v", value, data, said.Digest, err)
		}
	}
	piped := s.ok("", "evidence", "a")
	verify := func(code int, text, file string, words ...string) {
		t.Helper()
		s.wantRun(piped, append([]string{"verify", file}, words...), code, text)
	}
	value, file := saveFile(t, "value", "second"), saveFile(t, "ers", piped)
	verify(cli.ExitOK, "verified", "-", "--value", value, "--tsa-root", a.root)
	verify(cli.ExitDamage, "not about this data", file, "--value", a.root, "--tsa-root", a.root)
	verify(cli.ExitDamage, "time stamp 1", file, "--value", value, "--tsa-root", newStampAuthority(t).root)
	verify(cli.ExitDamage, "incomplete", saveFile(t, "short", piped[:len(piped)-1]), "--value", value, "--tsa-root", a.root)
	verify(cli.ExitUsage, "--tsa-root FILE", file, "--value", value)
	verify(cli.ExitUsage, "--subject does not apply", file, "--value", value, "--tsa-root", a.root, "--subject", "a")

	config := saveFile(t, "graven.toml", "")
	says(s, cli.ExitUsage, "also the file of --out", "evidence", "a", "--out", in("new"), "--data", in("new"))
	says(s, cli.ExitUsage, "also the file of --config", "evidence", "a", "--out", config, "--config", config)
	says(s, cli.ExitUsage, "is in the store", "evidence", "a", "--data", in("new"), "--out", filepath.Join(s.dir, "x"))
	says(s, cli.ExitNotFound, "no such file", "evidence", "a", "--data", in("new"), "--out", in("absent/x"))
	says(s, cli.ExitUsage, "expected KEY", "evidence", "a", "--record", "2")
	wantNoFile(t, in("new"))

	master, tty, err := cli.OpenPty()
	if err != nil {
		t.Skip(err)
	}
	defer master.Close()
	defer tty.Close()
	says(s, cli.ExitUsage, "is a terminal", "evidence", "a", "--out", tty.Name())
	var stderr strings.Builder
	if code := runFor(t.Context(), t, []string{"evidence", "a", "--store", s.dir}, nil, tty, &stderr); code != cli.ExitUsage {
		t.Errorf("on a terminal: exit code %d: %s", code, &stderr)
	}
}

func TestDryRunAssumesTheStampOfItsAction(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, _ := newStampedStore(t)
	s.ok("", "retention", "set", "brief", "--encrypt", "--keep", "1s")
	s.ok("value", "put", "p", "--class", "brief")
	s.ok("", "timestamp", "now")
	time.Sleep(time.Until(stampStatusOf(s).Newest.Time.Add(2 * time.Second))) // the period ends, also by a stamp in whole seconds
	says(s, cli.ExitOK, "1 current value", "shred", "--expired", "--dry-run")
	says(s, cli.ExitOK, "1 current value would be destroyed", "dispose", "--dry-run")
	says(s, cli.ExitOK, "1 current value destroyed", "dispose")
}

func TestEvidenceOfEncryptedValue(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, a := newStampedStore(t)
	dir := t.TempDir()
	record, data := filepath.Join(dir, "ers"), filepath.Join(dir, "data")
	s.ok("", "retention", "set", "people", "--encrypt")
	says(s, cli.ExitOK, "the time stamps, and there is none yet", "retention")
	s.ok("value", "put", "p", "--class", "people", "--data-subject", "ann")
	key := strings.TrimSpace(s.ok("", "get", "p", "--value-key"))

	s.ok("", "shred", "--data-subject", "ann", "--dry-run")
	if stampStatusOf(s).Newest != nil {
		t.Error("a dry run took a stamp")
	}
	says(s, cli.ExitOK, "by the time stamps", "shred", "--data-subject", "ann")
	says(s, cli.ExitOK, "the value is encrypted", "evidence", "p", "--out", record, "--data", data)
	says(s, cli.ExitOK, "verified", "verify", record, "--value", data, "--tsa-root", a.root)
	says(s, cli.ExitDamage, "--value-key", "verify", record, "--value", "-", "--tsa-root", a.root)
	says(s, cli.ExitOK, "the plaintext", "verify", record, "--value", "-", "--value-key", key, "--tsa-root", a.root)

	s.ok("", "timestamp", "renew", "--hash", "sha512")
	a.SetDown(true)
	s.wantRun("", []string{"dispose"}, cli.ExitOK, "warning: no new time stamp was taken", "freed in 1 block")
	cli.Must(errors.Join(os.Remove(record), os.Remove(data)))
	says(s, cli.ExitNotFound, "erased", "evidence", "p", "--out", record, "--data", data)
	wantNoFile(t, record)
	says(s, cli.ExitOK, "cannot be checked without the value", "evidence", "p", "--out", record)
}

func TestStatusWarnsOfExpiry(t *testing.T) {
	t.Parallel()
	s, a := newStampedStore(t)
	a.Reissue(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Hour) })
	s.ok("", "timestamp", "now")
	says(s, cli.ExitOK, "warning    a certificate of the time stamps expires", "status")
	a.Reissue(nil)
	s.ok("", "timestamp", "renew")
	if out := s.ok("", "status"); strings.Contains(out, "warning") {
		t.Errorf("after following the advice:\n%s", out)
	}
}

func TestTimestampSkew(t *testing.T) {
	t.Parallel()
	s, a := newStampedStore(t)
	a.ahead.Store(int64(time.Hour))
	says(s, cli.ExitUnavailable, "allowed skew", "timestamp", "now")
	s.ok("", "timestamp", "set", "--max-skew", "2h")
	s.ok("", "timestamp", "now")
}

// TestTimestampsWithAuthorityElsewhere follows the advice of the error.
func TestTimestampsWithAuthorityElsewhere(t *testing.T) {
	t.Parallel()
	s, a, dir := newScratchStore(t), newStampAuthority(t), t.TempDir()
	skey, proposal := filepath.Join(dir, "safe.skey"), filepath.Join(dir, "proposal")
	vkey := saveFile(t, "safe.vkey", s.ok("", "keygen", "safe", "--out", skey))
	enact := func(words ...string) {
		s.ok("", words...)
		s.ok("", "authority", "sign", proposal, "--sign", skey)
		s.ok("", "authority", "apply", proposal)
		cli.Must(os.Remove(proposal))
	}
	enact("authority", "propose", "--add", "@"+vkey, "--remove", "log", "--out", proposal)
	set := []string{"timestamp", "set", "--tsa", a.url, "--tsa-root", a.root, "--actor", "ann", "--sign", skey}
	says(s, cli.ExitDenied, "graven policy set --timestamps --propose FILE", set[:6]...)
	enact("policy", "set", "--timestamps", "--key", "ann=@"+vkey, "--others", "refuse", "--propose", proposal)
	says(s, cli.ExitOK, "feature timestamps/1", "policy")
	says(s, cli.ExitDenied, "", set[:6]...)
	s.ok("", set...)
	s.ok("", "timestamp", "now")
}

func TestTSACredentials(t *testing.T) {
	t.Parallel()
	s, a := newStampedStore(t)
	a.onRequest(func(r *http.Request) bool {
		user, password, _ := r.BasicAuth()
		return user == "acme" && password == "s3cret"
	})
	login := func(url, fields string) string {
		return saveFile(t, "tsa.toml", fmt.Sprintf("\uFEFF[%q]\r\n%s\r\n", url, fields))
	}
	now := func(code int, text, file string) {
		t.Helper()
		says(s, code, text, "timestamp", "now", "--tsa-credentials", file)
	}
	const basic = "user = 'acme'\npassword = 's3cret'"
	now(cli.ExitUnavailable, "401", login(a.url+"/other", basic))
	now(cli.ExitOK, "stamped", login(a.url, basic))
	says(s, cli.ExitOK, "renewed", "timestamp", "renew", "--config", saveFile(t, "graven.toml", fmt.Sprintf("tsa-credentials = %q", login(a.url, basic))))
	now(cli.ExitUsage, "unknown setting", login(a.url, "username = 'acme'"))
	now(cli.ExitUsage, "line 2 is not valid TOML", login(a.url, "password = s3cret"))
	now(cli.ExitUsage, "under its authority's URL", saveFile(t, "tsa.toml", basic))
	now(cli.ExitUsage, "require an https URL", login(a.url, "server-ca = 'ca.pem'"))
	open := login(a.url, basic)
	cli.Must(os.Chmod(open, 0o644))
	now(cli.ExitUsage, "chmod 600", open)

	secure := httptest.NewUnstartedServer(a.Authority)
	secure.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	secure.StartTLS()
	defer secure.Close()
	key, err := x509.MarshalPKCS8PrivateKey(secure.TLS.Certificates[0].PrivateKey)
	cli.Must(err)
	file := login(secure.URL, "server-ca = 'both.pem'\nclient-cert = 'both.pem'\nclient-key = 'both.pem'")
	both := append(tsa.EncodeCertificates([]*x509.Certificate{secure.Certificate()}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	cli.Must(os.WriteFile(filepath.Join(filepath.Dir(file), "both.pem"), both, 0o600))
	s.ok("", "timestamp", "set", "--tsa", secure.URL, "--tsa-root", a.root, "--tsa-credentials", file)
	now(cli.ExitOK, "stamped", file)
}

// TestEvidenceThroughServer also has the server answer with a token whose signature is damaged.
func TestEvidenceThroughServer(t *testing.T) {
	t.Parallel()
	s, a := newScratchStore(t), newStampAuthority(t)
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("value", "put", "p", "--class", "people")
	store, err := local.Open(t.Context(), s.dir, base.Options{})
	cli.Must(err)
	defer store.Close()
	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{})
	defer schedule.Close()
	handler, err := server.New(store, server.Options{Token: fixtureToken, Timestamps: schedule})
	cli.Must(err)
	defer handler.Close()
	var damage atomic.Bool
	listening := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !damage.Load() || !strings.Contains(r.URL.Path, "/evidence/") {
			handler.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		r.Header.Del("Accept-Encoding")
		handler.ServeHTTP(answer, r)
		file := answer.Body.Bytes()
		file[len(file)-1] ^= 1
		_, _ = w.Write(file)
	}))
	defer listening.Close()
	setEnv(t, "GRAVEN_TOKEN", fixtureToken)
	remote := func(code int, text string, words ...string) {
		t.Helper()
		got, stdout, stderr := runWords(t, append(words, "--server", listening.URL, "--trust-first-key")...)
		if got != code || !strings.Contains(stdout+stderr, text) {
			t.Errorf("%q: exit code %d, expected %d and %q in:\n%s%s", words, got, code, text, stdout, stderr)
		}
	}
	dir := t.TempDir()
	record, data := filepath.Join(dir, "ers"), filepath.Join(dir, "data")
	remote(cli.ExitNotFound, "graven timestamp now", "evidence", "p")
	remote(cli.ExitOK, "seq=", "timestamp", "set", "--tsa", a.url, "--tsa-root", a.root)
	remote(cli.ExitOK, "stamped", "timestamp", "now")
	remote(cli.ExitOK, "rehashed", "timestamp", "renew", "--hash", "sha512")
	remote(cli.ExitOK, "stamped    records 0 to", "status")
	remote(cli.ExitOK, "BEGIN CERTIFICATE", "timestamp", "roots")
	remote(cli.ExitOK, "the ciphertext of an encrypted value", "evidence", "p", "--out", record, "--data", data)
	says(s, cli.ExitOK, "has 2 time stamps", "verify", record, "--value", data, "--tsa-root", a.root)

	cli.Must(os.Remove(record))
	damage.Store(true)
	remote(cli.ExitDamage, evidence.ErrEvidence.Error(), "evidence", "p", "--out", record)
	wantNoFile(t, record)
	a.SetDown(true)
	remote(cli.ExitUnavailable, a.url, "timestamp", "now")
}

func TestEvidenceReplacesOnlyEvidence(t *testing.T) {
	t.Parallel()
	s, _ := newStampedStore(t)
	name := filepath.Join(t.TempDir(), "contract.txt")
	if err := os.WriteFile(name, []byte("the contract"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.ok("", "put", "contract", name)
	s.ok("", "timestamp", "now")
	s.wantRun("", []string{"evidence", "contract", "--out", name}, cli.ExitUsage, "a file of another kind")
	if text, err := os.ReadFile(name); err != nil || string(text) != "the contract" {
		t.Errorf("the file has %q, %v", text, err)
	}
	s.ok("", "evidence", "contract", "--out", name+".ers")
	s.ok("", "evidence", "contract", "--out", name+".ers")
}
