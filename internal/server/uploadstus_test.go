package server_test

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"graven/internal/server"
	"graven/internal/testkit/proxytest"
)

const tusType = "application/offset+octet-stream"

// tus returns the headers of a tus request, followed by more.
func tus(more ...string) []string { return append([]string{"Tus-Resumable", "1.0.0"}, more...) }

func tusPart(offset int, more ...string) []string {
	return append(tus("Content-Type", tusType, "Upload-Offset", fmt.Sprint(offset)), more...)
}

func sha1Checksum(text string) string {
	sum := sha1.Sum([]byte(text))
	return "sha1 " + base64.StdEncoding.EncodeToString(sum[:])
}

// TestTusRules sends each request to a new upload of 6 bytes, of which "ab" has arrived.
func TestTusRules(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const create, metadata, gone = "/uploads/main", "filename YS5wZGY=,confidential", -1
	for _, c := range []struct {
		name, method, path, body string // an empty path is the upload's
		headers                  []string
		status                   int
		want                     []string // response headers and their values; "*" is any value
		offset                   int      // of the upload afterwards
	}{
		{
			"OPTIONS ignores the version and the credential", "OPTIONS", create, "",
			[]string{"Tus-Resumable", "0.1", "Authorization", ""},
			204,
			[]string{"Tus-Version", "1.0.0", "Tus-Extension", "creation,creation-with-upload,expiration,checksum,termination", "Tus-Checksum-Algorithm", "sha256,sha512,sha1,md5"},
			2,
		},
		{"OPTIONS of an upload", "OPTIONS", "", "", nil, 204, []string{"Tus-Version", "1.0.0"}, 2},
		{"no credential", "HEAD", "", "", tus("Authorization", ""), 401, nil, 2},
		{"POST of another version", "POST", create, "", []string{"Tus-Resumable", "0.2.2", "Upload-Length", "1"}, 412, []string{"Tus-Version", "1.0.0", "Location", ""}, 2},
		{"PATCH of another version", "PATCH", "", "cd", tusPart(2, "Tus-Resumable", "2.0.0"), 412, []string{"Tus-Version", "1.0.0"}, 2},
		{"DELETE of another version", "DELETE", "", "", []string{"Tus-Resumable", "2.0.0"}, 412, []string{"Tus-Version", "1.0.0"}, 2},
		{"HEAD", "HEAD", "", "", tus(), 200, []string{"Upload-Offset", "2", "Upload-Length", "6", "Cache-Control", "no-store", "Upload-Metadata", metadata}, 2},
		{"HEAD without Tus-Resumable", "HEAD", "", "", nil, 200, []string{"Upload-Offset", "2"}, 2},
		{"HEAD of no upload", "HEAD", create + "/none", "", tus(), 404, []string{"Upload-Offset", "", "Cache-Control", "no-store"}, 2},
		{"HEAD with a checksum", "HEAD", "", "", tus("Upload-Checksum", sha1Checksum("")), 200, nil, 2},
		{"PATCH", "PATCH", "", "cd", tusPart(2), 204, []string{"Upload-Offset", "4", "Upload-Expires", "*"}, 4},
		{"PATCH of another type", "PATCH", "", "cd", tusPart(2, "Content-Type", "text/plain"), 415, nil, 2},
		{"PATCH without a type", "PATCH", "", "cd", tus("Upload-Offset", "2"), 415, nil, 2},
		{"PATCH before the offset", "PATCH", "", "bc", tusPart(1), 409, nil, 2},
		{"PATCH after the offset", "PATCH", "", "de", tusPart(3), 409, nil, 2},
		{"PATCH without an offset", "PATCH", "", "cd", tus("Content-Type", tusType), 400, nil, 2},
		{"PATCH with another length", "PATCH", "", "cd", tusPart(2, "Upload-Length", "4"), 400, nil, 2},
		{"PATCH with other metadata", "PATCH", "", "cd", tusPart(2, "Upload-Metadata", "a", "Upload-Note", "x"), 204, nil, 4},
		{"PATCH as curl sends it", "PATCH", "", "cd", []string{"Upload-Offset", "2", "Content-Type", "application/x-www-form-urlencoded", "Content-Range", "bytes 2-3/*"}, 204, nil, 4},
		{"PATCH with an unknown header", "PATCH", "", "cd", tusPart(2, "Upload-Complete", "?1"), 400, nil, 2},
		{"a right checksum", "PATCH", "", "cd", tusPart(2, "Upload-Checksum", sha1Checksum("cd")), 204, nil, 4},
		{"a wrong checksum", "PATCH", "", "cd", tusPart(2, "Upload-Checksum", sha1Checksum("ce")), 460, nil, 2},
		{"an unknown algorithm", "PATCH", "", "cd", tusPart(2, "Upload-Checksum", "crc32 AAAAAA=="), 400, nil, 2},
		{"override to PATCH", "POST", "", "cd", tusPart(2, "X-HTTP-Method-Override", "PATCH"), 204, nil, 4},
		{"override to HEAD", "DELETE", "", "", tus("X-HTTP-Method-Override", "HEAD"), 200, []string{"Upload-Offset", "2"}, 2},
		{"override to DELETE", "POST", "", "", tus("X-HTTP-Method-Override", "DELETE"), 204, nil, gone},
		{"DELETE", "DELETE", "", "", tus(), 204, nil, gone},
		{"DELETE at another offset", "DELETE", "", "", tus("Upload-Offset", "0"), 409, nil, 2},
		{"POST", "POST", create, "", tus("Upload-Length", "1", "Upload-Metadata", ""), 201, []string{"Location", "*", "Upload-Expires", "*"}, 2},
		{"POST with a body", "POST", create, "abc", tus("Upload-Length", "9", "Content-Type", tusType), 201, []string{"Upload-Offset", "3"}, 2},
		{"POST with too long a body", "POST", create, "abc", tus("Upload-Length", "2", "Content-Type", tusType), 400, []string{"Location", ""}, 2},
		{"POST with a wrong checksum", "POST", create, "abc", tus("Upload-Length", "3", "Content-Type", tusType, "Upload-Checksum", sha1Checksum("")), 460, nil, 2},
		{"POST with an offset", "POST", create, "", tus("Upload-Length", "9", "Upload-Offset", "1"), 400, nil, 2},
		{"a deferred length", "POST", create, "", tus("Upload-Length", "1", "Upload-Defer-Length", "1"), 400, nil, 2},
		{"concatenation", "POST", create, "", tus("Upload-Length", "1", "Upload-Concat", "partial"), 400, nil, 2},
		{"a repeated metadata key", "POST", create, "", tus("Upload-Length", "1", "Upload-Metadata", "a YQ==,a Yg=="), 201, nil, 2},
		{"metadata that is not base64", "POST", create, "", tus("Upload-Length", "1", "Upload-Metadata", "a b!"), 201, nil, 2},
		{"an empty metadata key", "POST", create, "", tus("Upload-Length", "1", "Upload-Metadata", "a,,b"), 201, nil, 2},
		{"long metadata", "POST", create, "", tus("Upload-Length", "1", "Upload-Metadata", strings.Repeat("a", 4000)), 400, nil, 2},
		{"too large a request", "POST", create, "", tus("Upload-Length", "1000000000", "Graven-Upload", "request"), 413, nil, 2},
	} {
		a, text := r.do(t, "POST", create, strings.NewReader("ab"), tus("Upload-Length", "6", "Content-Type", tusType, "Upload-Metadata", metadata)...)
		upload := a.Header.Get("Location")
		if a.StatusCode != http.StatusCreated {
			t.Fatalf("%s: %s", a.Status, text)
		}
		if c.path == "" {
			c.path = upload
		}
		a, text = r.do(t, c.method, c.path, strings.NewReader(c.body), c.headers...)
		if a.StatusCode != c.status {
			t.Errorf("%s: status %d, expected %d: %s", c.name, a.StatusCode, c.status, text)
		}
		for want := append(tus(), c.want...); len(want) > 0; want = want[2:] {
			if got := a.Header.Get(want[0]); got != want[1] && (want[1] != "*" || got == "") {
				t.Errorf("%s: %s is %q, expected %q", c.name, want[0], got, want[1])
			}
		}
		a, _ = r.do(t, "HEAD", upload, nil, tus()...)
		if got := a.Header.Get("Upload-Offset"); c.offset == gone && a.StatusCode != http.StatusNotFound || c.offset != gone && got != fmt.Sprint(c.offset) {
			t.Errorf("%s: afterwards %s with offset %q, expected %d", c.name, a.Status, got, c.offset)
		}
		r.do(t, "DELETE", upload, nil)
	}
}

