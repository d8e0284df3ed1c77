package graven_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"graven"
	"graven/record"
)

func putOnce(key string) *graven.Tx {
	tx := &graven.Tx{}
	tx.Put([]byte(key), graven.Bytes([]byte("value of "+key)), graven.PutOptions{If: &record.Cond{Kind: record.Absent}})
	return tx
}

// TestCommitAsync starts more transactions than the queue holds, each key twice, before it waits for any.
func TestCommitAsync(t *testing.T) {
	s, err := graven.Create(t.Context(), memoryHost(), graven.CreateOptions{}, graven.Options{Queue: 8})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	v, err := s.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	const keys = 50
	var waits []func() (*graven.Receipt, error)
	for i := range 2 * keys {
		waits = append(waits, v.CommitAsync(t.Context(), putOnce(fmt.Sprint(i/2))))
	}
	for i := range keys {
		first, err1 := waits[2*i]()
		second, err2 := waits[2*i+1]()
		if first == nil {
			first, second, err1, err2 = second, first, err2, err1
		}
		if err1 != nil || second != nil || !errors.Is(err2, graven.ErrConflict) {
			t.Fatalf("key %d: %v and %v, expected one receipt and one conflict", i, err1, err2)
		}
		if e, err := v.View().Get([]byte(fmt.Sprint(i))); err != nil || e.Seq != first.Seq {
			t.Errorf("key %d is at record %d (%v), but its receipt says %d", i, e.Seq, err, first.Seq)
		}
	}
}

func TestCommitAsyncFailsLikeCommit(t *testing.T) {
	s, v := publicVault(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	compare := func(what string, ctx context.Context, tx *graven.Tx) {
		t.Helper()
		_, want := v.Commit(ctx, tx)
		if r, got := v.CommitAsync(ctx, tx)(); r != nil || want == nil || got == nil || got.Error() != want.Error() {
			t.Errorf("%s: %v, but Commit says %v", what, got, want)
		}
	}
	forSubject := putOnce("a")
	forSubject.DataSubject = "someone"
	compare("no transaction", t.Context(), nil)
	compare("no operations", t.Context(), &graven.Tx{})
	compare("an empty key", t.Context(), putOnce(""))
	compare("a data subject without encryption", t.Context(), forSubject)
	compare("an ended context", ended, putOnce("a"))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	compare("a closed vault", t.Context(), putOnce("a"))
}
