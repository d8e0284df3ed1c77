package ledger_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestReadThroughDamage damages files of the index under an open vault, a byte at a
// time: every answer is what it was, and the file is what it was when one was needed
// from the damaged page.
func TestReadThroughDamage(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	_, v := vaulttest.OpenMain(t, mem.Clone(), base.Options{ReadOnly: true})
	want := vaulttest.SaysOf(t, v)
	step := 91
	if testing.Short() {
		step = 401
	}
	mended, flips := 0, 0
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/index") {
		content := vaulttest.ReadAll(mem, file)
		for off := flips % step; off < len(content); off += step {
			flips++
			disk := mem.Clone()
			store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
			vaulttest.Overwrite(t, disk, file, int64(off), []byte{content[off] ^ 1<<(off%8)})
			if got := vaulttest.SaysOf(t, v); !slices.Equal(got, want) {
				t.Errorf("%s, byte %d: it says\n%v\nwanted\n%v", file, off, got, want)
			}
			if bytes.Equal(vaulttest.ReadAll(disk, file), content) {
				mended++
			}
			if len(v.Ledger().Condemned.Files) > 0 {
				t.Errorf("%s, byte %d: condemned are %v", file, off, v.Ledger().Condemned.Files)
			}
			if left := vaulttest.FilesBelow(t, disk, "vaults/main/tmp"); len(left) > 0 {
				t.Errorf("%s: left behind: %v", file, left)
			}
			if err := store.Close(); err != nil {
				t.Errorf("%s, byte %d: %v", file, off, err)
			}
		}
	}
	t.Logf("%d flips, of which %d were met and mended", flips, mended)
	if mended < 5 {
		t.Errorf("only %d of %d flips were mended", mended, flips)
	}
}

// forge puts a segment with right checksums into the index of a vault that has none: it
// says that a run ends where the log does, and leaves out versions as it is told.
func forge(t *testing.T, s *vaulttest.Script, leaveOut func(key string, v index.Version) bool) {
	t.Helper()
	v := s.Vault
	x, _, err := index.Open(v.Ledger().Dir.Sub("index"), v.Ledger().Genesis.Vault, index.Options{})
	if err != nil {
		t.Fatal(err)
	}
	r := &ledger.EndedRun{To: v.Ledger().Tip.Next, Txs: v.Ledger().Recent.Transactions(), End: v.Ledger().Blocks.Mark()}
	for e, err := range v.View().List(ledger.Query{Deleted: true}) {
		if err != nil {
			t.Fatal(err)
		}
		var list []index.Version
		for ver, err := range v.Ledger().Index.History(v.View().Stored(e.Key), v.Ledger().Tip.Next) {
			if err != nil {
				t.Fatal(err)
			}
			if !leaveOut(string(e.Key), ver) {
				list = append(list, ver)
			}
		}
		for _, ver := range slices.Backward(list) {
			if err := x.Add(v.View().Stored(e.Key), ver); err != nil {
				t.Fatal(err)
			}
			*r.Versions()++
		}
	}
	rows, err := v.Ledger().RowsOf(r)
	if err == nil {
		_, err = x.Seal(rows)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
}

// TestForgedSegment puts a segment with right checksums and wrong versions under a vault:
// nothing is signed on what it says, and a check names it and makes the index again.
func TestForgedSegment(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("price", "1"), vaulttest.Put("hidden", "1"), vaulttest.Put("kept", "1"))
	s.Group(vaulttest.Put("price", "2"), vaulttest.Put("gone", "1"))
	s.Group(vaulttest.Del("gone"))
	forge(t, s, func(key string, v index.Version) bool {
		return key == "hidden" || (key == "price" || key == "gone") && v.N == 2
	})
	absent := func(key string) *vault.Tx {
		tx := &vault.Tx{Actor: "script"}
		tx.Put([]byte(key), vault.Bytes([]byte("new")), vault.PutOptions{If: &record.Cond{Kind: record.Absent}})
		return tx
	}
	for name, tx := range map[string]*vault.Tx{"hidden": absent("hidden"), "price": vaulttest.Put("price", "3"), "gone": vaulttest.Put("gone", "2"), "delete": vaulttest.Del("hidden")} {
		disk := mem.Clone()
		store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
		if _, err := vaulttest.CommitGroup(v, vaulttest.Put("kept", "2"), vaulttest.Put("fresh", "1")); err != nil {
			t.Errorf("%s: what the segment has right: %v", name, err)
		}
		if _, err := vaulttest.CommitGroup(v, tx); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "index/keys/0-00000000.seg") {
			t.Errorf("%s: a write on forged versions: %v", name, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		store, v = vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions()) // makes it again
		if e, err := v.View().Get([]byte("price")); err != nil || e.N != 2 {
			t.Errorf("%s: price after the next open: %v, %v", name, e, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
			t.Errorf("%s: %v", name, r.Findings)
		}
	}
	if r := vaulttest.CheckAll(t, mem.Clone(), true); len(r.Findings) != 1 || r.Findings[0].File != "index/keys/0-00000000.seg" {
		t.Errorf("a check that changes nothing: %v", r.Findings)
	}
	if r := vaulttest.CheckAll(t, mem, false); r.Damaged() || len(r.Findings) == 0 || r.Findings[0].File != "index/keys/0-00000000.seg" {
		t.Errorf("a check: %v", r.Findings)
	}
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("another check: %v", r.Findings)
	}
}

// TestForgedKinds puts a segment with right checksums under a vault that says that record 2,
// a transaction, is of a kind that an open asks for: it looks, and goes by the log instead.
func TestForgedKinds(t *testing.T) {
	for _, kind := range []string{record.KindPolicy, record.KindBlock} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, nil)
		s.Group(vaulttest.Put("a", "1"))
		s.Group(vaulttest.Put("b", "1"))
		s.Vault.Ledger().Recent.Other(2, kind, record.Version)
		forge(t, s, func(string, index.Version) bool { return false })
		store, v := vaulttest.OpenMain(t, mem, vaulttest.ScriptOptions())
		if said, want := fmt.Sprint(v.Ledger().Notes.Found), "record 2 is a tx, the index says "+kind; !strings.Contains(said, want) {
			t.Errorf("the open says %s, wanted %q", said, want)
		}
		s = &vaulttest.Script{T: t, Store: store, Vault: v}
		s.Group(vaulttest.Put("a", "2"))
		s.Close()
		if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
			t.Errorf("%s: %v", kind, r.Findings)
		}
	}
}