func TestTusEmptyUpload(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	before := time.Now()
	a, _ := r.do(t, "POST", "/uploads/main", nil, tus("Upload-Length", "0")...)
	if expires, err := http.ParseTime(a.Header.Get("Upload-Expires")); err != nil || !expires.After(before) {
		t.Errorf("Upload-Expires %q: %v", a.Header.Get("Upload-Expires"), err)
	}
	if end := r.use(t, token, "main", "empty", path.Base(a.Header.Get("Location"))); end.Code != "" {
		t.Fatal(end)
	}
	if a, text := r.do(t, "GET", "/values/main/empty", nil); a.StatusCode != http.StatusOK || text != "" {
		t.Errorf("%s: %q", a.Status, text)
	}
}

func TestTusLocationBehindProxy(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	front := httptest.NewServer(&proxytest.Nginx{Upstream: r.Listener.Addr().String(), Prefix: "/a/b"})
	defer front.Close()
	proxied := &running{Server: front}
	a, _ := proxied.do(t, "POST", "/a/b/uploads/main", nil, tus("Upload-Length", "1")...)
	resolved, err := a.Location()
	if err != nil {
		t.Fatal(err)
	}
	if a, text := proxied.do(t, "PATCH", resolved.Path, strings.NewReader("x"), tusPart(0)...); a.StatusCode != http.StatusNoContent {
		t.Errorf("%s: %s: %s", resolved.Path, a.Status, text)
	}
}

