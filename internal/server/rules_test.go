package server_test

import (
	"bytes"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"graven/internal/engine/base"
	"graven/internal/server"
	"graven/internal/wire/digest"
	"graven/internal/wire/ledgerpb"
)

// sample is a valid request to one operation of the OpenAPI document.
type sample struct {
	name, method, path, body string
	headers                  []string
	operation                any
}

// samples returns a request for every operation, so that a new route is tested too.
func samples(t *testing.T, r *running) (list []sample) {
	t.Helper()
	for path, operations := range openAPI(t, r)["paths"].(map[string]any) {
		for method, operation := range operations.(map[string]any) {
			s := sample{name: strings.ToUpper(method) + " " + path, method: strings.ToUpper(method), operation: operation}
			s.path = strings.NewReplacer("{vault}", "main", "{id}", "none").Replace(path)
			for route, e := range entries {
				if route == path || strings.ReplaceAll(route, "...", "") == s.name {
					s.body, s.headers = strings.ReplaceAll(e.body, "VAULT", "main"), tusHeaders(route)
					if e.path != "" {
						s.path = strings.NewReplacer("VAULT", "main", "UPLOAD", "none").Replace(e.path)
					}
				}
			}
			if strings.HasPrefix(path, "/grpc.") {
				s.body = "{}"
			}
			if at(operation, "x-stream") != nil {
				s.body, s.headers = frame(s.body), []string{"Content-Type", "application/connect+json"}
			} else if strings.HasPrefix(path, "/gr") {
				s.headers = []string{"Content-Type", "application/json"}
			}
			list = append(list, s)
		}
	}
	return list
}

func frame(message string) string {
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message
}

// lists returns the documented parameters of a kind: "query" or "header".
func (s sample) lists(in string) (names []string) {
	parameters, _ := at(s.operation, "parameters").([]any)
	for _, p := range parameters {
		if at(p, "in") == in {
			names = append(names, at(p, "name").(string))
		}
	}
	return names
}

func (s sample) withQuery(query string) sample {
	s.path, _, _ = strings.Cut(s.path, "?")
	s.path += "?" + query
	return s
}

