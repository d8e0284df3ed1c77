package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

func (s *retaining) bindPrefix(class, prefix string) retention.Scope {
	scope := retention.Scope{Kind: retention.OfPrefix, Value: prefix}
	_, err := retentionadmin.New(s.Vault).Bind(s.t.Context(), retention.Binding{Class: class, Scope: scope}, retentiontest.By)
	s.Must(err)
	return scope
}

func TestLargeValuesInAVaultWithBindings(t *testing.T) {
	s := serveRetention(t)
	s.bindPrefix("people", "k/bound")
	writer, value, tx := s.as("k/", "append"), plaintext(client.MaxInline+1), &client.Tx{Reason: "why"}
	for _, key := range []string{"k/bound", "k/free"} {
		source := &closable{ReaderAt: bytes.NewReader(value)}
		v, err := writer.Stage(t.Context(), source, int64(len(value)))
		s.Must(err)
		source.closed = true
		tx.Put([]byte(key), v, client.PutOptions{})
	}
	for i := range 50 { // a wide record
		tx.Put(fmt.Append(nil, "k/", i), client.Bytes(nil), client.PutOptions{})
	}
	seq := mustCommit(t, writer, tx).Seq
	ops, err := s.Vault.View().Ops(seq)
	if s.Must(err); ops[0].Enc == "" || ops[1].Value != record.IDOf(value) || !ops[tx.Len()].IsReason() {
		t.Errorf("the ops are %+v", ops)
	}
	s.Put("k/1", nil, "people", "")
	seq = mustCommit(t, writer, put("k/1", "v")).Seq
	ops, err = s.Vault.View().Ops(seq)
	if s.Must(err); ops[0].Enc == "" {
		t.Errorf("the next version of an encrypted key is %+v", ops[0])
	}
}

func TestBoundClassIsVerified(t *testing.T) {
	s := serveRetention(t)
	s.Class("logs", "none", retention.Governance, false)
	unbind := func(scope retention.Scope) {
		_, err := retentionadmin.New(s.Vault).Unbind(t.Context(), scope, retention.Change{Reason: "a test", Override: true})
		s.Must(err)
	}
	expect := func(c *client.Client, tx *client.Tx, class string) {
		t.Helper()
		r, err := s.c.Record(t.Context(), mustCommit(t, c, tx).Seq)
		if s.Must(err); r.Record.Body.(*record.Tx).Class != class {
			t.Errorf("expected the class %q: %s", class, r.Line)
		}
	}
	logs := s.bindPrefix("logs", "l/")
	s.bindPrefix("people", "l/a")
	unbind(s.bindPrefix("people", "l/b"))
	s.bindPrefix("logs", "m/")
	first := put("l/b1", "v").Put([]byte("m/"+strings.Repeat("x", record.MaxKey-2)), client.Bytes(nil), client.PutOptions{})
	first.Reason = "why"
	expect(s.c, first, "logs")
	expect(s.c, put("l/c", "v"), "logs")
	expect(s.c, put("l/a1", "v"), "")
	expect(s.as("", "append"), put("l/c", "v"), "")
	unbind(logs)
	expect(s.c, first, "logs") // a retry

	s.lie.Store(new(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		r.Header.Set("Prefer", "graven-package-4") // as from a client that verifies no bindings
		honest.ServeHTTP(w, r)
	}))
	expect(s.c, put("m/1", "v"), "")

	named, err := proto.Marshal(&ledgerpb.CommitRequest{Class: "logs"})
	s.Must(err)
	s.lie.Store(new(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/Commit") {
			r.Body, r.ContentLength = io.NopCloser(io.MultiReader(r.Body, bytes.NewReader(named))), -1
		}
		honest.ServeHTTP(w, r)
	}))
	for _, key := range []string{"a", "l/c", "z"} {
		if _, err := s.c.Commit(t.Context(), put("m/1", "v").Put([]byte(key), client.Bytes(nil), client.PutOptions{})); !errors.Is(err, client.ErrLie) || !strings.Contains(err.Error(), "nor a binding") {
			t.Errorf("a class for the unbound key %s: %v", key, err)
		}
	}
}
