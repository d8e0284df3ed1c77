package client_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"graven/internal/client"
	"graven/internal/format/record"
)

// value reads a value that comes as a stream. Of one that did not come to its end nothing is
// known, as is documented.
func value(ctx context.Context, c verifying) (string, error) {
	f, err := c.Lookup(ctx, []byte("large"), record.Moment{})
	if err != nil {
		return "", err
	}
	r := c.Value(ctx, []byte("large"), f.Version)
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil && uint64(len(b)) < f.Size {
		return "", err
	}
	return string(b), err
}

// ops reads the ops of a wide transaction. While the server lies its log has signed another
// record, if there is one.
func (s *scene) ops(signed func(tx *record.Tx)) question {
	return func(ctx context.Context, c verifying) (string, error) {
		r, err := c.Record(ctx, s.wide)
		if err != nil {
			return "", err
		}
		tx := *r.Record.Body.(*record.Tx)
		if signed != nil && s.now.Load() != nil {
			signed(&tx)
			c = s.showSigned(c, r, &tx)
		}
		ops, err := c.Ops(ctx, s.wide, &tx)
		if ops == nil {
			return "", err
		}
		return fmt.Sprint(len(ops), string(ops[50].Key), ops[50].Value), err
	}
}

// body is what is read in the place of another body, which it closes.
type body struct {
	io.Reader
	io.Closer
}

// other changes so many bytes at the beginning of a body.
func other(b io.ReadCloser, n int) io.ReadCloser {
	_, _ = io.CopyN(io.Discard, b, int64(n))
	return body{io.MultiReader(io.LimitReader(zeros{}, int64(n)), b), b}
}

// zeros never end.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// valueLies are about values that come as a stream.
func (s *scene) valueLies() []lie {
	came := func(change func(a *http.Response)) func(a *http.Response) {
		return func(a *http.Response) {
			if strings.HasPrefix(a.Request.URL.Path, "/values/") || strings.HasPrefix(a.Request.URL.Path, "/records/") {
				change(a)
			}
		}
	}
	// cut lets the line end after 1 MB, and changes how the client goes on.
	cut := func(change func(r *http.Request)) func(r *http.Request) {
		return func(r *http.Request) {
			if r.Header.Get("Range") != "bytes=0-" {
				change(r)
			}
		}
	}
	short := came(func(a *http.Response) {
		if a.Header.Get("Content-Range") == "" || strings.HasPrefix(a.Header.Get("Content-Range"), "bytes 0-") {
			a.Body = body{io.MultiReader(io.LimitReader(a.Body, 1_000_001), broken{}), a.Body}
		}
	})
	ops := s.ops(nil)
	var others bytes.Buffer // op lines that nobody has asked for
	for i := range 100 {
		fmt.Fprintf(&others, `{"op":"put","key":"theirs/%d","value":"%v","size":1,"prev":0,"skip":0,"n":1}`+"\n", i, record.IDOf([]byte("v")))
	}
	theirs, err := record.NewWide(others.Bytes())
	if err != nil {
		s.t.Fatal(err)
	}
	return []lie{
		{what: "signed ops that are not what the record says was asked for", ask: s.ops(func(tx *record.Tx) { tx.Wide = theirs }), reply: came(func(a *http.Response) {
			a.Header.Del("Content-Length")
			a.ContentLength, a.Body = -1, body{bytes.NewReader(others.Bytes()), a.Body}
		})},
		{what: "signed ops of a size that no memory has", untold: true, ask: s.ops(func(tx *record.Tx) {
			wide := *tx.Wide
			wide.Size = 1 << 50
			tx.Wide = &wide
		}), reply: came(func(a *http.Response) {
			a.Header.Del("Content-Length")
			a.ContentLength, a.Body = -1, body{io.LimitReader(zeros{}, 2<<30), a.Body}
		})},
		{what: "a long value with one byte changed", ask: value, reply: came(func(a *http.Response) { a.Body = other(a.Body, 1) })},
		{what: "a long value of other bytes", ask: value, reply: came(func(a *http.Response) { a.Body = other(a.Body, len(s.large)) })},
		{what: "a long value that does not end", ask: value, reply: came(func(a *http.Response) {
			a.Header.Del("Content-Length")
			a.ContentLength, a.Body = -1, body{zeros{}, a.Body}
		})},
		{what: "a long value that is always too short", ask: value, untold: true, reply: came(func(a *http.Response) {
			a.Header.Del("Content-Length")
			a.ContentLength, a.Body = -1, body{io.LimitReader(a.Body, 0), a.Body}
		})},
		{what: "another key's long value", ask: value, other: true, send: func(r *http.Request) { r.URL.Path, r.URL.RawQuery = "/values/main/a", "" }},
		{what: "a long value that is not found", ask: value, send: func(r *http.Request) { r.URL.Path, r.URL.RawQuery = "/values/main/absent", "" }},
		{what: "a long value that goes on at another byte", ask: value, reply: short, send: cut(func(r *http.Request) { r.Header.Set("Range", "bytes=17-") })},
		{what: "a long value that begins again", ask: value, untold: true, reply: short, send: cut(func(r *http.Request) { r.Header.Del("Range") })},
		{what: "ops of a wide transaction with a byte changed", ask: ops, reply: came(func(a *http.Response) { a.Body = other(a.Body, 1) })},
		{what: "ops of another transaction", ask: ops, send: func(r *http.Request) { r.URL.Path = "/records/main/2" }},
		{what: "ops that do not end", ask: ops, reply: came(func(a *http.Response) {
			a.Header.Del("Content-Length")
			a.ContentLength, a.Body = -1, body{io.MultiReader(a.Body, zeros{}), a.Body}
		})},
		{what: "ops that are not found", ask: ops, send: func(r *http.Request) { r.URL.Path = "/records/main/99999" }, other: true},
	}
}

