package client_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/oversight/pack/verify"
	"graven/internal/server/reads"
)

func (s *stamped) export(c *client.Client, r client.PackageRequest) (*verify.Result, error) {
	folder, err := export.CreateFolder(filepath.Join(s.t.TempDir(), "package"))
	s.Must(err)
	defer func() { s.Must(folder.Abort()) }()
	return c.AuditPackage(s.t.Context(), r, func(archive io.Reader) (fs.FS, error) {
		return folder.FS(), export.Unpack(s.t.Context(), archive, folder, nil)
	})
}

// edit lets change alter the query of each request for a package, or the archive.
func (s *stamped) edit(query string, change func(archive []byte) []byte) {
	s.intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if !strings.HasPrefix(r.URL.Path, "/packages/") {
			honest.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		r.URL.RawQuery = query
		honest.ServeHTTP(answer, r)
		_, _ = w.Write(change(answer.Body.Bytes()))
	})
}

func TestAuditPackage(t *testing.T) {
	s := serveStamps(t)
	s.set(s.settings)
	first := s.Put("a/1", []byte("buy 100"), "", "")
	s.Put("a/1", []byte("buy 200"), "", "")
	s.Put("b/1", []byte("sell 100"), "", "")
	s.stamp()
	policy, number := s.Vault.Policy()
	policy.Reads = "strict"
	_, err := s.Vault.SetPolicy(t.Context(), policy, number)
	s.Must(err)

	auditor, request := s.as("", "audit"), client.PackageRequest{Selection: pack.Selection{Prefix: []byte("a/")}}
	for at, want := range map[uint64]uint64{0: 2, first: 1} {
		result, err := s.export(auditor, client.PackageRequest{Selection: request.Selection, At: at})
		if err != nil || !result.Signed || result.Report.Values != want {
			t.Fatalf("at %d: %+v, %v; expected %d values", at, result, err, want)
		}
	}
	_, err = auditor.Timestamps().Evidence(t.Context(), first, record.IDOf([]byte("buy 100")))
	s.Must(err)
	ledger, err := s.Store.Vault(t.Context(), "main.reads")
	s.Must(err)
	var recorded []string
	for r, err := range reads.All(reads.View(ledger.View())) {
		s.Must(err)
		recorded = append(recorded, r.Actor+" "+r.How+" "+string(r.Key))
	}
	if want := []string{"ann Evidence a/1", "ann AuditPackage a/", "ann AuditPackage a/"}; !slices.Equal(recorded, want) {
		t.Errorf("the read ledger has %q, expected %q", recorded, want)
	}

	same := func(archive []byte) []byte { return archive }
	s.edit("prefix=a/2", same)
	expectError(t, "another selection", failure(s.export(s.c, request)), client.ErrLie)
	s.edit("prefix=a/&seq=1", same)
	expectError(t, "another position", failure(s.export(s.c, request)), client.ErrLie)
	s.edit("prefix=a/&unsigned=true", same)
	expectError(t, "no signature", failure(s.export(s.c, request)), client.ErrLie)
	s.edit("prefix=a/", func(archive []byte) []byte { return bytes.ReplaceAll(archive, []byte("buy 200"), []byte("buy 900")) })
	expectError(t, "a changed value", failure(s.export(s.c, request)), client.ErrLie)
	s.edit("prefix=a/", func(archive []byte) []byte { return archive[:len(archive)/2] })
	expectError(t, "half of the archive", failure(s.export(s.c, request)), export.ErrStream)
}

// hooked calls a function before each write of a response.
type hooked struct {
	http.ResponseWriter
	before func()
}

func (h hooked) Write(p []byte) (int, error) { h.before(); return h.ResponseWriter.Write(p) }
func (h hooked) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// TestAuditPackageIsInterrupted holds up as many exports as a caller may have, and then shuts the server down.
func TestAuditPackageIsInterrupted(t *testing.T) {
	s := serveStamps(t)
	for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
		value := make([]byte, 200<<10)
		rand.Read(value)
		s.Put(key, value, "", "")
	}
	auditor := s.as("", "audit")
	begun, resume, ended := make(chan struct{}, 2), make(chan struct{}), make(chan error, 2)
	s.intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if first := true; strings.HasPrefix(r.URL.Path, "/packages/") {
			out := w
			w = hooked{out, func() {
				if first && out.Header().Get("Content-Type") == "application/x-tar" {
					first = false
					begun <- struct{}{}
					<-resume
				}
			}}
		}
		honest.ServeHTTP(w, r)
	})
	for range 2 {
		go func() { ended <- failure(s.export(auditor, client.PackageRequest{})) }()
		<-begun
	}
	if _, err := s.export(auditor, client.PackageRequest{}); connect.CodeOf(err) != connect.CodeUnavailable || !strings.Contains(err.Error(), "2 for each caller") {
		t.Errorf("a third export: %v", err)
	}
	s.handler.Drain()
	close(resume)
	for range 2 {
		if err := <-ended; err == nil || errors.Is(err, client.ErrLie) || !strings.Contains(err.Error(), "shutting down") {
			t.Errorf("an interrupted export: %v", err)
		}
	}
}
