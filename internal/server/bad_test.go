package server_test

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// bad is a request that is wrong, what is answered, and a word of why.
type bad struct {
	method, path, body string
	headers            []string
	status             int
	says               string
}

// raw sends a request whose path stays as it is written.
func (r *running) raw(t *testing.T, b bad) (status int, end said, text string) {
	t.Helper()
	q, err := http.NewRequestWithContext(t.Context(), b.method, r.URL, strings.NewReader(b.body))
	if err != nil {
		t.Fatal(err)
	}
	q.URL.Opaque = "//" + strings.TrimPrefix(r.URL, "http://") + b.path
	if _, err := url.ParseRequestURI(b.path); err != nil {
		t.Fatal(err) // the client would not send it
	}
	q.Header.Set("Authorization", "Bearer "+token)
	if strings.HasPrefix(b.path, "/graven.") {
		q.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(b.headers); i += 2 {
		if q.Header.Add(b.headers[i], b.headers[i+1]); b.headers[i] == "Content-Type" {
			q.Header.Set(b.headers[i], b.headers[i+1])
		}
	}
	a, err := http.DefaultTransport.RoundTrip(q)
	if err != nil {
		t.Fatalf("%s %s %q: %v", b.method, b.path, b.headers, err)
	}
	defer a.Body.Close()
	answer, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", b.method, b.path, err)
	}
	_ = json.Unmarshal(answer, &end) // what is no error has no code
	return a.StatusCode, end, string(answer)
}

// badMessages are wrong for each method of the typed API, whatever it wants.
var badMessages = []struct{ body, says string }{
	{``, "expected a JSON object"},
	{`{`, "EOF"},
	{`[]`, "unexpected token ["},
	{`null`, "unexpected token null"},
	{`{"unknown":1}`, `unknown field "unknown"`},
	{`{} {}`, "unexpected token {"},
	{strings.Repeat(`{"ops":[`, 20000), `"ops"`},
	{"{\"\xff\":1}", "invalid UTF-8"},
	{`{"vault":"a","vault":"b"}`, `"vault"`},
	{strings.Repeat(" ", 1000) + "\x00", "invalid value"},
}

// badHeaders are too.
var badHeaders = []bad{
	{headers: []string{"Content-Type", "text/plain"}, status: 415, says: "application/json"},
	{headers: []string{"Content-Type", ""}, status: 415, says: "application/json"},
	{headers: []string{"Content-Encoding", "br"}, status: 501, says: "gzip"},
	{headers: []string{"Content-Encoding", "gzip"}, status: 400, says: "compressed requests are not accepted"},
	{headers: []string{"Connect-Protocol-Version", "7"}, status: 400, says: "Connect-Protocol-Version"},
	{headers: []string{"Connect-Timeout-Ms", "-1"}, status: 400, says: "timeout"},
}

