//go:build linux || darwin || freebsd

package web_test

import (
	"compress/gzip"
	"crypto/sha256"
	"io"
	"net/http"
	"strings"
	"testing"

	"graven/internal/envelope"
	"graven/internal/envelope/web"
	"graven/internal/wire/digest"
)

func TestAmbiguousWritesAreRefused(t *testing.T) {
	g, _ := startGuest(t)
	h := web.New(g, envelope.Vault, access)
	tenants := web.Tenants(map[string]http.Handler{"acme": h})
	do(h, "PUT /values/main/k", "old")
	before := do(h, "GET /log/main/checkpoint", "").Body.String()
	refused := func(want, line, body string, headers ...string) {
		t.Helper()
		for line, h := range map[string]http.Handler{line: h, strings.Replace(line, " ", " /t/acme", 1): tenants} {
			if w := do(h, line, body, headers...); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s with %q and %.100q: got %d %q, expected 400 with %q", line, headers, body, w.Code, w.Body, want)
			}
		}
	}
	const put = `{"put":{"key":"k","text":"new"}}`
	for op, want := range map[string]string{
		"{\"put\":{\"key\":\"M\xfcller\",\"text\":\"one\"}}":           "UTF-8",
		`{"put":{"key":"k","text":"\ud83d"}}`:                          "surrogate",
		`{"delete":{"key":"\ude00"}}`:                                  "surrogate",
		`{"put":{"key":"a","text":"1"},"put":{"key":"b","text":"2"}}`:  "duplicate",
		`{"put":{"key":"a","k\u0065y":"b","text":"1"}}`:                "duplicate",
		`{"put":{"key":"k","text":"1","if":{"seq":1,"seq":2}}}`:        "duplicate",
		`{"put":{"key":"a","text":"1"},"delete":{"key":"k"}}`:          "either",
		`{"put":{"key":"k","text":"","value":"MQ=="}}`:                 "either",
		`{"put":{"key":"k","Text":"1"}}`:                               "unknown field",
		`{"delete":{"key":"k","text":"1"}}`:                            "unknown field",
		`{"put":{"key":"k","text":"1","if":null}}`:                     "if: expected {",
		`{"put":{"key":"k","text":"1","if":{}}}`:                       "exactly one",
		`{"put":{"key":"k","text":"1","if":{"absent":false}}}`:         "expected true",
		`{"put":{"key":"k","text":"1","if":{"present":true,"seq":2}}}`: "exactly one",
		`{"put":{"key":"k","text":"1","if":{"seq":2.5}}}`:              "record number",
		`{"put":{"key":"k","value":[1]}}`:                              "expected a string",
		`{"put":{"key":"k","value":"?"}}`:                              "base64",
		put + ",":                                                      "op 1",
		put + `],"ops":[` + put:                                        "duplicate",
		put + `],"OPS":[` + put:                                        "unknown field",
		put + `]}{"ops":[` + put:                                       "continues",
	} {
		refused(want, "POST /commits/main", `{"ops":[`+op+`]}`, "Content-Type: application/json")
	}
	refused("EOF", "POST /commits/main", `{"ops":[`+put+`]`, "Content-Type: application/json")
	for _, key := range []string{"dir//f", "/a", "./a", "a/../b", "a/.", "a/..", "a//"} {
		refused("%2F", "PUT /values/main/"+key, "new")
	}
	for _, header := range []string{"Range: bytes=0-1", `If-Range: "a"`, "X-HTTP-Method-Override: DELETE", "X-Idempotency-Key: a", "Idempotency-Key: ", "Upload-Offset: 1"} {
		refused("header", "PUT /values/main/k", "new", header)
		refused("header", "DELETE /values/main/k", "", header)
	}
	refused("once", "PUT /values/main/k", "new", "Idempotency-Key: a", "Idempotency-Key: b")
	refused("invalid_argument", "PUT /values/main/k", "new", "Idempotency-Key: \xfc")
	refused("invalid_argument", "PUT /values/main/k", "new", "Content-Type: text/\xfc")
	refused("no body", "DELETE /values/main/k", `{"if":{"seq":1}}`)
	refused("checkpoint", "GET /log/main", "")
	if w := do(tenants, "PUT /t/acme", "new"); w.Code != http.StatusNotFound {
		t.Errorf("a tenant without a route: %d", w.Code)
	}
	if after := do(h, "GET /log/main/checkpoint", "").Body.String(); after != before {
		t.Errorf("a refused request was committed:\n%s", after)
	}
}

