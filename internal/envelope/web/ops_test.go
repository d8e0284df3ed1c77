package web

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// FuzzOps checks that an accepted body is JSON in which package json finds the same keys.
func FuzzOps(f *testing.F) {
	f.Add([]byte(`{"ops":[{"put":{"key":"a","value":"Mw==","type":"a/b","if":{"absent":true}}},{"delete":{"key":"\u00fc","if":{"seq":4}}}]}`))
	f.Add([]byte(`{"ops":[{"put":{"key":"a" "text":""}},]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		ops, err := parseOps(body)
		if err != nil {
			if !errors.Is(err, base.ErrInvalid) {
				t.Fatal(err)
			}
			return
		}
		var tx struct {
			Ops []struct{ Put, Delete struct{ Key string } }
		}
		if err := json.Unmarshal(body, &tx); err != nil || len(tx.Ops) != len(ops) {
			t.Fatalf("got %d ops, expected %d: %v", len(ops), len(tx.Ops), err)
		}
		for i, op := range tx.Ops {
			if want := op.Put.Key + op.Delete.Key; string(ops[i].Key) != want {
				t.Errorf("op %d has the key %q, expected %q", i, ops[i].Key, want)
			}
		}
	})
}

func TestTooManyOps(t *testing.T) {
	const op = `{"delete":{}}`
	if _, err := parseOps([]byte(`{"ops":[` + strings.Repeat(op+",", record.MaxOps) + op + `]}`)); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("got %v", err)
	}
}
