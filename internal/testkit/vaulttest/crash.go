package vaulttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// What the world knows at the moment of a crash. Each is marked in the trace
// of disk operations when it becomes known.
type (
	Created      struct{} // Create returned
	Acknowledged struct { // a receipt was returned
		Seq  uint64
		Leaf merkle.Hash // of the record
		Head proof.Checkpoint
	}
	Visible   struct{ Head proof.Checkpoint } // the vault's own readers got the checkpoint
	published struct{ head proof.Checkpoint } // anybody could read the checkpoint file
)

// Watched is a disk that marks what is published, and what has been signed when a group
// is about to be synced.
type Watched struct {
	fsx.Disk
	Mem   *fsx.Mem
	vault *vault.Vault // nil: none is open yet
}

func (w *Watched) Rename(old, new string) error {
	var note []byte
	if path.Base(new) == "checkpoint" {
		note = ReadAll(w.Disk, old)
	}
	if err := w.Disk.Rename(old, new); err != nil {
		return err
	}
	if text, _, ok := bytes.Cut(note, []byte("\n\n")); ok && !strings.Contains(new, ".new-") {
		if head, err := proof.ParseCheckpointText(append(text, '\n')); err == nil {
			w.Mem.Mark(published{head})
		}
	}
	return nil
}

func (w *Watched) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := w.Disk.Open(name, mode)
	if err == nil && w.vault != nil && strings.Contains(name, "/wal/") {
		f = &watchedFile{f, w}
	}
	return f, err
}

type watchedFile struct {
	fsx.File
	w *Watched
}

func (f *watchedFile) Sync() error {
	f.w.Mem.Mark(Visible{f.w.vault.View().Head()})
	return f.File.Sync()
}

func ReadAll(d fsx.Disk, name string) []byte {
	f, err := d.Open(name, fsx.Read)
	if err != nil {
		return nil
	}
	defer f.Close()
	size, _ := f.Size()
	b := make([]byte, size)
	_, _ = f.ReadAt(b, 0)
	return b
}

