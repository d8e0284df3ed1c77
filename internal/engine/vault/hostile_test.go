package vault_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// The tests of this file came from a hostile reading: each once failed.

// copyFile puts a file of one disk in the place of another's.
func copyFile(t testing.TB, from, to fsx.Disk, name string) {
	t.Helper()
	vaulttest.SetFile(t, to, name, vaulttest.ReadAll(from, name))
}

// TestRefusedOpenTouchesNothing puts an older log back. The open refuses, and
// once the right log is there again everything is.
func TestRefusedOpenTouchesNothing(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("early", "one"))
	s.Close()
	old := mem.Clone()
	s.Reopen()
	want := map[string]string{"early": "one"}
	for i := range 20 {
		key, value := fmt.Sprint("k", i), strings.Repeat("v", 1000)+fmt.Sprint(i)
		want[key] = value
		s.Group(vaulttest.Put(key, value))
	}
	s.Close()
	right := mem.Clone()
	for _, without := range []string{"", "vaults/main/meta/keys/pub/log.vkey"} {
		disk := right.Clone()
		for _, name := range append(vaulttest.Walk(t, old, "vaults/main/log"), "vaults/main/meta/host/clean") {
			copyFile(t, old, disk, name)
		}
		if without != "" {
			if err := disk.Remove(without); err != nil {
				t.Fatal(err)
			}
		}
		before := truth(t, disk)
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 2), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("without %q: an older log opens: %v", without, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		for name, content := range truth(t, disk) {
			if before[name] != content {
				t.Errorf("without %q: the refused open changed %s", without, name)
			}
		}
		for _, name := range append(vaulttest.Walk(t, right, "vaults/main/log"), "vaults/main/meta/host/clean", "vaults/main/meta/keys/pub/log.vkey") {
			copyFile(t, right, disk, name)
		}
		if n, err := neverWrong(disk, want); err != nil || n != len(want) {
			t.Errorf("without %q: with the right log back %d of %d keys can be read: %v", without, n, len(want), err)
		}
	}
}

