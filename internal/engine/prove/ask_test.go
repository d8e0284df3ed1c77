package prove_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestProveBySubject: the proof that is made for a subject is about that subject, whatever it
// is about.
func TestProveBySubject(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	signed := vaulttest.Put("signed", "1")
	tx := &vault.Tx{Actor: "script"}
	tx.In(record.SpaceSystem)
	tx.Put([]byte("own"), vault.Bytes([]byte("2")), vault.PutOptions{})
	tx.Put([]byte{0xff}, vault.Bytes([]byte("3")), vault.PutOptions{})
	s.Group(signed, tx, vaulttest.Put("b/1", "4"), vaulttest.Put("record:1", "5"))
	s.Group(vaulttest.Put("b/1", "6"), vaulttest.Put("b/2", "7"), vaulttest.Put("\xff", "8"))
	w := s.Vault.View()
	at := record.Moment{At: w.Size() - 2}
	verifier, err := proof.NewVerifier(s.Vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, subject := range []string{
		"b/1", "absent", "record", "list", "b64:/w==", "b64:cmVjb3JkOjE=", "space:00:own", "space:00:b64:/w==", "space:00:absent", "record:0", "record:3", "size:1", fmt.Sprint("size:", w.Size()),
		`op:{"seq":3,"op":1}`, "list:{}", `list:{"prefix":"b/","limit":1}`, `list:{"space":"00","reverse":true}`, `count:{"prefix":"b/"}`, fmt.Sprintf(`list:{"prefix":"b/","at":%d}`, at.At),
		`history:{"key":"b/1"}`, `history:{"space":"00","key":"own"}`, "past:" + record.FormatSubjectAt(record.SpaceUser, []byte("b/1"), at),
	} {
		file, err := prove.Subject(w, subject)
		if err != nil {
			t.Errorf("%s: %v", subject, err)
			continue
		}
		r, err := verifier.Verify(file)
		if err != nil || r.Subject() != subject {
			t.Errorf("%s: the proof is about %q, %v", subject, r.Subject(), err)
		}
	}
	for _, subject := range []string{
		"", "record:", "record:01", "record:x", "record:99", "size:0", "op:{}", `op:{"seq":3,"op":1}x`, `op:{"seq":3,"op":9}`, "list:", `list:{"limit":0}`, "count:{\"limit\":1}",
		"history:a", `past:{"key":"a"`, "space:0:a", "space:zz:a", "b64:!", "b64:/x==", "signed:0", strings.Repeat("k", 2000),
	} {
		if file, err := prove.Subject(w, subject); err == nil {
			t.Errorf("%q gives a proof:\n%s", subject, file)
		} else if !errors.Is(err, base.ErrInvalid) && !errors.Is(err, base.ErrNotFound) && !errors.Is(err, base.ErrLimit) {
			t.Errorf("%q: %v", subject, err)
		}
	}
}

// TestSpaces: what is in one space is not seen from another.
func TestSpaces(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	tx := &vault.Tx{}
	tx.Put([]byte("a"), vault.Bytes([]byte("user's")), vault.PutOptions{})
	tx.In(record.SpaceSystem)
	tx.Put([]byte("a"), vault.Bytes([]byte("own")), vault.PutOptions{})
	tx.Put([]byte("z"), vault.Bytes(nil), vault.PutOptions{})
	s.Group(tx)
	for _, reopened := range []bool{false, true} {
		if reopened {
			s.Close()
			s.Reopen()
		}
		for _, c := range []struct {
			view *ledger.View
			want string
		}{{s.Vault.View(), "[a=user's]"}, {s.Vault.View().In(record.SpaceSystem), "[a=own z=]"}, {s.Vault.View().In('s'), "[]"}} {
			got := []string{}
			for e, err := range c.view.List(ledger.Query{}) {
				if err != nil {
					t.Fatal(err)
				}
				value, err := c.view.Value(e)
				if err != nil {
					t.Fatal(err)
				}
				b, err := value.Bytes()
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, fmt.Sprintf("%s=%s", e.Key, b))
			}
			if fmt.Sprint(got) != c.want {
				t.Errorf("%v, wanted %s", got, c.want)
			}
		}
	}
}