// badFields are wrong in one field.
var badFields = []struct {
	method, body string
	status       int
	says         string
}{
	{"Get", `{"vault":"main"}`, 400, "key or key64"},
	{"Get", `{"vault":"main","key":"a","key64":"YQ=="}`, 400, "one of them"},
	{"Get", `{"vault":"main","key64":"*"}`, 400, "key64"},
	{"Get", `{"vault":"main","key":7}`, 400, "key"},
	{"Get", `{"vault":"main","key":"` + long(1025) + `"}`, 404, "kkk"},
	{"Get", `{"vault":"main","key":"` + long(1025) + `","prove":true}`, 400, "1024"},
	{"Get", `{"vault":"main","key":"a","at":{"seq":-1}}`, 400, "seq"},
	{"Get", `{"vault":"main","key":"a","at":{"seq":18446744073709551615}}`, 400, "future"},
	{"Get", `{"vault":"main","key":"a","at":{"seq":18446744073709551616}}`, 400, "seq"},
	{"Get", `{"vault":"main","key":"a","at":{"seq":1.5}}`, 400, "seq"},
	{"Get", `{"vault":"main","key":"a","at":{"seq":1,"time":"2026-01-01T00:00:00Z"}}`, 400, "oneof"},
	{"Get", `{"vault":"main","key":"a","at":{"time":"yesterday"}}`, 400, "Timestamp"},
	{"Get", `{"vault":"main","key":"a","at":{"time":"0001-01-01T00:00:00Z"}}`, 404, "begins"},
	{"Get", `{"vault":"main","key":"none"}`, 404, `"none"`},
	{"Get", `{"vault":"main\u0000","key":"a"}`, 404, "vault"},
	{"Get", `{"vault":".","key":"a"}`, 404, "vault"},
	{"Get", `{"vault":"../vaults/main","key":"a"}`, 404, "vault"},
	{"Get", `{"vault":"main/","key":"a"}`, 404, "vault"},
	{"Get", `{"vault":"MAIN","key":"a"}`, 404, "vault"},
	{"List", `{"vault":"main","prefix":"a","prefix64":"YQ=="}`, 400, "prefix64"},
	{"List", `{"vault":"main","limit":-1}`, 400, "limit"},
	{"List", `{"vault":"main","limit":4294967296}`, 400, "limit"},
	{"List", `{"vault":"main","after64":"` + b64(strings.Repeat("\xff", 1024)) + `"}`, 400, "after64"},
	{"List", `{"vault":"main","prefix":"` + long(1025) + `","prove":true}`, 400, "1024"},
	{"List", `{"vault":"main","from64":"` + b64(long(1025)) + `","prove":true}`, 400, "1024"},
	{"ListVersions", `{"vault":"main","key":"none"}`, 404, "none"},
	{"ListVersions", `{"vault":"main","key":"a","before":1}`, 404, `"a"`},
	{"ListVersions", `{"vault":"main","key":"a","before":99999}`, 400, "future"},
	{"Diff", `{"vault":"main"}`, 400, "from"},
	{"Diff", `{"vault":"main","from":{}}`, 400, "from"},
	{"Diff", `{"vault":"main","from":{"seq":99}}`, 400, "future"},
	{"Diff", `{"vault":"main","from":{"seq":1},"to":{"seq":99}}`, 400, "future"},
	{"Find", `{"vault":"main","value":""}`, 400, "value"},
	{"Find", `{"vault":"main","value":"sha256:ABC"}`, 400, "value"},
	{"ListRecords", `{"vault":"main","limit":"many"}`, 400, "limit"},
	{"Follow", `{"vault":"main","from":99}`, 400, "99"},
	{"Follow", `{"vault":"main","from":18446744073709551615}`, 400, "18446744073709551615"},
	{"Prove", `{"vault":"main"}`, 400, "subject"},
	{"Prove", `{"vault":"main","subject":"record:x"}`, 400, "number"},
	{"Prove", `{"vault":"main","subject":"record:01"}`, 400, "number"},
	{"Prove", `{"vault":"main","subject":"record:99"}`, 404, "99"},
	{"Prove", `{"vault":"main","subject":"op:{}"}`, 400, "op:"},
	{"Prove", `{"vault":"main","subject":"op:{\"seq\":2,\"op\":9}"}`, 404, "9"},
	{"Prove", `{"vault":"main","subject":"list:{\"limit\":0}"}`, 400, "limit"},
	{"Prove", `{"vault":"main","subject":"list:[]"}`, 400, "list:"},
	{"Prove", `{"vault":"main","subject":"count:{\"limit\":1}"}`, 400, "limit"},
	{"Prove", `{"vault":"main","subject":"history:{}"}`, 400, "key"},
	{"Prove", `{"vault":"main","subject":"space:zz:a"}`, 400, "hex"},
	{"Prove", `{"vault":"main","subject":"b64:*"}`, 400, "base64"},
	{"Prove", `{"vault":"main","subject":"size:99"}`, 404, "99"},
	{"Prove", `{"vault":"main","subject":"signed:2"}`, 404, "sign"},
	{"ProveConsistency", `{"vault":"main"}`, 400, "oldSizes"},
	{"ProveConsistency", `{"vault":"main","oldSizes":[1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1]}`, 400, "16"},
	{"ProveConsistency", `{"vault":"main","oldSizes":[99]}`, 404, "99"},
	{"ProveConsistency", `{"vault":"main","oldSizes":[0]}`, 404, "1 to"},
	{"Commit", `{"vault":"main"}`, 400, "ops"},
	{"Commit", `{"vault":"main","ops":[null]}`, 400, "null"},
	{"Commit", `{"vault":"main","ops":[{}]}`, 400, "ops[0]: invalid: expected one of put"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b"},"delete":{"key":"b"}}]}`, 400, "oneof"},
	{"Commit", `{"vault":"main","ops":[{"put":{"text":"a"}}]}`, 400, "ops[0]"},
	{"Commit", `{"vault":"main","ops":[{"put":{"text":"","key":"` + long(1025) + `"}}]}`, 400, "key: 1025 bytes, over the limit of 1024"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":"a","bytes":"YQ=="}}]}`, 400, "oneof"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":"","type":"` + long(300) + `"}}]}`, 400, "255"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b"}}]}`, 400, "text, bytes or upload"},
	{"Commit", `{"vault":"main","ops":[{"append":{}}]}`, 400, "text, bytes or upload"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","upload":"none"}}]}`, 404, `upload "none"`},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","upload":""}}]}`, 404, "upload"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","if":{}}}]}`, 400, "if: expected"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","if":{"absent":false}}}]}`, 400, "if: expected"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","if":{"value":"x"}}}]}`, 400, "if.value"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","if":{"absent":true,"present":true}}}]}`, 400, "oneof"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"a","text":"","if":{"absent":true}}}]}`, 400, "expected an absent key"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}},{"put":{"key":"b","text":""}}]}`, 400, "b"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}},{"delete":{"key":"b"}}]}`, 400, "b"},
	{"Commit", `{"vault":"main","ops":[{"delete":{"key":"none"}}]}`, 404, "none"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}},{"delete":{"key":"none"}}]}`, 404, "none"},
	{"Commit", `{"vault":"main","ops":[{"require":{"key":"a"}}]}`, 400, "if"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}},{"require":{"key":"a","if":{"seq":99}}}]}`, 400, "99"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}},{"requireUnchanged":{"from64":"Yg==","to64":"YQ=="}}]}`, 400, "from"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}},{"requireUnchanged":{"since":1}}]}`, 400, "no change after"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}}],"id":"` + long(257) + `"}`, 400, "id: 257 bytes, over the limit of 256"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}}],"class":"none"}`, 400, "class"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":""}}],"class":"../x"}`, 400, "class"},
	{"Commit", `{"vault":"main","ops":[{"put":{"key":"b","text":"` + long(5<<20) + `"}}],"class":"none"}`, 400, "class"},
	{"Commit", `{"vault":"main","ops":[` + strings.Repeat(`{"append":{"text":""}},`, 100000) + `{"append":{"text":""}}]}`, 400, "over the limit"},
	{"CreateVault", `{}`, 400, "name"},
	{"CreateVault", `{"name":"../x"}`, 400, "a name must have"},
	{"CreateVault", `{"name":"a\u0000"}`, 400, "a name must have"},
	{"CreateVault", `{"name":"` + long(64) + `"}`, 400, "1-63"},
	{"CreateVault", `{"name":"x","origin":"a\nb"}`, 400, "origin"},
	{"CreateVault", `{"name":"x","origin":"a b"}`, 400, "origin"},
	{"CreateVault", `{"name":"x","origin":"` + long(5000) + `"}`, 400, "origin"},
	{"CreateVault", `{"name":"main"}`, 409, "main"},
	{"DropSnapshot", `{"vault":"main"}`, 404, "0"},
	{"DropSnapshot", `{"vault":"main","number":18446744073709551615}`, 404, "18446744073709551615"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"prefix":""}}`, 400, "grant.prefix is empty"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"expires":""}}`, 400, "Timestamp"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"tables":[{"table":"a","actions":["select"]}]}}`, 400, "limits nothing"},
	{"CreateGrant", `{"vault":"main"}`, 400, "actor"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a"}}`, 400, "roles"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"admin","roles":["read"]}}`, 400, "actor"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["root"]}}`, 400, "append, read"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"` + long(257) + `","roles":["read"]}}`, 400, "256"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"prefix":"` + long(1025) + `"}}`, 400, "1024"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"credential":"secret"}}`, 400, "token:"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"credential":"token:secret"}}`, 400, "SHA-256"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"credential":"cert:dns:` + long(1025) + `"}}`, 400, "at most"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":["read"],"expires":"2001-01-01T00:00:00Z"}}`, 400, "grant.expires"},
	{"CreateGrant", `{"vault":"main","grant":{"actor":"a","roles":[` + strings.Repeat(`"read",`, 20000) + `"read"]}}`, 400, "roles"},
	{"RevokeGrant", `{"vault":"main"}`, 400, "credential"},
	{"RevokeGrant", `{"vault":"main","credential":"cert:dns:none"}`, 404, "cert:dns:none"},
	{"RevokeGrant", `{"vault":"main","credential":"token:` + long(1025) + `"}`, 400, "1024"},
}