// TestInvalidRequestLeavesNothing refuses transactions whose value is staged
// already: no record of theirs stays, and their value can be discarded.
func TestInvalidRequestLeavesNothing(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	size := s.Vault.View().Size()
	bad := map[string]func(*vault.Tx){
		"actor":     func(tx *vault.Tx) { tx.Actor = "\xff" },
		"id":        func(tx *vault.Tx) { tx.ID = "\xff" },
		"class":     func(tx *vault.Tx) { tx.Class = "not-in-the-policy" },
		"condition": func(tx *vault.Tx) { tx.Delete([]byte("absent"), vault.DeleteOptions{}) },
	}
	for name, spoil := range bad {
		c, err := s.Vault.Stage(context.Background(), strings.NewReader(strings.Repeat(name, 40)))
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{}
		tx.Put([]byte("k"), c, vault.PutOptions{})
		spoil(tx)
		if _, err := vaulttest.CommitGroup(s.Vault, tx); err == nil {
			t.Fatalf("%s: accepted", name)
		}
		c.Discard()
		c.Discard()
	}
	if got := s.Vault.View().Size(); got != size {
		t.Errorf("refused requests left %d records", got-size)
	}
	s.Group(vaulttest.Put("b", "2"))
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestDiscardNeverTakesFromATransaction gives up staged values at the worst moments.
func TestDiscardNeverTakesFromATransaction(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	stage := func(text string) vault.Content {
		c, err := s.Vault.Stage(context.Background(), strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	value := strings.Repeat("0123456789", 25)
	one, other := stage(value), stage(value) // equal bytes, one file
	one.Discard()
	one.Discard()
	tx := &vault.Tx{}
	tx.Put([]byte("other"), other, vault.PutOptions{})
	s.Group(tx)
	other.Discard() // durable: it stays

	held := stage(value + "held")
	r, err := s.Vault.Encode(func() *vault.Tx { tx := &vault.Tx{}; tx.Put([]byte("held"), held, vault.PutOptions{}); return tx }())
	if err == nil {
		err = r.TakeContents()
	}
	if err != nil {
		t.Fatal(err)
	}
	held.Discard() // while its transaction waits
	g := s.Vault.Committer().NewGroup()
	s.Vault.Committer().Take(g, r)
	result := make(chan error, 1)
	s.Vault.Committer().Dispatch(g, result)
	s.Vault.Committer().Persisted(g, nil, <-result)
	if d := <-r.Done; d.Err != nil {
		t.Fatal(d.Err)
	}
	tx = &vault.Tx{}
	gone := stage(value + "gone")
	gone.Discard()
	tx.Put([]byte("gone"), gone, vault.PutOptions{})
	if _, err := vaulttest.CommitGroup(s.Vault, tx); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a discarded value was taken: %v", err)
	}
	s.Close()
	if n, err := neverWrong(mem, map[string]string{"other": value, "held": value + "held"}); n != 2 || err != nil {
		t.Errorf("%d of 2 values can be read: %v", n, err)
	}
}

// TestReaderBesideASeal reads beside a writer at every step of a block's way
// from open to sealed.
func TestReaderBesideASeal(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	want := map[string]string{}
	read := func(when string) {
		t.Helper()
		published := map[string]string{}
		w := s.Vault.View()
		at, err := w.At(s.Vault.Published() - 1)
		if err != nil {
			t.Fatal(err)
		}
		for key, value := range want {
			if _, err := at.Get([]byte(key)); err == nil {
				published[key] = value
			}
		}
		if n, err := neverWrong(mem, published); err != nil || n != len(published) {
			t.Errorf("%s: a reader beside the writer reads %d of %d published keys: %v", when, n, len(published), err)
		}
	}
	for i := range 30 {
		key, value := fmt.Sprint("k", i), strings.Repeat("v", 50)+fmt.Sprint(i)
		want[key] = value
		s.Group(vaulttest.Put(key, value))
		read("after a commit")
		if i%5 == 4 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
			read("after a settle")
		}
	}
	s.Close()
}

// TestReaderWhileBlocksAreSealed opens a vault for reading whose writer fills, seals and
// records a block each time that the open has read the checkpoint.
func TestReaderWhileBlocksAreSealed(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	n := 0
	write := func(many int) {
		for range many {
			n++
			s.Group(vaulttest.Put(fmt.Sprint("k", n), strings.Repeat("v", 50)+fmt.Sprint(n)))
		}
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	fill := func() {
		write(14)
		write(1) // records what was sealed
		write(1) // publishes that
	}
	fill()
	tries := 0
	disk := &vaulttest.Hooked{Disk: mem, Opened: func(name string) {
		if name == "vaults/main/checkpoint" {
			tries++
			fill()
		}
	}}
	store, v := vaulttest.OpenMain(t, disk, vaulttest.ReadingOptions())
	values := 0
	for e, err := range v.View().List(ledger.Query{}) {
		if err == nil {
			_, err = v.View().Value(e)
		}
		if err != nil {
			t.Fatal(err)
		}
		values++
	}
	if values < 14 || tries != 1 {
		t.Errorf("%d values after %d tries", values, tries)
	}
	target := fsx.NewMem()
	if _, err := backup.Run(context.Background(), store, "main", target, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	if _, err := vaulttest.Restored(backup.In(target), false); err != nil {
		t.Error(err)
	}
	s.Close()
}

// TestReaderKeepsItsOpenBlocks reads all values of a view that is older than the seals of
// its open blocks, and has more sealed ones than files stay open.
func TestReaderKeepsItsOpenBlocks(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { vaulttest.Small(g); g.BlockBytes = 300 })
	n := 0
	write := func(many int) {
		for range many {
			n++
			s.Group(vaulttest.Put(fmt.Sprintf("k%05d", n), strings.Repeat("v", 50)+fmt.Sprint(n)))
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	write(160)
	_, v := vaulttest.OpenMain(t, mem, vaulttest.ReadingOptions())
	write(20)
	for range 2 {
		for e, err := range v.View().List(ledger.Query{}) {
			if err == nil {
				_, err = v.View().Value(e)
			}
			if err != nil {
				t.Fatalf("%s: %v", e.Key, err)
			}
		}
	}
	if sealed := len(v.Ledger().Blocks.SealedNames()); sealed < 70 {
		t.Errorf("only %d sealed blocks", sealed)
	}
	s.Close()
}

// TestRefusalWaitsForWhatItSaw judges a request against a transaction that is
// then refused for want of room: its conflict must not be told.
func TestRefusalWaitsForWhatItSaw(t *testing.T) {
	full := false
	disk := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if full && (c.Op == "reserve" || c.Op == "write" || c.Op == "create") {
			return fsx.ErrNoSpace
		}
		return nil
	})
	s := vaulttest.NewScript(t, disk, nil)
	v := s.Vault
	ask := func(tx *vault.Tx) *vault.Request {
		r, err := v.Encode(tx)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	full = true
	first, second := v.Committer().NewGroup(), (*vault.Group)(nil)
	a := ask(vaulttest.Put("lock", strings.Repeat("x", 200_000)))
	v.Committer().Take(first, a)
	for i := range 60 { // more than what is reserved ahead
		v.Committer().Take(first, ask(vaulttest.Put(fmt.Sprint("fill", i), strings.Repeat("y", 200_000)+fmt.Sprint(i))))
	}
	result := make(chan error, 1)
	v.Committer().Dispatch(first, result)
	second = v.Committer().NewGroup()
	b := ask(vaulttest.Put("lock", "b"))
	conflicting := &vault.Tx{}
	conflicting.Delete([]byte("never there"), vault.DeleteOptions{})
	c := ask(conflicting)
	v.Committer().Take(second, b)
	v.Committer().Take(second, c)
	v.Committer().Persisted(first, second, <-result)
	for _, r := range []*vault.Request{a, b, c} {
		if d := <-r.Done; !errors.Is(d.Err, base.ErrFull) {
			t.Errorf("answered %v, wanted that the disk is full", d.Err)
		}
	}
	full = false
	s.Group(vaulttest.Put("lock", "free"))
	s.Close()
}

// TestStaleMarkIsNoticed puts the mark of an earlier clean end back after a
// kill: what only the WAL holds is not forgotten.
func TestStaleMarkIsNoticed(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	mark := mem.Clone()
	s.Reopen()
	synced := mem.Clone()
	r := s.Group(vaulttest.Put("b", "2"))[0]
	line, err := s.Vault.View().Record(r.Seq)
	if err != nil {
		t.Fatal(err)
	}
	mem.Kill()
	copyFile(t, mark, mem, "vaults/main/meta/host/clean")
	for _, name := range vaulttest.Walk(t, synced, "vaults/main/log") {
		copyFile(t, synced, mem, name) // the log write had not reached the disk
	}
	if err := rises(mem, []any{vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Size: r.Size, Root: r.Root}}}); err != nil {
		t.Error(err)
	}
}

// TestExchangedFolder puts a vault's folder in the place of another name: two
// vaults writing under one key would be two histories, and a reader of "copy"
// must not be told what "main" holds.
func TestExchangedFolder(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	if err := mem.Rename("vaults/main", "vaults/copy"); err != nil {
		t.Fatal(err)
	}
	for _, readOnly := range []bool{false, true} {
		o := vaulttest.ScriptOptions()
		o.ReadOnly = readOnly
		store, err := vaulttest.Open(context.Background(), s.Host, o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Vault(context.Background(), "copy"); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("read-only %v: a copy opens: %v", readOnly, err)
		}
		r, err := check.Run(context.Background(), store, "copy", check.Options{})
		if err != nil || !r.Damaged() {
			t.Errorf("check of a copy finds nothing: %v", err)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestShortenedLogIsRefused takes the last group off a cleanly closed log and
// makes the mark fit: the published checkpoint and the WAL both know better.
func TestShortenedLogIsRefused(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	s.Group(vaulttest.Put("b", "2"))
	s.Close()
	const log = "vaults/main/log/log-0000000000000000.jsonl"
	lines := bytes.SplitAfter(vaulttest.ReadAll(mem, log), []byte{'\n'})
	short := bytes.Join(lines[:4], nil)
	for _, wal := range []bool{true, false} {
		disk := mem.Clone()
		f, err := disk.Open(log, fsx.ReadWrite)
		if err == nil {
			err = errors.Join(f.Truncate(int64(len(short))), f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		vaulttest.Overwrite(t, disk, "vaults/main/meta/host/clean", 0, []byte("clean 4\n"))
		if !wal {
			for _, name := range vaulttest.Walk(t, disk, "vaults/main/wal") {
				if err := disk.Remove(name); err != nil {
					t.Fatal(err)
				}
			}
		}
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 2), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err == nil {
			if _, err := v.View().Get([]byte("b")); err != nil {
				t.Errorf("wal %v: it opens without what was acknowledged: %v", wal, err)
			}
		} else if !errors.Is(err, base.ErrDamaged) {
			t.Errorf("wal %v: %v", wal, err)
		}
		_ = store.Close()
	}
}

// TestAfterClose calls everything on a store that is closed.
func TestAfterClose(t *testing.T) {
	ctx := context.Background()
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	v, store := s.Vault, s.Store
	s.Close()
	_, err := v.Commit(ctx, vaulttest.Put("b", "2"))
	_, err2 := store.CreateVault(ctx, base.CreateOptions{Vault: "other"})
	_, err3 := check.Run(ctx, store, "main", check.Options{})
	_, err4 := store.Vault(ctx, "main")
	for i, err := range []error{err, err2, err3, err4, v.Publish()} {
		if !errors.Is(err, base.ErrClosed) {
			t.Errorf("call %d: %v, wanted closed", i, err)
		}
	}
}

// putBack puts the named files of an earlier moment in the place of today's.
func putBack(t testing.TB, from, to fsx.Disk, names ...string) {
	t.Helper()
	for _, name := range names {
		copyFile(t, from, to, name)
	}
}

const (
	checkpointFile = "vaults/main/checkpoint"
	markFile       = "vaults/main/meta/host/clean"
)

// TestOldCheckpointIsNoticed puts an older checkpoint back, alone and with the
// mark of its time: nobody is told old values, and nothing is signed on them.
func TestOldCheckpointIsNoticed(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("c", "old"))
	s.Close()
	old := mem.Clone()
	s.Reopen()
	s.Group(vaulttest.Put("c", "new"))
	s.Group(vaulttest.Put("only", "new"))
	s.Close()
	for _, names := range [][]string{{checkpointFile, markFile}, {checkpointFile}} {
		for _, readOnly := range []bool{true, false} {
			disk := mem.Clone()
			putBack(t, old, disk, names...)
			o := vaulttest.ScriptOptions()
			o.ReadOnly = readOnly
			store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 2), o)
			if err != nil {
				t.Fatal(err)
			}
			v, err := store.Vault(context.Background(), "main")
			if err == nil {
				e, err := v.View().Get([]byte("c"))
				t.Errorf("%v put back, read-only %v: it opens; c is %v, %v", names, readOnly, e.Value, err)
			} else if !errors.Is(err, base.ErrDamaged) {
				t.Errorf("%v put back, read-only %v: %v", names, readOnly, err)
			}
			_ = store.Close()
			if !vaulttest.CheckAll(t, disk, readOnly).Damaged() {
				t.Errorf("%v put back, read-only %v: check finds nothing", names, readOnly)
			}
		}
	}
}

// TestDamagedLogDoesNotMendTiles flips bits in a log that has tiles, commit
// lines among them: the line is named, and the tile, which knows better, stays.
func TestDamagedLogDoesNotMendTiles(t *testing.T) {
	tally.FromCI(t)
	mem, _ := vaulttest.Settled(t, 150)
	const tile = "vaults/main/tile/0/000"
	witness := vaulttest.ReadAll(mem, tile)
	if witness == nil {
		t.Fatal("there is no tile")
	}
	commits, others := 0, 0
	for _, file := range vaulttest.Walk(t, mem, "vaults/main/log") {
		offset := 0
		for i, line := range bytes.SplitAfter(vaulttest.ReadAll(mem, file), []byte{'\n'}) {
			at := offset + bytes.Index(line, []byte(`"kind":`)) + len(`"kind":"commit"`) + (i*37)%max(1, len(line)-60)
			offset += len(line)
			if len(line) < 100 || i%7 != 0 && i%5 != 0 {
				continue
			}
			if bytes.Contains(line, []byte(`"kind":"commit"`)) {
				commits++
			} else {
				others++
			}
			disk := mem.Clone()
			was := vaulttest.ReadAll(disk, file)[at]
			vaulttest.Overwrite(t, disk, file, int64(at), []byte{was ^ 1})
			r := vaulttest.CheckAll(t, disk, false)
			name := strings.TrimPrefix(file, "vaults/main/")
			if !slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return f.File == name && !f.Mended }) {
				t.Errorf("%s, byte %d: no finding in the file: %v", name, at, r.Findings)
			}
			if !bytes.Equal(vaulttest.ReadAll(disk, tile), witness) {
				t.Errorf("%s, byte %d: the tile was changed", name, at)
			}
			if len(r.Findings) > 8 {
				t.Errorf("%s, byte %d: %d findings for one bit: %v", name, at, len(r.Findings), r.Findings)
			}
		}
	}
	if commits < 20 || others < 20 {
		t.Errorf("only %d commit lines and %d others were damaged", commits, others)
	}
}

