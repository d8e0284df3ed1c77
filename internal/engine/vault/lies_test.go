package vault_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// past puts a transaction into the log that no committer would write, in a group of its
// own, and signs it: what a ledger does that lies, or whose program has a fault.
func past(s *vaulttest.Script, tx *record.Tx) {
	s.T.Helper()
	v := s.Vault
	g := v.Committer().NewGroup()
	if err := errors.Join(v.Committer().Add(g, tx), v.Committer().Seal(g), v.Committer().Persist(g)); err != nil {
		s.T.Fatal(err)
	}
}

// TestHistoryThatBreaksARule: hashes and signatures are right, and a record says what
// the ones before it exclude. A check names the rule, and so does an open that reads the
// record, unless the rule needs more than an open reads.
func TestHistoryThatBreaksARule(t *testing.T) {
	tally.FromCI(t)
	text := func(s string) record.Op {
		return record.Op{Kind: record.OpPut, Space: record.SpaceUser, Value: record.IDOf([]byte(s)), Size: uint64(len(s))}
	}
	for _, c := range []struct {
		name    string
		lie     func(tx *record.Tx)
		want    string
		checked bool // an open for writing says it too
	}{
		{"state root", func(*record.Tx) {}, "state root", true},
		{"prev", func(tx *record.Tx) { tx.Ops[0].Prev-- }, "prev, skip, n are", true},
		{"n", func(tx *record.Tx) { tx.Ops[0].N += 4 }, "prev, skip, n are", true},
		{"skip", func(tx *record.Tx) { tx.Ops[0].Skip-- }, "prev, skip, n are", true},
		{"value that was never stored", func(tx *record.Tx) { tx.Ops[0].Value = record.ID{1} }, "op 0: file is missing", true},
		{"size of a value", func(tx *record.Tx) { tx.Ops[0].Size++ }, "has 1 bytes, the op says 2", false},
		{"value too large for one artifact", func(tx *record.Tx) { tx.Ops[0].Size = 65 }, "expected chunks for a size above the value limit", true},
		{"request", func(tx *record.Tx) { tx.Req = record.ID{1} }, "digest mismatch: req", false},
		{"op lines in the record that belong beside it", func(tx *record.Tx) {
			for i := range 5 {
				op := text("1")
				op.Key, op.N = []byte(fmt.Sprint("more ", i)), 1
				tx.Ops = append(tx.Ops, op)
			}
		}, "bytes of op lines and wide is false", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := fsx.NewMem()
			s := vaulttest.NewScript(t, mem, vaulttest.Small)
			for i := range 5 { // the sixth version skips to the third
				s.Group(vaulttest.Put("k", fmt.Sprint(i)))
			}
			op := text("1")
			op.Key = []byte("k")
			l, err := s.Vault.Ledger().LinkOf(op.StoredKey(), s.Vault.Ledger().Tip.Next, nil)
			if err != nil {
				t.Fatal(err)
			}
			op.Prev, op.Skip, op.N = l.Prev, l.Skip, l.N
			tx := &record.Tx{Ops: []record.Op{op}}
			c.lie(tx)
			if tx.Req == (record.ID{}) {
				req := record.NewReq("", "", "", len(tx.Ops))
				for i := range tx.Ops {
					line, err := tx.Ops[i].AppendRequest(nil)
					if err != nil {
						t.Fatal(err)
					}
					req.Op(line)
				}
				tx.Req = req.Sum()
			}
			past(s, tx)
			for i := range 60 { // enough for pages on the way of the next open
				s.Group(vaulttest.Put(fmt.Sprint("later ", i), "1"))
			}
			_ = s.Store.Close() // which may have seen it
			if found := fmt.Sprint(vaulttest.CheckAll(t, mem.Clone(), true).Findings); !strings.Contains(found, c.want) {
				t.Errorf("check finds %v, wanted %q", found, c.want)
			}
			withoutDerived(t, mem)
			store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 9), vaulttest.ScriptOptions())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := store.Vault(context.Background(), "main"); (errors.Is(err, base.ErrDamaged) && strings.Contains(err.Error(), c.want)) != c.checked {
				t.Errorf("an open for writing gives %v, wanted %q: %v", err, c.want, c.checked)
			}
			_ = store.Close()
		})
	}
}

// TestRecordThatIsNone: a line with the frame of a transaction and nothing else of one.
func TestRecordThatIsNone(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("k", "1"))
	seq := write(s, func(seq uint64, at string) string {
		return fmt.Sprintf(`{"v":1,"kind":"tx","seq":%d,"time":"%s","actor":1}`, seq, at)
	})
	s.Group(vaulttest.Put("k", "2"))
	_ = s.Store.Close()
	want := fmt.Sprintf("record %d", seq)
	if found := fmt.Sprint(vaulttest.CheckAll(t, mem.Clone(), true).Findings); !strings.Contains(found, want) {
		t.Errorf("check finds %v, wanted %q", found, want)
	}
	withoutDerived(t, mem)
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 9), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), want) {
		t.Errorf("an open for writing gives %v, wanted %q", err, want)
	}
	_ = store.Close()
}

// withoutDerived takes index and state away, so that the next open reads the log.
func withoutDerived(t *testing.T, d fsx.Disk) {
	t.Helper()
	for _, f := range append(vaulttest.FilesBelow(t, d, vaulttest.MainVault+"/index"), vaulttest.FilesBelow(t, d, vaulttest.MainVault+"/state")...) {
		if err := d.Remove(f); err != nil {
			t.Fatal(err)
		}
	}
}