func long(n int) string { return strings.Repeat("k", n) }

// badPlain are wrong requests to the other routes.
var badPlain = []bad{
	{"GET", "/values/main/", "", nil, 400, "VAULT"},
	{"GET", "/values/main", "", nil, 400, "VAULT"},
	{"GET", "/values//a", "", nil, 400, "%2F"},
	{"GET", "/values/main//a", "", nil, 400, "%2F"},
	{"GET", "/values/main/x/../a", "", nil, 400, "%2E"},
	{"GET", "/values/main/./a", "", nil, 400, "%2E"},
	{"GET", "/values/../main/a", "", nil, 400, "%2E"},
	{"GET", "/values/%2e%2e/a", "", nil, 404, "vault"},
	{"GET", "/values/%2e/a", "", nil, 404, "vault"},
	{"GET", "/values/..%2Fmain/a", "", nil, 404, "vault"},
	{"PUT", "/values/main%2Fa", "", nil, 400, "VAULT"},
	{"GET", "/values/main%00/a", "", nil, 404, "vault"},
	{"GET", "/values/%ff/a", "", nil, 404, "vault"},
	{"GET", "/values/main/%00", "", nil, 404, "x00"},
	{"GET", "/values/main/%ff", "", nil, 404, "xff"},
	{"GET", "/values/main/a%2F", "", nil, 404, `"a/"`},
	{"GET", "/values/main/a/", "", nil, 404, `"a/"`},
	{"GET", "/values/main/" + long(1025), "", nil, 404, "kkk"},
	{"GET", "/values/main/a?seq=x", "", nil, 400, "seq"},
	{"GET", "/values/main/a?seq=-1", "", nil, 400, "seq"},
	{"GET", "/values/main/a?seq=99", "", nil, 404, "future"},
	{"GET", "/values/main/a?seq=1", "", nil, 404, `"a"`},
	{"GET", "/values/main/a?time=now", "", nil, 400, "time"},
	{"GET", "/values/main/a?seq=2&time=2026-01-01T00:00:00Z", "", nil, 400, "one of them"},
	{"GET", "/values/main/a?sqe=2", "", nil, 400, "sqe"},
	{"GET", "/values/main/a?seq=2&seq=3", "", nil, 400, "seq"},
	{"GET", "/values/main/a?seq=%zz", "", nil, 400, "%zz"},
	{"GET", "/values/main/a", "", []string{"Range", "bytes=99-"}, 416, ""},
	{"GET", "/values/main/a", "", []string{"Range", "bytes=5-1"}, 416, ""},
	{"GET", "/values/main/a", "", []string{"Range", "bytes=-0"}, 416, ""},
	{"GET", "/values/main/a", "", []string{"Range", "bytes=99999999999999999999-"}, 416, ""},
	{"GET", "/values/main/a", "", []string{"If-Match", `"x"`}, 412, ""},
	{"POST", "/values/main/a", "v", nil, 405, ""},
	{"PUT", "/values/main/", "v", nil, 400, "VAULT"},
	{"PUT", "/values/none/a", "v", nil, 404, "vault"},
	{"PUT", "/values/main/" + long(1025), "v", nil, 400, "1024"},
	{"PUT", "/values/main/b?seq=1", "v", nil, 400, "seq"},
	{"PUT", "/values/main/b", "v", []string{"Content-Range", "bytes 0-0/1"}, 400, "Content-Range"},
	{"PUT", "/values/main/b", "v", []string{"Content-Encoding", "gzip"}, 400, "Content-Encoding"},
	{"PUT", "/values/main/b", "v", []string{"If-Match", ""}, 400, "If-Match"},
	{"PUT", "/values/main/b", "v", []string{"If-Match", `W/"x"`}, 412, "If-Match"},
	{"PUT", "/values/main/b", "v", []string{"If-Match", `"a", "b"`}, 412, "If-Match"},
	{"PUT", "/values/main/b", "v", []string{"If-Match", "*"}, 412, "present"},
	{"PUT", "/values/main/b", "v", []string{"If-Match", "*", "If-None-Match", "*"}, 412, "If-Match"},
	{"PUT", "/values/main/b", "v", []string{"If-None-Match", `"x`}, 400, "If-None-Match"},
	{"PUT", "/values/main/b", "v", []string{"If-None-Match", "*", "If-None-Match", "*"}, 400, "If-None-Match"},
	{"PUT", "/values/main/a", "v", []string{"If-None-Match", "*"}, 412, "absent"},
	{"PUT", "/values/main/b", "v", []string{"Idempotency-Key", long(257)}, 400, "256"},
	{"PUT", "/values/main/b", "v", []string{"Idempotency-Key", "\xff"}, 400, "UTF-8"},
	{"PUT", "/values/main/b", "v", []string{"Content-Type", long(256)}, 400, "255"},
	{"PUT", "/values/main/b", "v", []string{"Content-Type", "\xff"}, 400, "type"},
	{"DELETE", "/values/main/none", "", nil, 404, "none"},
	{"DELETE", "/values/main/a", "", []string{"If-Match", "x"}, 400, "If-Match"},
	{"DELETE", "/values/main/a", "", []string{"If-None-Match", "*"}, 412, "absent"},
	{"GET", "/records/main/x/0", "", nil, 400, "SEQ"},
	{"GET", "/records/main/-1/0", "", nil, 400, "SEQ"},
	{"GET", "/records/main/2/99999999999", "", nil, 400, "OP"},
	{"GET", "/records/main/2/7", "", nil, 404, "7"},
	{"GET", "/records/main/0/0", "", nil, 404, "genesis"},
	{"GET", "/records/main/99/0", "", nil, 404, "99"},
	{"GET", "/records/none/2/0", "", nil, 404, "vault"},
	{"GET", "/log/none/checkpoint", "", nil, 404, "vault"},
	{"GET", "/log/main/", "", nil, 400, "VAULT"},
	{"GET", "/log/main/checkpoint/", "", nil, 404, "checkpoint/"},
	{"GET", "/log/main/tile/0/0", "", nil, 404, "tile/0/0"},
	{"GET", "/log/main/tile/0/001", "", nil, 404, "001"},
	{"GET", "/log/main/tile/0/000.p/0", "", nil, 404, "p/0"},
	{"GET", "/log/main/tile/0/000.p/256", "", nil, 404, "p/256"},
	{"GET", "/log/main/tile/99/000", "", nil, 404, "99"},
	{"GET", "/log/main/tile/-1/000", "", nil, 404, "-1"},
	{"GET", "/log/main/tile/entries/x999/x999/x999/x999/x999/x999/x999/999", "", nil, 404, "x999"},
	{"GET", "/log/main/%2e%2e%2fgenesis.json", "", nil, 404, "genesis"},
	{"PUT", "/log/main/checkpoint", "", nil, 405, ""},
	{"POST", "/uploads/main", "", nil, 400, "Upload-Length"},
	{"POST", "/uploads/main", "", []string{"Upload-Length", "-1"}, 400, "Upload-Length"},
	{"POST", "/uploads/main", "", []string{"Upload-Length", "+1"}, 400, "Upload-Length"},
	{"POST", "/uploads/main", "", []string{"Upload-Length", "99999999999999999999"}, 400, "Upload-Length"},
	{"POST", "/uploads/main", "", []string{"Upload-Defer-Length", "1"}, 400, "Upload-Length"},
	{"POST", "/uploads/main", "", []string{"Upload-Length", "1", "Upload-Length", "2"}, 400, "Upload-Length"},
	{"POST", "/uploads/main", "", []string{"Upload-Length", "1", "Tus-Resumable", "0.2.2"}, 412, "1.0.0"},
	{"POST", "/uploads/main", "body", []string{"Upload-Length", "4"}, 400, "body"},
	{"POST", "/uploads/none", "", []string{"Upload-Length", "1"}, 404, "vault"},
	{"PATCH", "/uploads/main/none", "v", []string{"Upload-Offset", "0"}, 404, `upload "none"`},
	{"DELETE", "/uploads/main/none", "", nil, 404, `upload "none"`},
	{"GET", "/uploads/main/none", "", nil, 405, ""},
	{"GET", "/", "", nil, 404, ""},
	{"GET", "/graven.v1.LedgerService/None", "", nil, 404, ""},
	{"POST", "/livez", "", nil, 405, ""},
	{"POST", "/grpc.health.v1.Health/Check", `{"service":"none"}`, []string{"Content-Type", "application/json"}, 404, "none"},
}