// TestShortLogKeepsTiles cuts the log of a cleanly closed vault: the tile that
// holds the lost leaf hashes is evidence.
func TestShortLogKeepsTiles(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 150)
	const tile = "vaults/main/tile/0/000"
	if vaulttest.ReadAll(mem, tile) == nil {
		t.Fatal("there is no tile")
	}
	logs := vaulttest.Walk(t, mem, "vaults/main/log")
	for _, name := range logs {
		if strings.HasSuffix(name, ".jsonl") && !strings.HasSuffix(name, "log-0000000000000000.jsonl") {
			if err := mem.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	if r := vaulttest.CheckAll(t, mem, false); !r.Damaged() {
		t.Error("check finds nothing")
	}
	if vaulttest.ReadAll(mem, tile) == nil {
		t.Error("check removed the tile")
	}
}

// TestFalseSizeIsDamage lets a ledger say a wrong size of a value.
func TestFalseSizeIsDamage(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	tx := vaulttest.Put("k", "value")
	tx.Ops()[0].Size = 6
	s.Group(tx)
	w := s.Vault.View()
	e, err := w.Get([]byte("k"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Value(e); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("5 bytes are read for a value of 6: %v", err)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); !r.Damaged() {
		t.Error("check finds nothing")
	}
}

// emptyWAL leaves the files of the write-ahead log without a group.
func emptyWAL(t testing.TB, disk fsx.Disk) {
	t.Helper()
	for _, name := range vaulttest.Walk(t, disk, "vaults/main/wal") {
		vaulttest.Overwrite(t, disk, name, 0, make([]byte, len(vaulttest.ReadAll(disk, name))))
	}
}

// refused opens a vault for writing, wants that it is refused as damaged and
// that check says so too, and that neither changed a file but the marks of hosts.
func refused(t *testing.T, disk *fsx.Mem, what string) {
	t.Helper()
	was := filesOf(t, disk)
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 2), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("%s: opening gives %v", what, err)
	}
	_ = store.Close()
	if !vaulttest.CheckAll(t, disk, false).Damaged() {
		t.Errorf("%s: check finds nothing", what)
	}
	if now := filesOf(t, disk); !maps.Equal(now, was) {
		for name := range now {
			if now[name] != was[name] {
				t.Errorf("%s: %s was changed", what, name)
			}
		}
		t.Errorf("%s: %d files, before %d", what, len(now), len(was))
	}
}