func TestUnusualKeys(t *testing.T) {
	g, _ := startGuest(t)
	h := web.Tenants(map[string]http.Handler{"acme": web.New(g, envelope.Vault, access)})
	for key, path := range map[string]string{"dir//f": "dir/%2Ff", "/a": "%2Fa", "a/../b": "a/%2E%2E/b", "a/": "a/", "...": "...", `\ud83d\ude00\ufffd`: "😀\ufffd"} {
		w := do(h, "POST /t/acme/commits/main", `{"ops":[{"put":{"key":"`+key+`","text":"`+path+`"}}]}`, "Content-Type: application/json")
		if got := do(h, "GET /t/acme/values/main/"+path, ""); got.Body.String() != path {
			t.Errorf("%s: got %d %q after %d", key, got.Code, got.Body, w.Code)
		}
	}
}

func TestRangesAndDigests(t *testing.T) {
	g, _ := startGuest(t)
	h := web.New(g, envelope.Vault, access)
	tag := do(h, "PUT /values/main/k", "hello").Header().Get("ETag")
	sum := digest.SHA256(sha256.Sum256([]byte("hello")))
	for _, c := range []struct {
		method, headers string
		status          int
		name, want      string // of a header of the response
	}{
		{"GET", "Range: bytes=-0", 416, "Content-Range", "bytes */5"},
		{"GET", "Range: bytes=5-", 416, "Cache-Control", "no-store"},
		{"GET", "Range: items=0-1", 200, "Content-Length", "5"},
		{"GET", "Range: Bytes=0-1", 206, "Content-Range", "bytes 0-1/5"},
		{"HEAD", "Range: bytes=0-1", 200, "Content-Length", "5"},
		{"GET", "Range: bytes=0-1|If-Range: " + tag, 206, "Content-Length", "2"},
		{"GET", `Range: bytes=0-1|If-Range: "other"`, 200, "Content-Length", "5"},
		{"GET", "If-None-Match: " + tag, 304, "ETag", tag},
		{"GET", `If-Match: "other"`, 412, "Content-Type", "application/json"},
		{"GET", "If-Match: unquoted", 400, "Content-Type", "application/json"},
		{"HEAD", "Want-Repr-Digest: sha-256=1", 200, "Repr-Digest", sum},
		{"GET", "Want-Content-Digest: sha-256=1", 200, "Content-Digest", sum},
		{"GET", "Want-Content-Digest: sha-256=1|Range: bytes=0-1", 206, "Content-Digest", ""},
	} {
		if w := do(h, c.method+" /values/main/k", "", strings.Split(c.headers, "|")...); w.Code != c.status || w.Header().Get(c.name) != c.want {
			t.Errorf("%s with %s: got %d %v, expected %d with %s: %s", c.method, c.headers, w.Code, w.Header(), c.status, c.name, c.want)
		}
	}
	for _, line := range []string{"GET /proofs/main/k", "GET /log/main/checkpoint", "GET /log/main/tile/0/000.p/4"} {
		if w := do(h, line, "", "If-None-Match: "+do(h, line, "").Header().Get("ETag")); w.Code != http.StatusNotModified {
			t.Errorf("%s with its own tag: %d", line, w.Code)
		}
	}
}

func TestBundlesAreCompressed(t *testing.T) {
	g, _ := startGuest(t)
	h := web.New(g, envelope.Vault, access)
	const line = "GET /log/main/tile/entries/000.p/2"
	plain, packed := do(h, line, "", "Accept-Encoding: gzip;q=0"), do(h, line, "", "Accept-Encoding: gzip")
	if packed.Header().Get("Content-Encoding") != "gzip" || plain.Header().Get("Vary") != "Authorization, Accept-Encoding" {
		t.Fatalf("the headers are %v and %v", plain.Header(), packed.Header())
	}
	if got := must(io.ReadAll(must(gzip.NewReader(packed.Body)))); string(got) != plain.Body.String() {
		t.Errorf("got %q, expected %q", got, plain.Body)
	}
	if w := do(h, line, "", "Accept-Encoding: gzip", "Range: bytes=-0"); w.Code != 416 || w.Header().Get("Content-Encoding") != "" {
		t.Errorf("an error is %d with %v", w.Code, w.Header())
	}
}