// TestBadRequests: what is wrong is refused with a word of why, writes nothing, and harms nobody.
func TestBadRequests(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "value")
	before := r.vault.View()
	tried := 0
	try := func(b bad) {
		t.Helper()
		tried++
		status, end, text := r.raw(t, b)
		if status != b.status || !strings.Contains(end.Message+text[:min(len(text), 200)], b.says) || b.says != "" && (end.Code == "" || end.Message == "") {
			t.Errorf("%s %.80s %.60q %.99q: %d, wanted %d and %q: %.400s", b.method, b.path, b.headers, b.body, status, b.status, b.says, text)
		}
		if now := r.vault.View(); now.Size() != before.Size() {
			t.Errorf("%s %.80s %.60q %.99q has written something", b.method, b.path, b.headers, b.body)
			before = now
		}
	}
	for _, route := range slices.Sorted(maps.Keys(entries)) {
		if !strings.HasPrefix(route, "/") {
			continue
		}
		if slices.Contains(streams, route[strings.LastIndexByte(route, '/')+1:]) {
			for _, m := range badMessages[1:] {
				tried++
				if end, _ := r.ask(t, token, route, m.body); end.Code != "invalid_argument" || !strings.Contains(end.Message, m.says) {
					t.Errorf("%s %.80q: %+v, wanted %q", route, m.body, end, m.says)
				}
			}
			continue
		}
		for _, m := range badMessages {
			try(bad{"POST", route, m.body, nil, 400, m.says})
		}
		for _, b := range badHeaders {
			b.method, b.path, b.body = "POST", route, "{}"
			try(b)
		}
		try(bad{"PUT", route, "{}", nil, 405, ""})
	}
	for _, f := range badFields {
		path := ledgerAPI + f.method
		if _, ok := entries[path]; !ok {
			path = adminAPI + f.method
		}
		if !slices.Contains(streams, f.method) {
			try(bad{"POST", path, f.body, nil, f.status, f.says})
			continue
		}
		tried++
		if end, _ := r.ask(t, token, path, f.body); end.Code == "" || !strings.Contains(end.Message, f.says) {
			t.Errorf("%s %.80s: %+v, wanted %q", f.method, f.body, end, f.says)
		}
	}
	for _, b := range badPlain {
		try(b)
	}
	t.Logf("%d bad requests", tried)
	if tried < 500 {
		t.Errorf("%d bad requests", tried)
	}
	// An empty value that is meant is none of these.
	empty := &ledgerpb.Op{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: "empty", Value: &ledgerpb.Put_Bytes{}}}}
	if _, err := r.client(token).Commit(t.Context(), connect.NewRequest(&ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{empty}})); err != nil {
		t.Error(err)
	}
	if a, text := r.do(t, "GET", "/values/main/a", nil); a.StatusCode != 200 || text != "value" {
		t.Errorf("afterwards: %s: %s", a.Status, text)
	}
}