// filesOf are the files of log, blocks, tiles, and the checkpoint.
func filesOf(t testing.TB, disk fsx.Disk) map[string]string {
	t.Helper()
	all := map[string]string{checkpointFile: string(vaulttest.ReadAll(disk, checkpointFile))}
	for _, folder := range []string{"log", "blocks", "tile"} {
		if there, err := fsx.NewDir(disk, nil).Exists("vaults/main/" + folder); err != nil || !there {
			continue
		}
		for _, name := range vaulttest.Walk(t, disk, "vaults/main/"+folder) {
			all[name] = string(vaulttest.ReadAll(disk, name))
		}
	}
	return all
}

// TestTilesTellOfALongerLog cuts a log, adapts the mark, and takes the
// checkpoint away: only a tile still knows of the records.
func TestTilesTellOfALongerLog(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	for range 140 {
		s.Group(vaulttest.Put("a", "the same bytes")) // no block knows how often
	}
	s.Close()
	const file = "vaults/main/log/log-0000000000000000.jsonl"
	lines := bytes.SplitAfter(vaulttest.ReadAll(mem, file), []byte{'\n'})[:100]
	if !bytes.Contains(lines[99], []byte(`"kind":"commit"`)) {
		t.Fatalf("the cut is not behind a commit: %s", lines[99])
	}
	vaulttest.SetFile(t, mem, file, bytes.Join(lines, nil))
	vaulttest.SetFile(t, mem, markFile, []byte("clean 100\n"))
	if err := mem.Remove(checkpointFile); err != nil {
		t.Fatal(err)
	}
	for _, name := range vaulttest.Walk(t, mem, "vaults/main/wal") {
		if err := mem.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	refused(t, mem, "a cut log")
}

// TestArtifactsKeepTheirOrder exchanges two artifacts of an open block: each has
// its hash, and stands where the log does not put it.
func TestArtifactsKeepTheirOrder(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "first"))
	s.Group(vaulttest.Put("b", "other"))
	s.Close()
	const file = "vaults/main/blocks/open/main-00000000.blk"
	frames := bytes.SplitAfter(vaulttest.ReadAll(mem, file), []byte{'\n'}) // header, then two lines a frame
	if len(frames) != 6 {
		t.Fatalf("%q", frames)
	}
	vaulttest.SetFile(t, mem, file, bytes.Join([][]byte{frames[0], frames[3], frames[4], frames[1], frames[2]}, nil))
	if r := vaulttest.CheckAll(t, mem, true); !r.Damaged() {
		t.Error("check finds nothing")
	}
}