// TestDiffAndFind holds both against what was written.
func TestDiffAndFind(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	s.Group(vaulttest.Put("a", "1"), vaulttest.Put("b", "1"), vaulttest.Put("c", "1"), vaulttest.Put("d", "1"))
	old := s.Vault.View()
	appended := &vault.Tx{}
	appended.Append(vault.Bytes([]byte("1")), "")
	s.Group(vaulttest.Put("a", "1"), vaulttest.Put("b", "2"), vaulttest.Del("c"), vaulttest.Put("e", "1"), appended)
	w := s.Vault.View()
	var changes []string
	for c, err := range ledger.Diff(old.List(ledger.Query{}), w.List(ledger.Query{})) {
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case c.Before == nil:
			changes = append(changes, "+"+string(c.After.Key))
		case c.After == nil:
			changes = append(changes, "-"+string(c.Before.Key))
		default:
			changes = append(changes, "~"+string(c.After.Key))
		}
	}
	if fmt.Sprint(changes) != "[~b -c +e]" {
		t.Errorf("%v", changes)
	}
	var got []string
	for h, err := range ledger.Find(t.Context(), w, record.IDOf([]byte("1"))) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s%s@%d", h.Op.Kind, h.Op.Key, h.Seq))
	}
	if want := "[puta@2 putb@3 putc@4 putd@5 puta@7 pute@10 append@11]"; fmt.Sprint(got) != want {
		t.Errorf("%v, wanted %s", got, want)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, err := range ledger.Find(ended, w, record.IDOf(nil)) {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("a search that was given up: %v", err)
		}
	}
}

// TestEdge: from the edge at any size and the records behind it the root follows.
func TestEdge(t *testing.T) {
	_, s := vaulttest.Play(t, func(i int) int { return 1 + i%5 }, 7)
	w := s.Vault.View()
	for from := uint64(0); from <= w.Size(); from += 13 {
		edge, err := w.Edge(from)
		if err != nil {
			t.Fatal(err)
		}
		tree, err := merkle.ReadTree(from, given(edge))
		if err != nil {
			t.Fatal(err)
		}
		for seq := from; seq < w.Size(); seq++ {
			line, err := w.Record(seq)
			if err != nil {
				t.Fatal(err)
			}
			tree.Append(merkle.LeafHash(line))
		}
		if tree.Root() != w.Head().Root {
			t.Errorf("from %d: root %v, wanted %v", from, tree.Root(), w.Head().Root)
		}
	}
	if _, err := w.Edge(w.Size() + 1); !errors.Is(err, base.ErrFuture) {
		t.Errorf("the edge of a log that is longer: %v", err)
	}
}

type given []merkle.Hash

func (g given) ReadHashes([]merkle.NodeID) ([]merkle.Hash, error) { return g, nil }

// TestAwait: who waits for a log to grow wakes when it does, and when nothing can come.
func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, v := vaulttest.LiveVault(t, fsx.NewMem(), base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
		size := v.View().Size()
		grown := make(chan error, 2)
		for range 2 {
			go func() {
				w, err := v.Await(t.Context(), size)
				if err == nil && w.Size() <= size {
					err = fmt.Errorf("size %d, wanted more than %d", w.Size(), size)
				}
				grown <- err
			}()
		}
		synctest.Wait()
		if _, err := v.Commit(t.Context(), vaulttest.Put("a", "1")); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(<-grown, <-grown); err != nil {
			t.Error(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		go cancel()
		if _, err := v.Await(ctx, 1<<40); !errors.Is(err, context.Canceled) {
			t.Errorf("given up: %v", err)
		}
		go func() {
			_, err := v.Await(context.Background(), 1<<40)
			grown <- err
		}()
		synctest.Wait()
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if err := <-grown; !errors.Is(err, base.ErrClosed) {
			t.Errorf("the vault closed: %v", err)
		}
	})
}