func TestManyUploadsInOneTransaction(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	var ops []string
	for i := range 100 {
		a, text := r.do(t, "POST", "/uploads/main", strings.NewReader("x"), tus("Upload-Length", "1", "Content-Type", tusType)...)
		if a.StatusCode != http.StatusCreated {
			t.Fatalf("upload %d: %s: %s", i, a.Status, text)
		}
		ops = append(ops, fmt.Sprintf(`{"put":{"key":"%d","upload":%q}}`, i, path.Base(a.Header.Get("Location"))))
	}
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","ops":[`+strings.Join(ops, ",")+`]}`); end.Code != "" {
		t.Error(end)
	}
}

func TestUploadedRequest(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Memory: 4 << 20})
	other := r.grant(t, server.Grant{Actor: "other", Roles: []string{"append"}})
	const commit = `{"vault":"main","id":"once","ops":[{"put":{"key":"k","text":"v"}}]}`
	upload := func(length int, more ...string) string {
		a, _ := r.do(t, "POST", "/uploads/main", strings.NewReader(commit), tus(append(more, "Upload-Length", fmt.Sprint(length), "Content-Type", tusType)...)...)
		return path.Base(a.Header.Get("Location"))
	}
	request, unfinished, value := upload(len(commit), "Graven-Upload", "request"), upload(1000, "Graven-Upload", "request"), upload(len(commit))
	for _, c := range []struct {
		as, name, body string
		status         int
		says           string
	}{
		{other, "main/" + request, "", 404, "start a new upload"},
		{token, request, "", 400, "VAULT/UPLOAD"},
		{token, "main/" + request, "{}", 400, "empty body"},
		{token, "main/" + unfinished, "", 400, "of 1000 bytes"},
		{token, "main/" + value, "", 400, "holds a value"},
		{token, "main/" + request, "", 200, "seq"},
		{token, "main/" + request, "", 200, "replayed"},
	} {
		a, text := r.do(t, "POST", ledgerAPI+"Commit", strings.NewReader(c.body), "Authorization", "Bearer "+c.as, "Content-Type", "application/json", "Graven-Body", c.name)
		if a.StatusCode != c.status || !strings.Contains(text, c.says) {
			t.Errorf("%+v: %s: %s", c, a.Status, text)
		}
	}
	if end := r.use(t, token, "main", "a", request); end.Code != "invalid_argument" {
		t.Errorf("a request as a value: %+v", end)
	}
	if a, text := r.do(t, "POST", "/uploads/main", nil, tus("Upload-Length", "2000000", "Graven-Upload", "request")...); a.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("more than the caller's share of memory: %s: %s", a.Status, text)
	}
	r.handler.Close()
	eventually(t, "the memory is released", func() bool { return r.handler.Held() == 0 })
}
