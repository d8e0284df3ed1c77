//go:build linux || darwin || freebsd

package web_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/envelope"
	"graven/internal/envelope/guest"
	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/envelope/web"
	"graven/internal/envelope/wire"
	"graven/internal/format/proof"
)

// nativeGuest is the guest's request loop, compiled natively, behind the real port and signer. It takes one request at a time.
type nativeGuest struct{ requests, replies chan []byte }

func (g nativeGuest) Do(_ context.Context, m wire.Message) (wire.Message, error) {
	g.requests <- wire.Append(nil, 1, m)
	_, reply, _, err := wire.Cut(<-g.replies)
	if failure, ok := reply.(*wire.Failure); ok {
		return nil, failure
	}
	return reply, err
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func startGuest(t *testing.T) (g nativeGuest, vkey string) {
	folder := envelope.Folder(t.TempDir())
	vkey = must(folder.Init(t.Context(), envelope.InitOptions{}))
	tenant := must(folder.Open())
	storage := host.New(tenant.Disk, host.Options{Report: func(err error) { t.Error(err) }})
	g = nativeGuest{make(chan []byte), make(chan []byte)}
	ended := make(chan error)
	go func() {
		ended <- guest.Serve(guest.Host{
			Disk: must(port.NewDisk(storage.Call)), Now: time.Now, Rand: rand.Reader, Busy: func() bool { return false }, Limit: func(int64) {},
			Receive: func(wait time.Duration) []byte {
				if wait == 0 {
					return nil
				}
				return <-g.requests
			},
			Send: func(replies []byte) { g.replies <- append([]byte(nil), replies...) },
			Sign: func(request []byte) []byte { return tenant.Sign(request, func(err error) { t.Error(err) }) },
		})
	}()
	must(g.Do(t.Context(), tenant.Start(envelope.MinMemory)))
	t.Cleanup(func() {
		must(g.Do(context.Background(), &wire.Stop{}))
		must(0, <-ended)
		must(0, storage.Close())
		must(0, tenant.Close())
	})
	return g, vkey
}

// do sends a request such as "GET /livez". A header is "Name: value". The token is sent unless a header replaces it.
func do(h http.Handler, line, body string, headers ...string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(line, " ")
	r, w := httptest.NewRequest(method, target, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer secret")
	for _, header := range headers {
		if name, value, ok := strings.Cut(header, ": "); ok {
			if name == "Authorization" {
				r.Header.Del(name)
			}
			r.Header.Add(name, value)
		}
	}
	h.ServeHTTP(w, r)
	return w
}

var access = web.Access{Tokens: map[string]string{"secret": "admin"}}

func TestRoutes(t *testing.T) {
	g, vkey := startGuest(t)
	h := web.New(g, envelope.Vault, access)
	const json = "Content-Type: application/json"
	for _, c := range []struct {
		line, body, header string
		status             int
		want               string
	}{
		{"PUT /values/main/a%2Fb", "one", "Idempotency-Key: first", 200, `"replayed":false`},
		{"PUT /values/main/a/b", "one", "Idempotency-Key: first", 200, `"replayed":true`},
		{"PUT /values/main/a/b", "other", "Idempotency-Key: first", 412, "failed_precondition"},
		{"PUT /values/main?key=a/b", "two", "If-None-Match: *", 412, "failed_precondition"},
		{"PUT /values/main/a/b", "two", `If-Match: "sha256:` + strings.Repeat("0", 64) + `"`, 412, "failed_precondition"},
		{"PUT /values/main/a/b", "two", "If-Match: *", 200, `"seq":4`},
		{"GET /values/main/a/b", "", "", 200, "two"},
		{"GET /values/main/a/b?seq=2", "", "Range: bytes=1-", 206, "ne"},
		{"GET /values/main/a/b?seq=99", "", "", 404, "out_of_range"},
		{"GET /values/main/none", "", "", 404, "not_found"},
		{"GET /values/other/a/b", "", "", 404, `holds the vault \"main\"`},
		{"GET /values/main", "", "", 400, "name one key"},
		{"GET /values/main/a/b?time=now", "", "", 400, `parameter \"time\"`},
		{"PUT /values/main/c", "secret", "Graven-Class: encrypted", 400, "Graven-Class"},
		{"PUT /values/main/c", "x", "Content-MD5: kAFQmDzST7DWlj99KOF/cg==", 400, "nothing was written"},
		{"PUT /values/main/c", "x", `If-None-Match: "a"`, 400, "one precondition"},
		{"PUT /values/main/" + strings.Repeat("k", 2000), "x", "", 400, "invalid_argument"},
		{"DELETE /values/main/c", "", "", 404, "not_found"},
		{"POST /commits/main", `{"ops":[{"put":{"key":"c","text":"3"}},{"delete":{"key":"a/b","if":{"seq":2}}}]}`, json, 412, "failed_precondition"},
		{"GET /values/main/c", "", "", 404, "not_found"},
		{"POST /commits/main", `{"ops":[{"put":{"key":"c","value":"Mw==","if":{"absent":true}}},{"delete":{"key":"a/b","if":{"seq":4}}}]}`, json, 200, `"seq":6`},
		{"GET /values/main/a/b", "", "", 404, "not_found"},
		{"POST /commits/main", `{"ops":[{"put":{"key":"c","text":"4","iff":{}}}]}`, json, 400, "iff"},
		{"POST /commits/main", `{"ops":[{"put":{"key":"c"}}]}`, json, 400, "op 0"},
		{"POST /commits/main", `{"ops":[]}`, json, 400, "invalid_argument"},
		{"POST /commits/main", `{"ops":[{"put":{"key":"c","text":"4"}}]}`, "", 400, "Content-Type"},
		{"PUT /values/main/empty", "", "", 200, `"seq":8`},
		{"GET /values/main/empty", "", "", 200, ""},
		{"DELETE /values/main/empty", "", "", 200, `"seq":10`},
		{"GET /log/main/checkpoint", "", "", 200, "\n12\n"},
		{"GET /log/main/tile/entries/000.p/3", "", "", 200, `"admin"`},
		{"GET /log/main/tile/0/000", "", "", 404, "not_found"},
		{"GET /readyz", "", "", 200, "ok"},
	} {
		if w := do(h, c.line, c.body, c.header); w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%.60s with %q: got %d %q, expected %d with %q", c.line, c.header, w.Code, w.Body, c.status, c.want)
		}
	}
	for target, value := range map[string]string{"c": "3", "a/b?seq=2": "one"} {
		result := must(must(proof.NewVerifier(vkey)).Verify(do(h, "GET /proofs/main/"+target, "").Body.Bytes()))
		if err := result.CheckValue(strings.NewReader(value)); err != nil {
			t.Errorf("the proof of %s: %v", target, err)
		}
	}
}

func TestLargeValue(t *testing.T) {
	g, _ := startGuest(t)
	h := web.New(g, envelope.Vault, access)
	value := strings.Repeat("0123456789a", wire.MaxPiece/10)
	put := do(h, "PUT /values/main/large", value)
	if get := do(h, "GET /values/main/large", ""); get.Body.String() != value || get.Header().Get("ETag") != put.Header().Get("ETag") {
		t.Errorf("got %d bytes of %d after %s, with the headers %v", get.Body.Len(), len(value), put.Body, get.Header())
	}
	const from, to = wire.MaxPiece - 5, wire.MaxPiece + 5
	if got := do(h, "GET /values/main/large", "", fmt.Sprintf("Range: bytes=%d-%d", from, to)).Body.String(); got != value[from:to+1] {
		t.Errorf("a range across two pieces is %q", got)
	}
}

func TestAccess(t *testing.T) {
	g, _ := startGuest(t)
	routes := map[string]web.Level{
		"GET /readyz": web.Probes, "GET /log/main/checkpoint": web.Logs, "GET /log/main/tile/entries/000.p/2": web.Logs,
		"GET /values/main/k": web.Reads, "GET /proofs/main/k": web.Reads,
		"PUT /values/main/k": web.Writes, "DELETE /values/main?key=k": web.Writes, "POST /commits/main": web.Writes,
	}
	for public := web.Probes; public <= web.Writes; public++ {
		h := web.Tenants(map[string]http.Handler{"acme": web.New(g, envelope.Vault, web.Access{Tokens: access.Tokens, Public: public})})
		for line, level := range routes {
			line = strings.Replace(line, " ", " /t/acme", 1)
			if w := do(h, line, "", "Authorization: "); (w.Code == http.StatusUnauthorized) != (level > public) {
				t.Errorf("%s without a token, with level %d public: %d", line, public, w.Code)
			}
			if w := do(h, line, "", "Authorization: Bearer wrong"); w.Code != http.StatusUnauthorized && level != web.Probes {
				t.Errorf("%s with a wrong token: %d", line, w.Code)
			}
		}
	}
}
