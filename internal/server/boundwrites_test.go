package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

// startBound is startRetaining with the class bound to the prefix p/.
func startBound(t *testing.T, requireSubject bool) (*running, *retentiontest.Fixture) {
	r, f := startRetaining(t)
	b := retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "p/"}, RequireSubject: requireSubject}
	_, err := retentionadmin.New(f.Vault).Bind(t.Context(), b, retentiontest.By)
	f.Must(err)
	return r, f
}

func TestBoundKeysOverHTTP(t *testing.T) {
	r, f := startBound(t, true)
	expect := func(status int, method, url, body string, headers ...string) (http.Header, string) {
		t.Helper()
		a, text := r.do(t, method, url, strings.NewReader(body), headers...)
		if a.StatusCode != status {
			t.Fatalf("%s %s %.200q: %s %.200s, expected %d", method, url, headers, a.Status, text, status)
		}
		return a.Header, text
	}
	about := []string{"Graven-Data-Subject", "c-4711", "Graven-Reason", "top secret why", "Graven-Claimed-Actor", "top secret Zoë"}
	var reasons []string
	for _, size := range []int{40, 300 << 10} {
		url, value := fmt.Sprint("/values/main/p/", size), secretText(size)
		expect(403, "PUT", url, value)
		expect(400, "PUT", url, value, about[0], about[1], "Graven-Reason", strings.Repeat("x", record.MaxReason+1))
		expect(400, "PUT", url, value, about[0], about[1], "Graven-Claimed-Actor", strings.Repeat("x", record.MaxName+1))
		put, _ := expect(200, "PUT", url, value, about...)
		if h, got := expect(200, "GET", url, ""); got != value || h.Get("ETag") != put.Get("ETag") {
			t.Errorf("%s has %d bytes, %v", url, len(got), h)
		}
		for range 2 { // the second one is a retry
			expect(200, "PUT", url, value, append(about, "If-Match", `"other", `+put.Get("ETag"), "Idempotency-Key", url)...)
		}
		var receipt struct{ Seq uint64 }
		_, text := expect(200, "DELETE", url, "", about...)
		f.Must(json.Unmarshal([]byte(text), &receipt))
		reasons = append(reasons, fmt.Sprintf("/records/main/%d/reason", receipt.Seq))
	}
	if _, got := expect(200, "GET", reasons[0], ""); got != about[3] {
		t.Errorf("the reason is %q", got)
	}
	claim := strings.Replace(reasons[0], "reason", "claimed-actor", 1)
	if _, got := expect(200, "GET", claim, ""); got != about[5] {
		t.Errorf("the claimed actor is %q", got)
	}
	noPlaintext(t, f)
	if end, _ := r.ask(t, token, retentionAPI+"Shred", `{"vault":"main","dataSubject":"c-4711"}`); end.Code != "" {
		t.Fatal(end)
	}
	expect(410, "GET", reasons[1], "")
	expect(410, "GET", claim, "")

	f.Put("free", []byte("v"), "people", "")
	expect(200, "PUT", "/values/main/free", "v")
	if e, err := f.Vault.View().Get([]byte("free")); err != nil || e.Size == 1 {
		t.Errorf("the next version is not encrypted: %+v, %v", e, err)
	}
}

func TestReasonsOfAPrefixGrant(t *testing.T) {
	r, f := startBound(t, false)
	own := r.grant(t, server.Grant{Actor: "ann", Roles: []string{"append", "read"}, Prefix: "p/"})
	const put, reason = `{"put":{"key":"p/a","text":"v"}},`, `{"append":{"type":"` + record.TypeReason + `","text":"why"}}`
	const claim = `{"append":{"type":"` + record.TypeClaimedActor + `","text":"bo"}}`
	for _, c := range []struct {
		as, ops, code string
		read          int
	}{
		{own, put + reason, "", 200},
		{own, `{"delete":{"key":"p/a"}},` + reason, "", 200},
		{own, strings.TrimSuffix(put, ","), "", 404},
		{own, put + claim + "," + reason, "", 200},
		{own, put + claim, "", 404},
		{own, claim + "," + reason, "invalid_argument", 0},
		{token, put + reason + "," + claim + "," + claim, "invalid_argument", 0},
		{own, put + strings.Replace(claim, "bo", `b\n`, 1), "invalid_argument", 0},
		{own, reason, "permission_denied", 0},
		{own, `{"require":{"key":"p/a","if":{"present":true}}},` + reason, "permission_denied", 0},
		{own, put + reason + "," + reason, "permission_denied", 0},
		{own, put + strings.Replace(reason, "why", " ", 1), "invalid_argument", 0},
		{token, reason, "", 403},
		{token, put + `{"put":{"key":"q/a","text":"v"}},` + reason, "", 403},
		{token, put + `{"append":{"text":"v"}},` + reason, "", 403},
	} {
		if end, _ := r.ask(t, c.as, ledgerAPI+"Commit", `{"vault":"main","ops":[`+c.ops+`]}`); end.Code != c.code {
			t.Errorf("%s: %+v, expected %q", c.ops, end, c.code)
		} else if c.code == "" {
			a, text := r.do(t, "GET", fmt.Sprintf("/records/main/%d/reason", f.Vault.View().Size()-2), nil, "Authorization", "Bearer "+own)
			if a.StatusCode != c.read || (text == "why") != (c.read == 200) {
				t.Errorf("the reason of %s: %s %s", c.ops, a.Status, text)
			}
		}
	}
}
