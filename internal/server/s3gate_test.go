package server_test

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/server/s3/sigv4"
)

// s3Front is a server whose S3 handler is called directly, with a clock that only the test advances.
type s3Front struct {
	*running
	t     *testing.T
	began time.Time
	ahead atomic.Int64
}

type s3Key struct{ id, secret string }

var s3Root = s3Key{"admin", token}

func startS3(t *testing.T, o server.Options) *s3Front {
	f := &s3Front{running: start(t, o), t: t, began: time.Now()}
	f.handler.SetClock(f.now)
	return f
}

func (f *s3Front) now() time.Time { return f.began.Add(time.Duration(f.ahead.Load())) }

// restart replaces the server by one that has only the store in common with it.
func (f *s3Front) restart() {
	h, err := server.New(f.store, server.Options{Token: token})
	if err != nil {
		f.t.Fatal(err)
	}
	h.SetClock(f.now)
	f.handler = h
}

// key grants a new access key in the vault main. more has further fields of the grant.
func (f *s3Front) key(more string) s3Key {
	f.t.Helper()
	end, heard := f.ask(f.t, token, adminAPI+"CreateGrant", `{"vault":"main","grant":{"credential":"s3:","actor":"ann",`+more+`}}`)
	var made struct {
		Token string
		Grant struct{ Credential string }
	}
	if err := json.Unmarshal([]byte(heard), &made); err != nil || end.Code != "" {
		f.t.Fatalf("%+v: %v", end, err)
	}
	return s3Key{strings.TrimPrefix(made.Grant.Credential, server.S3Credential), made.Token}
}

// s3Request is a signed request that can be sent several times.
type s3Request struct {
	*http.Request
	body string
}

func (f *s3Front) sign(k s3Key, method, target, body string, headers ...string) s3Request {
	r := httptest.NewRequest(method, target, nil)
	r.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	sigv4.Sign(r, k.id, k.secret, f.now())
	return s3Request{r, body}
}

// send returns "ok" or the error code, and the response.
func (f *s3Front) send(q s3Request) (string, *httptest.ResponseRecorder) {
	return f.sendBody(q, strings.NewReader(q.body))
}

func (f *s3Front) sendBody(q s3Request, body io.Reader) (string, *httptest.ResponseRecorder) {
	r, w := q.Clone(f.t.Context()), httptest.NewRecorder()
	r.Body, r.ContentLength = io.NopCloser(body), int64(len(q.body))
	f.handler.S3().ServeHTTP(w, r)
	if w.Code < http.StatusMultipleChoices {
		return "ok", w
	}
	var e struct{ Code string }
	_ = xml.Unmarshal(w.Body.Bytes(), &e) // HEAD has no body
	return cmp.Or(e.Code, fmt.Sprint(w.Code)), w
}

func (f *s3Front) expect(want string, q s3Request) *httptest.ResponseRecorder {
	f.t.Helper()
	got, w := f.send(q)
	if got != want {
		f.t.Errorf("%s %s: %s, expected %s: %.300s", q.Method, q.URL, got, want, w.Body)
	}
	return w
}

// unchanged returns a function that fails the test if the vault has grown since.
func (f *s3Front) unchanged() func() {
	size := f.vault.View().Size()
	return func() {
		f.t.Helper()
		if now := f.vault.View().Size(); now != size {
			f.t.Errorf("refused requests have written %d records", now-size)
		}
	}
}

func TestS3BadRequestsStoreNothing(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k, revoked := f.key(`"roles":["admin"]`), f.key(`"roles":["admin"]`)
	if _, err := server.Revoke(t.Context(), f.vault, retention.Change{Actor: "a test"}, server.S3Credential+revoked.id); err != nil {
		t.Fatal(err)
	}
	check := f.unchanged()
	f.expect("SignatureDoesNotMatch", f.sign(s3Key{k.id, revoked.secret}, "PUT", "/main/k", "v"))
	f.expect("SignatureDoesNotMatch", f.sign(s3Key{"admin", k.secret}, "PUT", "/main/k", "v"))
	f.expect("InvalidAccessKeyId", f.sign(revoked, "PUT", "/main/k", "v"))
	f.expect("InvalidAccessKeyId", f.sign(s3Key{"AKIAIOSFODNN7EXAMPLE", k.secret}, "PUT", "/main/k", "v"))
	f.expect("AccessDenied", s3Request{httptest.NewRequest("PUT", "/main/k", nil), "v"})
	moved := f.sign(k, "PUT", "/main/k", "v")
	moved.URL.Path = "/main/other"
	f.expect("SignatureDoesNotMatch", moved)
	for _, size := range []int{10, 9 << 20} { // the second is staged on the disk
		body := strings.Repeat("v", size)
		q := f.sign(k, "PUT", "/main/k", body)
		f.expect("XAmzContentSHA256Mismatch", s3Request{q.Request, body[1:] + "w"})
		if got, _ := f.sendBody(q, io.MultiReader(strings.NewReader(body[1:]), iotest.ErrReader(io.ErrUnexpectedEOF))); got != "IncompleteBody" {
			t.Errorf("a truncated body of %d bytes: %s", size, got)
		}
	}
	f.expect("BadDigest", f.sign(k, "PUT", "/main/k", "v", "X-Amz-Checksum-Crc32", "AAAAAA=="))
	f.expect("BadDigest", f.sign(k, "PUT", "/main/k", "v", "Content-MD5", "1B2M2Y8AsgTpgAmY7PhCfg=="))
	late := f.sign(k, "PUT", "/main/k", "v")
	f.ahead.Store(int64(sigv4.MaxSkew + 2*time.Second))
	f.expect("RequestTimeTooSkewed", late)
	check()
	f.expect("ok", f.sign(k, "PUT", "/main/k", "v"))
	if held := f.handler.Held(); held != 0 {
		t.Errorf("%d bytes are still counted", held)
	}
}