// wayLies are answers that are none.
func (s *scene) wayLies() []lie {
	a := get("a", record.Moment{})
	write := commit(func() *client.Tx { return put("d", "mine") })
	says := func(code int, kind, text string) func(w http.ResponseWriter, r *http.Request) bool {
		return func(w http.ResponseWriter, r *http.Request) bool {
			kind, text := inCodecOf(r, kind, text)
			w.Header().Set("Content-Type", kind)
			w.WriteHeader(code)
			fmt.Fprint(w, text)
			return true
		}
	}
	redirect := func(code int) func(w http.ResponseWriter, r *http.Request) bool {
		return func(w http.ResponseWriter, r *http.Request) bool {
			http.Redirect(w, r, s.stranger.URL+r.URL.Path, code)
			return true
		}
	}
	endless := func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		_, _ = io.Copy(w, zeros{})
		return true
	}
	packed := func(w http.ResponseWriter, r *http.Request) bool {
		var part bytes.Buffer
		z := gzip.NewWriter(&part)
		_, _ = io.CopyN(z, zeros{}, 20<<20)
		_ = z.Close()
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		w.Header().Set("Content-Encoding", "gzip")
		for range 100 { // 2 GB
			_, _ = w.Write(part.Bytes())
		}
		return true
	}
	return []lie{
		{what: "an empty answer", ask: a, alone: says(200, "application/proto", "")},
		{what: "an empty receipt", ask: write, alone: says(200, "application/proto", "")},
		{what: "rubbish for an answer", ask: a, untold: true, alone: says(200, "application/proto", "all is well")},
		{what: "a page for an answer", ask: a, untold: true, alone: says(200, "text/html", "<p>all is well")},
		{what: "an error that says that all is well", ask: write, other: true, alone: says(500, "application/json", `{"code":"ok","message":"written"}`)},
		{what: "an answer that does not end", ask: a, untold: true, alone: endless},
		{what: "a small answer that is huge when it is unpacked", ask: a, untold: true, alone: packed},
		{what: "a question that is to go to another server", ask: a, other: true, alone: redirect(307)},
		{what: "a transaction that is to go to another server", ask: write, other: true, alone: redirect(308)},
		{what: "a long value that is to come from another server", ask: value, other: true, alone: func(w http.ResponseWriter, r *http.Request) bool {
			return strings.HasPrefix(r.URL.Path, "/values/") && redirect(302)(w, r)
		}},
		{what: "an upload that is led to another server", ask: s.upload, other: true, alone: redirect(307)},
	}
}