// send calls the handler directly, as HTTP/2.
func (s sample) send(t *testing.T, r *running, headers ...string) *httptest.ResponseRecorder {
	q := httptest.NewRequestWithContext(t.Context(), s.method, s.path, strings.NewReader(s.body))
	q.ProtoMajor = 2
	q.Header.Set("Authorization", "Bearer "+token)
	for pair := range slices.Chunk(slices.Concat(s.headers, headers), 2) {
		q.Header.Add(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	r.handler.ServeHTTP(w, q)
	return w
}

// refused expects invalid_argument, with a message that contains says.
func (s sample) refused(t *testing.T, r *running, says string, headers ...string) {
	t.Helper()
	w := s.send(t, r, headers...)
	text := w.Body.String() + w.Header().Get("Grpc-Message") + w.Header().Get(http.TrailerPrefix+"Grpc-Message")
	if !strings.Contains(text, "invalid") || !strings.Contains(strings.ToLower(text), strings.ToLower(says)) {
		t.Errorf("%s %s %q: got %d %.200q, expected a refusal that names %q", s.method, s.path, headers, w.Code, text, says)
	}
}

// TestHarmlessExtras covers what clients add to every request, and what loses nothing if it is not used.
func TestHarmlessExtras(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "v")
	get := sample{method: "POST", path: ledgerAPI + "Get", body: `{"vault":"main","key":"a"}`, headers: []string{"Content-Type", "application/json"}}
	for _, s := range []sample{
		{method: "GET", path: "/readyz?verbose"},
		{method: "GET", path: "/livez?probe=1"},
		{method: "GET", path: "/log/main/checkpoint?_=1766"},
		{method: "GET", path: "/values/main/a?_=1766"},
		get,
	} {
		if w := s.send(t, r, "Idempotency-Key", "same"); w.Code != http.StatusOK {
			t.Errorf("%s: %d %.200s", s.path, w.Code, w.Body)
		}
	}
	if w := get.send(t, r, "If-Modified-Since", "Fri, 01 Jan 2100 00:00:00 GMT"); w.Code != http.StatusOK {
		t.Errorf("If-Modified-Since on POST: %d %.200s", w.Code, w.Body)
	}
}

// TestEveryRouteIgnoresHarmlessExtras sends the same requests to two servers, with and without extras.
func TestEveryRouteIgnoresHarmlessExtras(t *testing.T) {
	t.Parallel()
	plain, extra := start(t, server.Options{SQL: enters}), start(t, server.Options{SQL: enters})
	plain.put(t, "p/a", "v")
	extra.put(t, "p/a", "v")
	for _, s := range samples(t, plain) {
		if strings.HasSuffix(s.path, "/Follow") { // it never ends
			continue
		}
		expected := s.send(t, plain)
		_, query, _ := strings.Cut(s.path, "?")
		s = s.withQuery(query + "&" + query + "&t=1&t=2&req=7&utm_source=100%&a=1;b=2&time=&verbose")
		if at(s.operation, "requestBody") == nil {
			s.body = `{"comment":"x"}`
		}
		sum := sha1.Sum([]byte(s.body))
		got := s.send(t, extra, "Digest", "SHA="+base64.StdEncoding.EncodeToString(sum[:]), "Repr-Digest", "new=:AAAA:", "Content-MD5", "",
			"Graven-Trace", "1", "Graven-Tenant", "acme", "Graven-After", "0", "Graven-After", "0", "Graven-Consistency", "",
			"Idempotency-Key", "", "Grpc-Timeout", "1H", "Tus-Resumable", "1.0.0", "Content-Encoding", "", "If-Range", `"x"`, "X-HTTP-Method-Override", s.method)
		if got.Code != expected.Code || strings.Contains(got.Body.String(), `"error":`) != strings.Contains(expected.Body.String(), `"error":`) {
			t.Errorf("%s: got %d %.200q, expected %d %.200q", s.name, got.Code, got.Body, expected.Code, expected.Body)
		}
	}
}

func TestHeadersThatOnlyReadsIgnore(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: func(ctx context.Context, who *server.Guest, body []byte) (any, error) {
		_, _, _, err := who.EnterTables(ctx, string(body) == "INSERT")
		if err != nil { // as a session of SQL reports it
			err = base.ErrDenied
		}
		return nil, err
	}})
	r.put(t, "a", "v")
	stream := sample{method: "POST", path: ledgerAPI + "CommitStream", body: frame("{}"), headers: []string{"Content-Type", "application/connect+json"}}
	for _, name := range []string{"X-Idempotency-Key", "Graven-Class", "Graven-Clas", "Graven-Data-Subject", "If-None-Match", "Range", "Upload-Offset", "Upload-Checksum", "Graven-Body"} {
		for _, s := range []sample{{method: "POST", path: "/sql/main", body: "SELECT"}, {method: "GET", path: "/values/main/a?seq=2&time="}} {
			if w := s.send(t, r, name, "1"); w.Code != http.StatusOK {
				t.Errorf("%s with %s: %d %.200s", s.path, name, w.Code, w.Body)
			}
		}
		sample{method: "POST", path: "/sql/main", body: "INSERT"}.refused(t, r, name, name, "1")
		stream.refused(t, r, name, name, "1")
	}
	sample{method: "POST", path: "/keys/main"}.refused(t, r, "applied again", "Idempotency-Key", "1")
	sample{method: "POST", path: "/keys/main?after="}.refused(t, r, "after")
	sample{method: "PUT", path: "/values/main/a?class=x"}.refused(t, r, "class")
	sample{method: "DELETE", path: "/values/main/a?dry-run"}.refused(t, r, "dry-run")
	sample{method: "GET", path: "/packages/main?hold="}.refused(t, r, "empty")
	sample{method: "GET", path: "/timeproofs/main?stamped"}.refused(t, r, "empty")
}