// Clients repeat a signed request after a failure, and sign two equal calls within one second alike.
func TestS3RepeatedSignatureIsAccepted(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k := f.key(`"roles":["append","read"]`)
	put, remove, get := f.sign(k, "PUT", "/main/k", "v"), f.sign(k, "DELETE", "/main/k", ""), f.sign(k, "GET", "/main/k", "")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { f.expect("ok", put) })
	}
	all.Wait()
	for _, ahead := range []time.Duration{0, 14 * time.Minute} {
		f.ahead.Store(int64(ahead))
		f.restart()
		f.expect("ok", remove)
		f.expect("NoSuchKey", get)
		f.expect("ok", put)
		f.expect("ok", get)
	}
	f.ahead.Store(int64(16 * time.Minute))
	f.expect("RequestTimeTooSkewed", put)
}

func TestS3FollowsGrants(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	f.put(t, "a/1", "v", "b/1", "v")
	f.expect("ok", f.sign(s3Root, "PUT", "/other", ""))
	f.expect("ok", f.sign(s3Root, "PUT", "/other/k", "v"))
	until := f.now().Add(time.Hour).UTC().Format(time.RFC3339)
	writer, reader := f.key(`"roles":["append"]`), f.key(`"roles":["read"],"expires":"`+until+`"`)
	narrow := f.key(`"roles":["append","read"],"prefix":"a/"`)
	const denied = "AccessDenied"
	for _, c := range []struct {
		key                  s3Key
		method, target, code string
	}{
		{writer, "PUT", "/main/b/2", "ok"},
		{writer, "GET", "/main/b/1", denied},
		{writer, "GET", "/main", denied},
		{writer, "PUT", "/main", "BucketAlreadyOwnedByYou"},
		{writer, "PUT", "/other", denied},
		{writer, "PUT", "/absent", denied},
		{reader, "GET", "/main/b/1", "ok"},
		{reader, "PUT", "/main/b/1", denied},
		{reader, "DELETE", "/main/b/1", denied},
		{reader, "GET", "/other/k", denied},
		{reader, "GET", "/absent/k", denied},
		{narrow, "HEAD", "/main", "ok"},
		{narrow, "GET", "/main/a/1", "ok"},
		{narrow, "GET", "/main?prefix=a/", "ok"},
		{narrow, "GET", "/main", denied},
		{narrow, "GET", "/main/b/1", denied},
		{narrow, "GET", "/main/a/../b/1", "NoSuchKey"},
		{narrow, "PUT", "/main/b/1", denied},
		{s3Root, "GET", "/absent/k", "NoSuchBucket"},
	} {
		f.expect(c.code, f.sign(c.key, c.method, c.target, ""))
	}
	f.expect(denied, f.sign(narrow, "PUT", "/main/a/copy", "", "X-Amz-Copy-Source", "main/b/1"))
	if list := f.expect("ok", f.sign(narrow, "GET", "/", "")).Body.String(); !strings.Contains(list, ">main<") || strings.Contains(list, ">other<") {
		t.Errorf("the buckets: %s", list)
	}
	// Naming an existing key must not reveal its secret.
	if end, heard := f.ask(t, token, adminAPI+"CreateGrant", `{"vault":"other","grant":{"credential":"s3:`+reader.id+`","actor":"ann","roles":["read"],"expires":"`+until+`"}}`); end.Code != "" || strings.Contains(heard, reader.secret) {
		t.Errorf("a second grant: %s", heard)
	}
	f.expect("ok", f.sign(reader, "GET", "/other/k", ""))
	narrowed := server.Grant{Credential: server.S3Credential + narrow.id, Actor: "ann", Roles: []string{"append"}}
	if _, err := narrowed.Put(t.Context(), f.vault, retention.Change{Actor: "a test"}); err != nil {
		t.Fatal(err)
	}
	f.expect(denied, f.sign(narrow, "GET", "/main/a/1", ""))
	f.ahead.Store(int64(2 * time.Hour))
	f.expect("InvalidAccessKeyId", f.sign(reader, "GET", "/main/b/1", ""))
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestS3RevocationDuringUpload(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k := f.key(`"roles":["append"]`)
	revoke := readerFunc(func([]byte) (int, error) {
		_, err := server.Revoke(t.Context(), f.vault, retention.Change{Actor: "a test"}, server.S3Credential+k.id)
		return 0, cmp.Or(err, io.EOF)
	})
	got, _ := f.sendBody(f.sign(k, "PUT", "/main/k", "ab"), io.MultiReader(strings.NewReader("a"), revoke, strings.NewReader("b")))
	if _, err := f.vault.View().Get([]byte("k")); got != "AccessDenied" || err == nil {
		t.Errorf("%s; looking for the key: %v", got, err)
	}
}

func TestS3ReadsAreRecorded(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k := f.key(`"roles":["admin"]`)
	f.expect("ok", f.sign(k, "PUT", "/main/k", "secret"))
	recordReads(t, f.vault, false)
	for _, c := range []struct {
		code    string
		q       s3Request
		key     string
		refused bool
	}{
		{"ok", f.sign(k, "GET", "/main/k", ""), "k", false},
		{"ok", f.sign(k, "HEAD", "/main/k", ""), "k", false},
		{"ok", f.sign(k, "GET", "/main?prefix=k", ""), "k", false},
		{"ok", f.sign(k, "GET", "/main?list-type=2&prefix=k", ""), "k", false},
		{"ok", f.sign(k, "GET", "/main?versions&prefix=k", ""), "k", false},
		{"ok", f.sign(k, "PUT", "/main/copy", "", "X-Amz-Copy-Source", "main/k"), "k", false},
		{"NoSuchKey", f.sign(k, "GET", "/main/absent", ""), "absent", true},
	} {
		before := len(events(t, f.store))
		w := f.expect(c.code, c.q)
		list := events(t, f.store)[before:]
		if len(list) != 1 || list[0].Actor != "ann" || list[0].Auth != "s3" || string(list[0].Key) != c.key || (list[0].Outcome != "") != c.refused {
			t.Errorf("%s %s: recorded %+v; header %v", c.q.Method, c.q.URL, list, w.Header())
		}
	}
	recordReads(t, f.vault, true)
	if got, w := f.send(f.sign(k, "GET", "/main/k", "")); got == "ok" || strings.Contains(w.Body.String(), "secret") {
		t.Errorf("a read without a purpose: %s", w.Body)
	}
	f.expect("ok", f.sign(k, "GET", "/main/k", "", "Graven-Purpose", "audit"))
}

func TestS3Limits(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{Rate: 1e-6})
	k := f.key(`"roles":["append"]`)
	f.expect("SignatureDoesNotMatch", f.sign(s3Key{k.id, "wrong"}, "PUT", "/main/k", "v")) // costs the key's owner nothing
	f.expect("ok", f.sign(k, "PUT", "/main/k", "v"))
	f.expect("SlowDown", f.sign(k, "PUT", "/main/k", "v"))
	w := httptest.NewRecorder()
	f.handler.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, code := range []string{"ok", "Forbidden", "Service Unavailable"} {
		if line := `graven_requests_total{code="` + code + `",method="PUT s3"} 1`; !strings.Contains(w.Body.String(), line) {
			t.Errorf("the metrics lack %s", line)
		}
	}
	small := startS3(t, server.Options{Memory: 1 << 20})
	small.expect("SlowDown", small.sign(s3Root, "PUT", "/main/k", strings.Repeat("v", 300<<10)))
}

// TestS3IsLinearizable checks that reads and writes both pass the cluster's barrier.
func TestS3IsLinearizable(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	n := &node{Store: f.store}
	var err error
	if f.handler, err = server.New(n, server.Options{Token: token, Cluster: n, MaxGrantAge: server.NoGrantAge}); err != nil {
		t.Fatal(err)
	}
	for _, method := range []string{"PUT", "GET", "DELETE"} {
		f.expect("ok", f.sign(s3Root, method, "/main/k", ""))
		if heard := n.heard(); heard == "" || strings.Trim(strings.ReplaceAll(heard, "newest", ""), " ") != "" {
			t.Errorf("%s asked the node for: %s", method, heard)
		}
	}
}
