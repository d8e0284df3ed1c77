package libraries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"graven"
	"graven/client"
	"graven/internal/engine/store"
	"graven/internal/server"
	"graven/local"
	"graven/proof"
	"graven/record"
	"graven/record/retention"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type library struct {
	graven.Ledger
	vault     *graven.Vault
	retention *graven.Retention
	stage     func([]byte) graven.Content
}

// open returns both libraries for one new vault.
func open(t *testing.T) (embedded, remote library) { return openThrough(t, nil) }

func openThrough(t *testing.T, through *http.Client) (embedded, remote library) {
	const token = "a-token-for-this-test"
	ctx := t.Context()
	s := must(local.Create(ctx, t.TempDir(), graven.CreateOptions{}, graven.Options{}))
	v := must(s.Vault(ctx, "main"))
	handler := must(server.New((*store.Store)(s), server.Options{Token: token}))
	web := httptest.NewServer(handler)
	c := must(client.New(client.Options{URL: web.URL, Vault: "main", VKey: v.VKeys()[0], Token: token + "\n", State: client.NoState, HTTP: through}))
	t.Cleanup(func() {
		_ = c.Close()
		web.Close()
		handler.Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return library{v, v, v.Retention(), func(b []byte) graven.Content { return must(v.Stage(ctx, bytes.NewReader(b))) }},
		library{c, v, c.Retention(), func(b []byte) graven.Content { return must(c.Stage(ctx, bytes.NewReader(b), int64(len(b)))) }}
}

func eachLibrary(t *testing.T, test func(*testing.T, library)) {
	t.Run("embedded", func(t *testing.T) {
		db, _ := open(t)
		test(t, db)
	})
	t.Run("server", func(t *testing.T) {
		_, db := open(t)
		test(t, db)
	})
}

func put(key, value string) *graven.Tx {
	return new(graven.Tx).Put([]byte(key), graven.Bytes([]byte(value)), graven.PutOptions{})
}

func TestEveryKindOfOpIsRecorded(t *testing.T) {
	eachLibrary(t, func(t *testing.T, db library) {
		ctx := t.Context()
		first := must(db.Commit(ctx, put("old", "1")))
		large, key := bytes.Repeat([]byte("x"), 1<<20), []byte("large")
		tx := &graven.Tx{ID: "once", Reason: "a test"}
		tx.Put(key, db.stage(large), graven.PutOptions{Type: "text/plain"}).Append(graven.Bytes([]byte("note")), "text/csv")
		tx.Delete([]byte("old"), graven.DeleteOptions{If: &record.Cond{Kind: record.Present}})
		tx.Require([]byte("lock"), record.Cond{Kind: record.Absent}).RequireUnchanged([]byte("p"), []byte("q"), first.Seq)
		copy(key, "wrong") // the transaction has its own copy
		r := must(db.Commit(ctx, tx))

		var ops []string
		for _, op := range must(db.vault.View().Ops(r.Seq)) {
			ops = append(ops, fmt.Sprintf("%s%s%s %s %d", op.Key, op.From, op.To, op.Type, op.Size))
		}
		expected := []string{"lock  0", "pq  0", "large text/plain 1048576", " text/csv 4", "old  0", " " + record.TypeReason + " 6"}
		if !slices.Equal(ops, expected) {
			t.Errorf("the record has %q, expected %q", ops, expected)
		}
		result := must(must(proof.NewVerifier(db.vault.VKeys()[0])).Verify(must(r.Proof())))
		if head := result.Checkpoint(); result.Claim().(proof.RecordProven).Seq != r.Seq || head.Size != r.Size || head.Root != r.Root {
			t.Errorf("the receipt %+v has the proof of %s at %+v", r, result.Subject(), head)
		}
		if found := must(db.Get(ctx, []byte("large"), record.Moment{})); !bytes.Equal(found.Content, large) {
			t.Errorf("the value has %d bytes", len(found.Content))
		}
		must(db.Commit(ctx, new(graven.Tx).Delete([]byte("never"), graven.DeleteOptions{AllowAbsent: true}).Append(graven.Content{}, "")))
	})
}

func TestRefusalsAreTheSame(t *testing.T) {
	eachLibrary(t, func(t *testing.T, db library) {
		ctx, used := t.Context(), put("a", "1")
		used.ID = "used"
		first := must(db.Commit(ctx, used))
		if again := must(db.Commit(ctx, used)); !again.Replayed || again.Seq != first.Seq {
			t.Errorf("a retry gives %+v", again)
		}
		other := put("a", "2")
		other.ID = "used"
		for name, c := range map[string]struct {
			tx       *graven.Tx
			expected error
		}{
			"nil":             {nil, graven.ErrInvalid},
			"empty":           {&graven.Tx{}, graven.ErrInvalid},
			"a key twice":     {put("b", "1").Delete([]byte("b"), graven.DeleteOptions{AllowAbsent: true}), graven.ErrInvalid},
			"a long key":      {put(strings.Repeat("k", 2000), "1"), graven.ErrLimit},
			"an unstaged one": {put("b", strings.Repeat("v", client.MaxInline+1)), graven.ErrLimit},
			"a used id":       {other, graven.ErrConflict},
			"a changed range": {put("b", "1").RequireUnchanged(nil, nil, 1), graven.ErrConflict},
			"a condition":     {put("b", "1").Require([]byte("a"), record.Cond{Kind: record.Absent}), graven.ErrConflict},
			"no kind":         {put("b", "1").Require([]byte("a"), record.Cond{}), graven.ErrInvalid},
			"a stray number":  {put("b", "1").Require([]byte("c"), record.Cond{Kind: record.Absent, Seq: 3}), graven.ErrInvalid},
			"a stray value":   {put("b", "1").Require([]byte("a"), record.Cond{Kind: record.Present, Value: record.IDOf(nil)}), graven.ErrInvalid},
			"an empty range":  {put("b", "1").RequireUnchanged([]byte("p"), []byte("p"), 1), graven.ErrInvalid},
			"a binary type":   {put("b", "1").Append(graven.Bytes(nil), "\xff"), graven.ErrInvalid},
			"a binary id":     {(&graven.Tx{ID: "\xff"}).Append(graven.Bytes(nil), ""), graven.ErrInvalid},
			"an absent key":   {new(graven.Tx).Delete([]byte("b"), graven.DeleteOptions{}), graven.ErrNotFound},
		} {
			if _, err := db.Commit(ctx, c.tx); !errors.Is(err, c.expected) {
				t.Errorf("%s: got %v, expected %v", name, err, c.expected)
			}
		}
		if _, err := db.Get(ctx, []byte("b"), record.Moment{}); !errors.Is(err, graven.ErrNotFound) || !errors.Is(err, client.ErrNotFound) {
			t.Errorf("after the refusals, the key gives %v", err)
		}
		for length, expected := range map[int]error{0: graven.ErrInvalid, 1024: graven.ErrNotFound, 1025: graven.ErrLimit} {
			if _, err := db.Get(ctx, bytes.Repeat([]byte("k"), length), record.Moment{}); !errors.Is(err, expected) {
				t.Errorf("a key of %d bytes gives %v, expected %v", length, err, expected)
			}
		}
		ended, cancel := context.WithCancel(ctx)
		cancel()
		if _, err := db.Commit(ended, put("b", "1")); !errors.Is(err, context.Canceled) || errors.Is(err, graven.ErrUnknown) {
			t.Errorf("a cancelled commit gives %v", err)
		}
		must(db.Commit(ctx, put("b", strings.Repeat("v", client.MaxInline)).RequireUnchanged([]byte("p"), []byte("p\x00"), 1)))
	})
}

func TestEachLibraryRefusesWhatItCannotCommit(t *testing.T) {
	embedded, remote := open(t)
	staged := func(by library) *graven.Tx {
		return new(graven.Tx).Put([]byte("a"), by.stage(make([]byte, 1<<20)), graven.PutOptions{})
	}
	named, signed := put("a", "1"), put("a", "1")
	named.Actor, signed.Sign = "alice", func(record.VaultID, record.ID) (record.Sig, error) { return record.Sig{}, nil }
	for _, c := range []struct {
		db    library
		tx    *graven.Tx
		guard string
	}{
		{embedded, staged(remote), "staged for another vault"},
		{remote, staged(embedded), "staged for another vault"},
		{remote, named, "owner of the token"},
		{remote, signed, "owner of the token"},
	} {
		if _, err := c.db.Commit(t.Context(), c.tx); !errors.Is(err, graven.ErrInvalid) || !strings.Contains(err.Error(), c.guard) {
			t.Errorf("got %v, expected a refusal with %q", err, c.guard)
		}
	}
	if _, err := embedded.Get(t.Context(), []byte("a"), record.Moment{}); !errors.Is(err, graven.ErrNotFound) {
		t.Errorf("after the refusals, the key gives %v", err)
	}
}

// TestGetGivesTheSameAnswers compares random histories, with wide transactions and encrypted values, at every position.
func TestGetGivesTheSameAnswers(t *testing.T) {
	embedded, remote := open(t)
	ctx, random := t.Context(), mathrand.New(mathrand.NewPCG(1, 2))
	must(embedded.retention.SetClass(ctx, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, retention.Change{}))
	moments := []record.Moment{{}}
	for range 12 {
		tx := &graven.Tx{}
		encrypted := random.IntN(2) // the odd keys are
		for _, k := range random.Perm(60)[:[]int{2, 50}[random.IntN(2)]] {
			key, value := fmt.Append(nil, "key/", 2*k+encrypted), graven.Bytes(fmt.Append(nil, random.IntN(3)))
			if encrypted == 1 {
				tx.Class, value = "people", value.About("anna")
			}
			if random.IntN(4) == 0 {
				tx.Delete(key, graven.DeleteOptions{AllowAbsent: true})
			} else {
				tx.Put(key, value, graven.PutOptions{Type: "text/plain"})
			}
		}
		moments = append(moments, record.Moment{At: must([]library{embedded, remote}[random.IntN(2)].Commit(ctx, tx)).Seq})
	}
	verifier, kinds := must(proof.NewVerifier(embedded.vault.VKeys()[0])), map[string]int{}
	for _, at := range moments {
		for k := range 6 {
			key := fmt.Append(nil, "key/", k)
			own, err := embedded.Get(ctx, key, at)
			served, remoteErr := remote.Get(ctx, key, at)
			if errors.Is(err, graven.ErrNotFound) && errors.Is(remoteErr, graven.ErrNotFound) {
				kinds["absent"]++
				continue
			}
			if err != nil || remoteErr != nil {
				t.Fatalf("%s at %v: %v, and through the server %v", key, at, err, remoteErr)
			}
			kinds[fmt.Sprint(own.Key != nil)]++
			must(verifier.Verify(own.Proof))
			if own.Proof, served.Proof = nil, nil; !reflect.DeepEqual(own, served) {
				t.Errorf("%s at %v: %+v, and through the server %+v", key, at, own, served)
			}
		}
	}
	if len(kinds) != 3 {
		t.Errorf("the history has only %v", kinds)
	}
}

func TestErasureIsTheSame(t *testing.T) {
	eachLibrary(t, func(t *testing.T, db library) {
		ctx, why := t.Context(), retention.Change{Reason: "a request"}
		must(db.retention.SetClass(ctx, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, why))
		tx := &graven.Tx{Class: "people", DataSubject: "anna"}
		tx.Put([]byte("anna"), graven.Bytes([]byte("1")), graven.PutOptions{}).Put([]byte("ben"), graven.Bytes([]byte("2")).About("ben"), graven.PutOptions{})
		must(db.Commit(ctx, tx))
		must(db.retention.Shred(ctx, retention.ShredRequest{DataSubject: "ben", Change: why}))
		if _, err := db.Get(ctx, []byte("ben"), record.Moment{}); !errors.Is(err, graven.ErrErased) {
			t.Errorf("the erased value gives %v", err)
		}
		if found := must(db.Get(ctx, []byte("anna"), record.Moment{})); string(found.Content) != "1" {
			t.Errorf("the other person has %q", found.Content)
		}
	})
}