// Story is what happens before the crash: creation, lone and grouped commits,
// a wide transaction, chunked values, deletes, a new policy and a signed
// transaction, settling at several points, log
// rotation, sealed blocks, WAL files used again, a clean end and a second life.
func Story(t testing.TB, mem *fsx.Mem) {
	mem.Record()
	disk := &Watched{Disk: mem, Mem: mem}
	s := NewScript(t, disk, func(g *record.Genesis) {
		Small(g)
		g.RunRecords = 2 // enough runs for a segment of level 1
	})
	mem.Mark(Created{})
	disk.vault = s.Vault
	acknowledge := func(r *vault.Receipt) {
		line, err := s.Vault.View().Record(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		head := proof.Checkpoint{Origin: s.Vault.Origin(), Size: r.Size, Root: r.Root}
		mem.Mark(Acknowledged{r.Seq, merkle.LeafHash(line), head})
	}
	commit := func(txs ...*vault.Tx) {
		for _, r := range s.Group(txs...) {
			acknowledge(r)
		}
	}
	settle := func() {
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	value := strings.Repeat("v", 50)
	commit(Put("a", "first"))
	commit(Put("a", "second", "b", "first"), Put("c", value))
	commit(Wide("w", 6))
	settle()
	commit(s.Stage("big", strings.Repeat("0123456789", 25)))
	commit(Del("b"))
	signer, key := ActorKey(t, "signer", proof.TypeEd25519)
	r, err := s.SetPolicy(func(p *record.Policy) {
		p.Actors = []record.PolicyActor{{Actor: "signer", Keys: []string{key}}}
	})
	if err != nil {
		t.Fatal(err)
	}
	acknowledge(r)
	commit(Signed(Put("s", "signed"), "signer", signer))
	for i := range 6 {
		commit(Put("fill"+fmt.Sprint(i), value+fmt.Sprint(i)))
	}
	settle()
	commit(Put("after", "the seal"))
	settle()
	for i := range 12 {
		commit(Put("more"+fmt.Sprint(i), value+"more"+fmt.Sprint(i)))
		if i%8 == 7 {
			settle()
		}
	}
	s.Close()
	s.Reopen()
	disk.vault = s.Vault
	commit(Put("a", "third"))
	commit(s.Stage("big2", strings.Repeat("abcdefghij", 21)), Put("z", "last"))
	s.Close()
}

// Examine opens what a crash left and holds it against what the world knew.
func Examine(state *fsx.CrashState, deep bool) error {
	return examine(state, deep, state.Disk, func() error { return nil })
}

// ExamineCost is Examine, and also fails if recovery reads and hashes too much of some folders; see [ReadMeter].
func ExamineCost(state *fsx.CrashState, deep bool, folders ...string) error {
	meter := NewReadMeter(state.Disk)
	return examine(state, deep, meter, func() error { return meter.Excess(folders...) })
}

// examine reaches the state through disk, and calls recovered when the vault is open.
func examine(state *fsx.CrashState, deep bool, disk fsx.Disk, recovered func() error) error {
	ctx := context.Background()
	var knows []any
	born := false
	for _, e := range state.Events {
		if _, ok := e.(Created); ok {
			born = true
			continue
		}
		knows = append(knows, e)
	}
	if err := wholeLogFiles(state.Disk); err != nil {
		return err
	}
	host := ScriptHost(disk, 2)
	o := ScriptOptions()
	if born {
		// What is published is never torn: others read it without asking us.
		note, _, _ := bytes.Cut(ReadAll(state.Disk, "vaults/main/checkpoint"), []byte("\n\n"))
		if _, err := proof.ParseCheckpointText(append(note, '\n')); err != nil {
			return fmt.Errorf("the published checkpoint: %w", err)
		}
	}
	store, err := Open(ctx, host, o)
	var v *vault.Vault
	if err == nil {
		v, err = store.Vault(ctx, "main")
	}
	if err != nil {
		if born {
			return fmt.Errorf("does not open: %w", err)
		}
		if store != nil {
			_ = store.Close()
		}
		if store, err = Create(ctx, host, base.CreateOptions{Genesis: Small}, o); err != nil {
			return fmt.Errorf("creation cannot be tried again: %w", err)
		}
		if v, err = store.Vault(ctx, "main"); err != nil {
			return err
		}
	}
	if err := recovered(); err != nil {
		return err
	}
	if err := Remembers(v, knows); err != nil {
		return err
	}
	if deep {
		if err := errors.Join(FindsAsScan(v.View(), "first"), TermsAsScan(v.View())); err != nil {
			return err
		}
	}
	receipts, err := CommitGroup(v, Put("life", "goes on"))
	if err != nil {
		return fmt.Errorf("cannot commit after recovery: %w", err)
	}
	state.Disk.Mark(Visible{proof.Checkpoint{Size: receipts[0].Size, Root: receipts[0].Root}}) // for a crash in this recovery
	if err := store.Close(); err != nil {
		return err
	}
	if !deep {
		return nil
	}
	if store, err = Open(ctx, host, o); err != nil {
		return fmt.Errorf("second open: %w", err)
	}
	report, err := check.Run(ctx, store, "main", check.Options{})
	if err != nil {
		return err
	}
	if len(report.Findings) > 0 {
		return fmt.Errorf("check finds %v", report.Findings)
	}
	if err := store.Close(); err != nil {
		return err
	}
	return nothingGathers(state.Disk, "vaults/main")
}

// nothingGathers names a temporary file that a crash has left and two opens have not taken
// away.
func nothingGathers(d fsx.Disk, folder string) error {
	entries, err := d.ReadDir(folder)
	for _, e := range entries {
		name := path.Join(folder, e.Name)
		if strings.HasPrefix(e.Name, ".new-") {
			return fmt.Errorf("%s is left over", name)
		}
		if e.Dir && e.Name != "snapshots" && err == nil { // the next snapshot sweeps there
			err = nothingGathers(d, name)
		}
	}
	return err
}

// wholeLogFiles says which log file is cut short although one follows it: whoever reads the
// log with plain tools counts on all but the last.
func wholeLogFiles(d fsx.Disk) error {
	const folder = "vaults/main/log"
	entries, err := d.ReadDir(folder)
	if err != nil {
		return nil // not yet
	}
	before, next := "", 0 // the file before, and the record behind its last line
	for _, e := range entries {
		var first int
		if n, _ := fmt.Sscanf(e.Name, "log-%x.jsonl", &first); n != 1 {
			continue
		}
		if before != "" && first != next {
			return fmt.Errorf("%s ends before record %d, but %s follows", before, next, e.Name)
		}
		before, next = e.Name, first+bytes.Count(ReadAll(d, path.Join(folder, e.Name)), []byte("\n"))
	}
	return nil
}

// Remembers says whether a vault holds all that was acknowledged, and extends
// every head that was signed or published.
func Remembers(v *vault.Vault, knows []any) error {
	w := v.View()
	extends := func(head proof.Checkpoint) error {
		if head.Size > w.Size() {
			return fmt.Errorf("size %d was signed, the vault has %d", head.Size, w.Size())
		}
		root, err := merkle.RootFrom(head.Size, w.Tree())
		if err != nil {
			return err
		}
		if root != head.Root {
			return fmt.Errorf("a second root for size %d", head.Size)
		}
		return nil
	}
	for _, e := range knows {
		switch e := e.(type) {
		case Visible:
			if err := extends(e.Head); err != nil {
				return fmt.Errorf("signed: %w", err)
			}
		case published:
			if err := extends(e.head); err != nil {
				return fmt.Errorf("published: %w", err)
			}
		case Acknowledged:
			if err := extends(e.Head); err != nil {
				return fmt.Errorf("acknowledged: %w", err)
			}
			line, err := w.Record(e.Seq)
			if err != nil {
				return fmt.Errorf("acknowledged record %d cannot be read: %w", e.Seq, err)
			}
			if merkle.LeafHash(line) != e.Leaf {
				return fmt.Errorf("acknowledged record %d is another", e.Seq)
			}
			if p := v.Ledger().Tip.Policy; p.Seq == e.Seq {
				continue // the acknowledged policy is in force
			}
			ops, err := w.Ops(e.Seq)
			if err != nil {
				return err
			}
			for _, op := range ops {
				if op.Size == 0 {
					continue
				}
				val, err := v.Ledger().Value(op.Value, op.Size, op.Chunks)
				if err == nil {
					_, err = val.WriteTo(&bytes.Buffer{})
				}
				if err != nil {
					return fmt.Errorf("value of acknowledged record %d is lost: %w", e.Seq, err)
				}
			}
		}
	}
	return nil
}

// Hooked is a disk that tells of every file that is opened for reading.
type Hooked struct {
	fsx.Disk
	Before func(name string) // before, for reading
	Opened func(name string) // behind
}

func (h *Hooked) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if h.Before != nil && mode == fsx.Read {
		h.Before(name)
	}
	f, err := h.Disk.Open(name, mode)
	if h.Opened != nil {
		h.Opened(name)
	}
	return f, err
}