func TestNothingSignificantIsIgnored(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: enters, Console: http.NotFoundHandler()})
	r.put(t, "p/a", "v")
	before, all := r.vault.View().Size(), samples(t, r)
	for _, s := range all {
		for _, name := range s.lists("query") {
			s.withQuery(name+"x=1").refused(t, r, name)
			s.withQuery(name+"=%zz").refused(t, r, "%zz")
			if name != "table" { // the one that may be repeated
				s.withQuery(name+"=1&"+name+"=2").refused(t, r, name)
			}
		}
		hasBody := at(s.operation, "requestBody") != nil
		if slices.Contains(s.lists("header"), "Graven-After") { // it is about a vault
			for _, name := range []string{"seq", "time", "at", "as_of", "sqe", "ifSeq", "after"} {
				if !slices.Contains(s.lists("query"), name) {
					s.withQuery(name+"=1").refused(t, r, name)
				}
			}
			for _, name := range []string{"If-Match", "If-Unmodified-Since", "Graven-If-Seq", "Graven-Atfer", "Graven-Consistancy"} {
				if !slices.Contains(s.lists("header"), name) {
					s.refused(t, r, name, name, "1")
				}
			}
			s.refused(t, r, "Graven-Consistency", "Graven-Consistency", "eventual", "Graven-Consistency", "linearizable")
			if !hasBody {
				sample{method: s.method, path: s.path, body: `{"if":{"seq":1}}`}.refused(t, r, "no request body")
				sample{method: s.method, path: s.path, body: "seq=1"}.refused(t, r, "no request body")
			}
		}
		s.refused(t, r, "method itself", "X-Method-Override", "TRACE")
		if hasBody && s.body != "" {
			s.refused(t, r, "compressed", "Content-Encoding", "gzip")
			s.refused(t, r, "Content-Range", "Content-Range", "bytes 1-2/9")
		}
		other := sha256.Sum256([]byte("another body"))
		s.refused(t, r, "digest", "Content-Digest", digest.SHA256(other))
		s.refused(t, r, "digest", "Repr-Digest", "crc32c=:AAAAAQ==:")
		s.refused(t, r, "digest", "Content-MD5", "kAFQmDzST7DWlj99KOF/cg==")
	}
	if size := r.vault.View().Size(); size != before || len(all) < 50 {
		t.Errorf("%d records, there were %d; %d operations", size, before, len(all))
	}
	for _, s := range all { // the right digest changes nothing
		if at(s.operation, "x-stream") == nil {
			if w := s.send(t, r, "Content-Digest", digest.SHA256(sha256.Sum256([]byte(s.body)))); w.Code >= 400 && strings.Contains(w.Body.String(), "igest:") {
				t.Errorf("%s: %s", s.name, w.Body)
			}
		}
	}
}

// TestDocumentedHeadersTakeEffect is the other half: a header that a route lists changes its response.
func TestDocumentedHeadersTakeEffect(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: enters})
	r.put(t, "p/a", "v")
	for _, s := range samples(t, r) {
		if slices.Contains(s.lists("header"), "Graven-After") {
			if w := s.send(t, r, "Graven-After", "99999"); !strings.Contains(w.Body.String(), "Graven-After 99999") {
				t.Errorf("%s with Graven-After: %d %.200s", s.name, w.Code, w.Body)
			}
		}
		if s.method != "GET" {
			continue
		}
		plain := s.send(t, r)
		if policy := plain.Header().Get("Cache-Control"); policy != "no-store" && !strings.HasPrefix(policy, "private") {
			t.Errorf("%s: a shared cache may store the response: %q", s.name, policy)
		}
		if plain.Code != http.StatusOK {
			continue
		}
		for _, c := range []struct {
			name, value string
			status      int
		}{{"If-Match", `"x"`, 412}, {"If-Match", "*", 200}, {"If-None-Match", "*", 304}, {"Range", "bytes=0-0", 206}} {
			if c.name == "Range" && (plain.Body.Len() == 0 || !slices.Contains(s.lists("header"), c.name)) {
				continue
			}
			if w := s.send(t, r, c.name, c.value); w.Code != c.status {
				t.Errorf("%s with %s: %s: got %d, expected %d", s.name, c.name, c.value, w.Code, c.status)
			}
		}
		s.method = "TRACE"
		if w := s.send(t, r); w.Code != http.StatusMethodNotAllowed || !strings.Contains(w.Header().Get("Allow"), "HEAD") {
			t.Errorf("TRACE %s: %d, Allow: %s", s.path, w.Code, w.Header().Get("Allow"))
		}
	}
}