// TestFramesTellOfALostGroup takes away what WAL and log hold of the newest
// groups: their artifacts still stand in a block.
func TestFramesTellOfALostGroup(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	s.Reopen()
	before := mem.Clone()
	s.Group(vaulttest.Put("b", "2"))
	s.Group(vaulttest.Put("c", "3"))
	mem.Kill()
	emptyWAL(t, mem)
	for _, name := range vaulttest.Walk(t, before, "vaults/main/log") {
		copyFile(t, before, mem, name)
	}
	refused(t, mem, "lost groups")
}

// TestLinesOfALostGroup takes away what the WAL holds of the newest group, and the end of
// its lines: what is left of them tells of it, and must stay.
func TestLinesOfALostGroup(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "1"))
	before := mem.Clone()
	s.Group(vaulttest.Put("b", "2"))
	mem.Kill()
	for _, name := range vaulttest.Walk(t, before, "vaults/main/wal") {
		copyFile(t, before, mem, name)
	}
	const file = "vaults/main/log/log-0000000000000000.jsonl"
	lines := bytes.TrimRight(vaulttest.ReadAll(mem, file), "\x00")
	vaulttest.SetFile(t, mem, file, lines[:len(lines)-20])
	refused(t, mem, "the lines of a lost group")
}

// TestStaleMarkForReaders puts log and mark of an earlier clean end back after a
// kill: the write-ahead log knows better, and a reader must not miss it.
func TestStaleMarkForReaders(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	old := mem.Clone()
	s.Reopen()
	s.Group(vaulttest.Put("a", "2"))
	mem.Kill()
	for _, name := range append(vaulttest.Walk(t, old, "vaults/main/log"), markFile) {
		copyFile(t, old, mem, name)
	}
	for _, disk := range []fsx.Disk{fsx.ReadOnly(mem), mem} {
		o := vaulttest.ScriptOptions()
		o.ReadOnly = true
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 2), o)
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err == nil {
			e, err := v.View().Get([]byte("a"))
			if err != nil || e.N != 2 {
				t.Errorf("version %d is served, %v", e.N, err)
			}
		} else if !errors.Is(err, base.ErrDamaged) {
			t.Error(err)
		}
		_ = store.Close()
	}
}

