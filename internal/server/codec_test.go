package server_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"graven/internal/server"
)

// TestManyOps: a request of more ops than a transaction may have is refused before they are in
// memory, where each takes a multiple of its two bytes.
func TestManyOps(t *testing.T) {
	r := start(t, server.Options{})
	const n = 4 << 20
	for kind, body := range map[string][]byte{
		"application/proto":               bytes.Repeat([]byte("\x1a\x00"), n),
		"application/json":                []byte(`{"id":"\"{","ops":[` + strings.Repeat(`{},`, n) + `{}]}`),
		"application/json; charset=utf-8": []byte(`{"ops":[` + strings.Repeat(`{},`, n) + `{}]}`),
	} {
		before := allocated()
		a, text := r.do(t, "POST", ledgerAPI+"Commit", bytes.NewReader(body), "Content-Type", kind)
		if a.StatusCode != http.StatusBadRequest || !strings.Contains(text, "over the limit of 100000") {
			t.Errorf("%s: %s: %.200s", kind, a.Status, text)
		}
		if took := allocated() - before; took > 100<<20 {
			t.Errorf("%s: %d MiB were allocated for a body of %d", kind, took>>20, len(body)>>20)
		}
	}
	ops := strings.Repeat(`{"append":{"text":"{{"}},`, 2000)
	if a, text := r.do(t, "POST", ledgerAPI+"Commit", strings.NewReader(`{"vault":"main","ops":[`+ops[:len(ops)-1]+`]}`), "Content-Type", "application/json"); a.StatusCode != http.StatusOK {
		t.Errorf("2,000 ops: %s: %.200s", a.Status, text)
	}
}

// TestCharset: JSON that names its charset is held to the same rules.
func TestCharset(t *testing.T) {
	r := start(t, server.Options{})
	a, text := r.do(t, "POST", ledgerAPI+"Commit", strings.NewReader(`{"vault":"main","ops":[{"put":{"key":"a","text":"b","iff":{"absent":true}}}]}`), "Content-Type", "application/json; charset=UTF-8")
	if a.StatusCode != http.StatusBadRequest || !strings.Contains(text, "iff") {
		t.Errorf("%s: %s", a.Status, text)
	}
}

// TestCompressedRequests: what is small on the line may be large in memory, so none is taken.
func TestCompressedRequests(t *testing.T) {
	r := start(t, server.Options{})
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(`{"vault":"main","key":"none"}`)) // into memory
	_ = z.Close()
	query := url.Values{"connect": {"v1"}, "encoding": {"json"}, "compression": {"gzip"}, "base64": {"1"}, "message": {base64.URLEncoding.EncodeToString(b.Bytes())}}
	a, text := r.do(t, "GET", ledgerAPI+"Get?"+query.Encode(), nil)
	if a.StatusCode != http.StatusBadRequest || !strings.Contains(text, "compressed requests are not accepted") {
		t.Errorf("in a path: %s: %s", a.Status, text)
	}
	a, text = r.do(t, "POST", ledgerAPI+"Get", &b, "Content-Type", "application/json", "Content-Encoding", "gzip")
	if a.StatusCode != http.StatusBadRequest || !strings.Contains(text, "compressed requests are not accepted") {
		t.Errorf("%s: %s", a.Status, text)
	}
	r.put(t, "long", strings.Repeat("x", 200<<10))
	a, text = r.do(t, "POST", ledgerAPI+"Get", strings.NewReader(`{"vault":"main","key":"long"}`), "Content-Type", "application/json", "Accept-Encoding", "gzip")
	if a.Header.Get("Content-Encoding") != "gzip" || len(text) > 100<<10 {
		t.Errorf("an answer of %d bytes: %v", len(text), a.Header)
	}
}