func TestDigestTrailers(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	for _, client := range []*http.Client{http.DefaultClient, h2} {
		for _, value := range []string{"small", strings.Repeat("x", 300<<10)} {
			for meant, status := range map[string]int{value: 200, "other": 400} {
				before := r.vault.View().Size()
				q, _ := http.NewRequestWithContext(t.Context(), "PUT", r.URL+"/values/main/a", io.MultiReader(strings.NewReader(value)))
				q.Header.Set("Authorization", "Bearer "+token)
				q.Trailer = http.Header{"Content-Digest": {digest.SHA256(sha256.Sum256([]byte(meant)))}}
				a, err := client.Do(q)
				if err != nil {
					t.Fatal(err)
				}
				_ = a.Body.Close()
				if written := r.vault.View().Size() > before; a.StatusCode != status || written != (status == 200) {
					t.Errorf("%s, %d bytes: %s, written: %v", a.Proto, len(value), a.Status, written)
				}
			}
		}
	}
	a, _ := r.do(t, "POST", "/uploads/main", nil, "Upload-Length", "3")
	part := sample{method: "PATCH", path: a.Header.Get("Location"), body: "abd", headers: tusHeaders("PATCH /uploads/{vault}/{id}")}
	abc := digest.SHA256(sha256.Sum256([]byte("abc")))
	part.refused(t, r, "digest", "Content-Digest", abc)
	part.body = "abc" // still at offset 0
	if w := part.send(t, r, "Content-Digest", abc); w.Code != http.StatusNoContent {
		t.Errorf("the right part: %d %s", w.Code, w.Body)
	}
}

func TestNoFieldIsIgnored(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	commit := appending("x")
	known, _ := proto.Marshal(commit)
	commit.Ops[0].GetAppend().ProtoReflect().SetUnknown([]byte{15 << 3, 1})
	unknown, _ := proto.Marshal(commit)
	wrong := digest.SHA256(sha256.Sum256(nil))
	sample{method: "POST", path: ledgerAPI + "Commit", body: string(unknown)}.refused(t, r, "field 15", "Content-Type", "application/proto")
	for _, kind := range []string{"application/grpc", "application/grpc-web"} {
		s := sample{method: "POST", path: ledgerAPI + "Commit", body: frame(string(known)), headers: []string{"Content-Type", kind}}
		before := r.vault.View().Size()
		s.send(t, r, "Content-Digest", wrong)
		s.send(t, r, "If-Match", "*")
		s.body = frame(string(unknown))
		if s.send(t, r); r.vault.View().Size() != before {
			t.Errorf("%s: a request that must be refused was committed", kind)
		}
	}
	for _, c := range [][4]string{
		{"PUT", "/witnesses/main", `{"policy":"quorum none\n"} {}`, "one JSON object"},
		{"PUT", "/witnesses/main", `{"policy":"a","Policy":"b"}`, "twice"},
		{"POST", "/cluster/nodes", `{"name":"d","id":7}`, "id"},
		{"PUT", "/cluster/nodes/d", `{"region":"eu"}`, "region"},
		{"PUT", "/cluster/nodes/d", `{"id":0,"name":"e"}`, "renamed"},
		{"GET", ledgerAPI + "Get?encoding=json&message={}&seq=2", "", "seq"},
	} {
		sample{method: c[0], path: c[1], body: c[2]}.refused(t, r, c[3])
	}
	if _, heard := r.ask(t, token, ledgerAPI+"Get", `{"vault":"main","key":"a","knownSize":2}`); !strings.Contains(heard, "consistency") {
		t.Errorf("knownSize without prove: %s", heard)
	}
	var receipt ledgerpb.CommitResponse
	for range 2 {
		_, text := r.do(t, "POST", ledgerAPI+"Commit", bytes.NewReader(known), "Content-Type", "application/proto", "Idempotency-Key", "once")
		if err := proto.Unmarshal([]byte(text), &receipt); err != nil {
			t.Fatal(err)
		}
	}
	if !receipt.Replayed {
		t.Error("Idempotency-Key has no effect on Commit")
	}
	for query, status := range map[string]int{"name[]=go_threads&name[]=go_info": 200, "name=go_info": 400} {
		w := httptest.NewRecorder()
		if r.handler.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics?"+query, nil)); w.Code != status {
			t.Errorf("/metrics?%s: %d", query, w.Code)
		}
	}
}