// withoutRoom is a disk that is full for checkpoints.
type withoutRoom struct{ fsx.Disk }

func (d withoutRoom) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if strings.Contains(name, "checkpoint") && mode != fsx.Read {
		return nil, fsx.ErrNoSpace
	}
	return d.Disk.Open(name, mode)
}

// TestWALStaysUntilPublished: an open behind a kill that ends before it could publish what
// it found leaves the write-ahead log as it was. So a log that is put back older then is
// no shorter history.
func TestWALStaysUntilPublished(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "same"))
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	old := mem.Clone()
	last := s.Group(vaulttest.Put("b", "same"))[0]
	mem.Kill()
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(withoutRoom{mem}, 3), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrFull) {
		t.Fatalf("it opens without room for its checkpoint: %v", err)
	}
	mem.Kill()
	for _, name := range vaulttest.Walk(t, old, "vaults/main/log") {
		copyFile(t, old, mem, name)
	}
	s.Reopen()
	if head := s.Vault.View().Head(); head.Size != last.Size || head.Root != last.Root {
		t.Errorf("it opens at size %d; %d was signed", head.Size, last.Size)
	}
}

// TestManyShards: a genesis may ask for thousands of files a segment, all of them open. Such a
// vault can be read, and makes none.
func TestManyShards(t *testing.T) {
	ctx := context.Background()
	mem := fsx.NewMem()
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(mem, 1), base.CreateOptions{Genesis: func(g *record.Genesis) { vaulttest.Small(g); g.Shards = 12 }}, vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := vaulttest.CommitGroup(v, vaulttest.Put("a", "1")); !errors.Is(err, base.ErrReadOnly) || !strings.Contains(err.Error(), "4096 shards") {
		t.Errorf("a write: %v", err)
	}
	if _, err := v.View().Record(0); err != nil {
		t.Error(err)
	}
	if r, err := check.Run(ctx, store, "main", check.Options{}); !errors.Is(err, base.ErrUnsupported) || r.Damaged() {
		t.Errorf("a check gives %+v, %v", r, err)
	}
	if err := store.Close(); err != nil {
		t.Error(err)
	}
	if made := vaulttest.FilesBelow(t, mem, "vaults/main/index"); len(made) > 0 {
		t.Errorf("%d files of the index were made", len(made))
	}
}
