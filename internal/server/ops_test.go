package server_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/format/record"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// TestOps: the op lines of a wide transaction are those that its record names.
func TestOps(t *testing.T) {
	r := start(t, server.Options{})
	var ops []string
	for i := range 100 {
		ops = append(ops, fmt.Sprintf(`{"put":{"key":"wide/%d","text":"%d"}}`, i, i))
	}
	if a, text := r.do(t, "POST", "/graven.v1.LedgerService/Commit", strings.NewReader(`{"vault":"main","ops":[`+strings.Join(ops, ",")+`]}`), "Content-Type", "application/json"); a.StatusCode != 200 {
		t.Fatal(a.Status, text)
	}
	_, lines := r.do(t, "GET", "/records/main/2", nil)
	line, err := r.vault.View().Record(2)
	if err != nil {
		t.Fatal(err)
	}
	rec, err := record.Parse(line)
	if err != nil {
		t.Fatal(err)
	}
	if found, _, err := rec.Body.(*record.Tx).Wide.Open([]byte(lines)); err != nil || len(found) != len(ops) {
		t.Errorf("%d ops: %v", len(found), err)
	}
	if a, _ := r.do(t, "GET", "/records/main/1", nil); a.StatusCode != 404 {
		t.Errorf("a commit line: %s", a.Status)
	}
}

// TestConflict: the error of a condition says which it was, and what was found.
func TestConflict(t *testing.T) {
	r := start(t, server.Options{})
	c := ledgerpbconnect.NewLedgerServiceClient(r.Client(), r.URL, connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, q connect.AnyRequest) (connect.AnyResponse, error) {
			q.Header().Set("Authorization", "Bearer "+token)
			return next(ctx, q)
		}
	})))
	present := &ledgerpb.Condition{Condition: &ledgerpb.Condition_Present{Present: true}}
	_, err := c.Commit(t.Context(), connect.NewRequest(&ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{
		{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: "a", Value: &ledgerpb.Put_Text{}}}},
		{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: "b", Value: &ledgerpb.Put_Text{}, If: present}}},
	}}))
	var refused *connect.Error
	if !errors.As(err, &refused) || len(refused.Details()) != 1 {
		t.Fatalf("%v", err)
	}
	detail, err := refused.Details()[0].Value()
	if d, ok := detail.(*ledgerpb.Conflict); err != nil || !ok || d.Op != 1 || d.Key != `"b"` || d.Found == "" {
		t.Errorf("%v, %v", detail, err)
	}
}
