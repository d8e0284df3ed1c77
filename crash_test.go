package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// What the world knows at the moment of a crash. Each is marked in the trace
// of disk operations when it becomes known.
type (
	created      struct{} // Create returned
	acknowledged struct { // a receipt was returned
		seq  uint64
		leaf merkle.Hash // of the record
		head proof.Checkpoint
	}
	visible   struct{ head proof.Checkpoint } // the vault's own readers got the checkpoint
	published struct{ head proof.Checkpoint } // anybody could read the checkpoint file
)

// watched is a disk that marks what is published, and what has been signed when a group
// is about to be synced.
type watched struct {
	fsx.Disk
	mem   *fsx.Mem
	vault *Vault // nil: none is open yet
}

func (w *watched) Rename(old, new string) error {
	var note []byte
	if path.Base(new) == "checkpoint" {
		note = readAll(w.Disk, old)
	}
	if err := w.Disk.Rename(old, new); err != nil {
		return err
	}
	if text, _, ok := bytes.Cut(note, []byte("\n\n")); ok && !strings.Contains(new, ".new-") {
		if head, err := proof.ParseCheckpointText(append(text, '\n')); err == nil {
			w.mem.Mark(published{head})
		}
	}
	return nil
}

func (w *watched) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := w.Disk.Open(name, mode)
	if err == nil && w.vault != nil && strings.Contains(name, "/wal/") {
		f = &watchedFile{f, w}
	}
	return f, err
}

type watchedFile struct {
	fsx.File
	w *watched
}

func (f *watchedFile) Sync() error {
	f.w.mem.Mark(visible{f.w.vault.View().head})
	return f.File.Sync()
}

func readAll(d fsx.Disk, name string) []byte {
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

// story is what happens before the crash: creation, lone and grouped commits,
// a wide transaction, chunked values, deletes, a new policy and a signed
// transaction, settling at several points, log
// rotation, sealed blocks, WAL files used again, a clean end and a second life.
func story(t testing.TB, mem *fsx.Mem) {
	mem.Record()
	disk := &watched{Disk: mem, mem: mem}
	s := newScript(t, disk, func(g *record.Genesis) {
		small(g)
		g.RunRecords = 2 // enough runs for a segment of level 1
	})
	mem.Mark(created{})
	disk.vault = s.vault
	acknowledge := func(r *Receipt) {
		line, err := s.vault.View().Record(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		head := proof.Checkpoint{Origin: s.vault.Origin(), Size: r.Size, Root: r.Root}
		mem.Mark(acknowledged{r.Seq, merkle.LeafHash(line), head})
	}
	commit := func(txs ...*Tx) {
		for _, r := range s.group(txs...) {
			acknowledge(r)
		}
	}
	settle := func() {
		if err := s.vault.publisher.settle(); err != nil {
			t.Fatal(err)
		}
	}
	value := strings.Repeat("v", 50)
	commit(put("a", "first"))
	commit(put("a", "second", "b", "first"), put("c", value))
	commit(wide("w", 6))
	settle()
	commit(s.stage("big", strings.Repeat("0123456789", 25)))
	commit(del("b"))
	signer, key := actorKey(t, "signer", proof.TypeEd25519)
	r, err := s.setPolicy(func(p *record.Policy) {
		p.Actors = []record.PolicyActor{{Actor: "signer", Keys: []string{key}}}
	})
	if err != nil {
		t.Fatal(err)
	}
	acknowledge(r)
	commit(signed(put("s", "signed"), "signer", signer))
	for i := range 6 {
		commit(put("fill"+fmt.Sprint(i), value+fmt.Sprint(i)))
	}
	settle()
	commit(put("after", "the seal"))
	settle()
	for i := range 12 {
		commit(put("more"+fmt.Sprint(i), value+"more"+fmt.Sprint(i)))
		if i%8 == 7 {
			settle()
		}
	}
	s.close()
	s.reopen()
	disk.vault = s.vault
	commit(put("a", "third"))
	commit(s.stage("big2", strings.Repeat("abcdefghij", 21)), put("z", "last"))
	s.close()
}

// examine opens what a crash left and holds it against what the world knew.
func examine(state *fsx.CrashState, deep bool) error {
	ctx := context.Background()
	var knows []any
	born := false
	for _, e := range state.Events {
		if _, ok := e.(created); ok {
			born = true
			continue
		}
		knows = append(knows, e)
	}
	if err := wholeLogFiles(state.Disk); err != nil {
		return err
	}
	host := scriptHost(state.Disk, 2)
	o := scriptOptions()
	if born {
		// What is published is never torn: others read it without asking us.
		note, _, _ := bytes.Cut(readAll(state.Disk, "vaults/main/checkpoint"), []byte("\n\n"))
		if _, err := proof.ParseCheckpointText(append(note, '\n')); err != nil {
			return fmt.Errorf("the published checkpoint: %w", err)
		}
	}
	store, err := Open(ctx, host, o)
	var v *Vault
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
		if store, err = Create(ctx, host, CreateOptions{genesis: small}, o); err != nil {
			return fmt.Errorf("creation cannot be tried again: %w", err)
		}
		if v, err = store.Vault(ctx, "main"); err != nil {
			return err
		}
	}
	if err := remembers(v, knows); err != nil {
		return err
	}
	receipts, err := commitGroup(v, put("life", "goes on"))
	if err != nil {
		return fmt.Errorf("cannot commit after recovery: %w", err)
	}
	state.Disk.Mark(visible{proof.Checkpoint{Size: receipts[0].Size, Root: receipts[0].Root}}) // for a crash in this recovery
	if err := store.Close(); err != nil {
		return err
	}
	if !deep {
		return nil
	}
	if store, err = Open(ctx, host, o); err != nil {
		return fmt.Errorf("second open: %w", err)
	}
	report, err := store.Check(ctx, "main", CheckOptions{})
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
		before, next = e.Name, first+bytes.Count(readAll(d, path.Join(folder, e.Name)), []byte("\n"))
	}
	return nil
}

// remembers says whether a vault holds all that was acknowledged, and extends
// every head that was signed or published.
func remembers(v *Vault, knows []any) error {
	w := v.View()
	extends := func(head proof.Checkpoint) error {
		if head.Size > w.Size() {
			return fmt.Errorf("size %d was signed, the vault has %d", head.Size, w.Size())
		}
		root, err := merkle.RootFrom(head.Size, w.tree)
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
		case visible:
			if err := extends(e.head); err != nil {
				return fmt.Errorf("signed: %w", err)
			}
		case published:
			if err := extends(e.head); err != nil {
				return fmt.Errorf("published: %w", err)
			}
		case acknowledged:
			if err := extends(e.head); err != nil {
				return fmt.Errorf("acknowledged: %w", err)
			}
			line, err := w.Record(e.seq)
			if err != nil {
				return fmt.Errorf("acknowledged record %d cannot be read: %w", e.seq, err)
			}
			if merkle.LeafHash(line) != e.leaf {
				return fmt.Errorf("acknowledged record %d is another", e.seq)
			}
			if p := v.ledger.tip.policy; p.seq == e.seq {
				continue // the acknowledged policy is in force
			}
			ops, err := w.Ops(e.seq)
			if err != nil {
				return err
			}
			for _, op := range ops {
				if op.Size == 0 {
					continue
				}
				val, err := v.ledger.value(op.Value, op.Size, op.Chunks)
				if err == nil {
					_, err = val.WriteTo(&bytes.Buffer{})
				}
				if err != nil {
					return fmt.Errorf("value of acknowledged record %d is lost: %w", e.seq, err)
				}
			}
		}
	}
	return nil
}

// TestCrashStates cuts the power after every disk operation of the story, in
// every way that the crash model of package fsx knows.
func TestCrashStates(t *testing.T) {
	perPrefix, least := tally.Cases(1, 60, 1000), tally.Cases(500, 8_000, 50_000)
	mem := fsx.NewMem()
	story(t, mem)
	n := eachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: 1}), func(state *fsx.CrashState, n int) error {
		return examine(state, n%64 == 0)
	})
	files := filesBelow(t, mem, "vaults/main")
	for _, made := range []string{"/index/keys/0-", "/index/keys/1-", "/state/", "/blocks/sealed/"} {
		if !slices.ContainsFunc(files, func(f string) bool { return strings.Contains(f, made) }) {
			t.Errorf("the story makes no %s", made)
		}
	}
	if n < least {
		t.Errorf("%d states are too few to prove anything; wanted %d", n, least)
	}
}

// TestReaderAfterAnyOperation reads beside a process that stands still after any operation,
// and what a power cut there would leave. Every acknowledged record below the published
// checkpoint is there, with its values.
func TestReaderAfterAnyOperation(t *testing.T) {
	mem, every := callers(t), tally.Cases(7, 1, 1)
	eachCut(t, some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2, Seed: 3}), func(state *fsx.CrashState) bool {
		return slices.Contains(state.Events, any(created{}))
	}), func(state *fsx.CrashState, _ int) error {
		if _, err := state.Disk.Lock(lockFile, "a process that stands still"); err != nil {
			return err
		}
		o := scriptOptions()
		o.ReadOnly = true
		store, err := Open(context.Background(), scriptHost(state.Disk, 3), o)
		if err != nil {
			return err
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			return errors.Join(err, store.Close())
		}
		shown := slices.DeleteFunc(slices.Clone(state.Events), func(e any) bool {
			a, ok := e.(acknowledged)
			return !ok || a.head.Size > v.View().Size()
		})
		return errors.Join(remembers(v, shown), store.Close())
	})
}

// TestCrashesInRecovery cuts the power again while what the first cut left is
// being recovered.
func TestCrashesInRecovery(t *testing.T) {
	every := tally.Cases(7001, 1009, 53) // of the first crashes
	perPrefix, least := tally.Cases(2, 6, 6), tally.Cases(100, 3_000, 50_000)
	mem := fsx.NewMem()
	story(t, mem)
	born := func(state *fsx.CrashState) bool { return slices.Contains(state.Events, any(created{})) }
	n := eachCut(t, func(yield func(*fsx.CrashState) bool) {
		for state := range some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 64, Seed: 2}), born) {
			disk := state.Disk
			disk.Record()
			for _, e := range state.Events {
				disk.Mark(e)
			}
			if err := examine(&fsx.CrashState{Events: state.Events, Disk: disk}, false); err != nil {
				t.Fatalf("the first crash, after operation %d (%s): %v", state.Prefix, state.Desc, err)
			}
			for again := range disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: 1}) {
				if len(again.Events) < len(state.Events) {
					continue // before the marks were set
				}
				again.Desc = fmt.Sprintf("%s, in the recovery from operation %d (%s)", again.Desc, state.Prefix, state.Desc)
				if !yield(again) {
					return
				}
			}
		}
	}, func(state *fsx.CrashState, _ int) error { return examine(state, false) })
	if n < least {
		t.Errorf("%d states are too few; wanted %d", n, least)
	}
}

// process is a disk below one on which a process is killed: a sync that it does not come
// to has not failed, and a later one counts.
type process struct{ fsx.Disk }

func (p process) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := p.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return struct{ fsx.File }{f}, nil // no fsx.SyncFailer
}

// TestKillsThenPowerCuts kills the process at every call that changes something,
// lets a second one recover and commit, and cuts the power at every moment of
// that: what the second reads may be what the first had not synced.
func TestKillsThenPowerCuts(t *testing.T) {
	count := fsx.Fault(fsx.NewMem(), func(fsx.Call) error { return nil })
	live(count)
	perPrefix, stride := tally.Cases(1, 2, 3), tally.Cases(83, 9, 1) // of all calls every so many
	kills := 0
	states := eachCut(t, func(yield func(*fsx.CrashState) bool) {
		for n := 0; n < count.Calls(); n += stride {
			mem := fsx.NewMem()
			mem.Record()
			changes, dead := false, false
			acks, _ := live(fsx.Fault(process{mem}, func(c fsx.Call) error {
				if c.N == n {
					changes, dead = c.Mutates() || c.Op == "sync" || c.Op == "syncdir", true
				}
				if dead {
					return fsx.ErrIO
				}
				return nil
			}))
			mem.Kill()
			if !changes || len(acks) == 0 {
				continue
			}
			kills++
			from := len(mem.Ops())
			if err := secondLife(mem); err != nil {
				t.Fatalf("killed at call %d: %v", n, err)
			}
			for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: uint64(n), From: from}) {
				state.Events = slices.Concat(acks, state.Events)
				state.Desc = fmt.Sprintf("%s, killed at call %d before", state.Desc, n)
				if !yield(state) {
					return
				}
			}
		}
	}, func(state *fsx.CrashState, _ int) error { return rises(state.Disk, state.Events) })
	if kills < 280/stride || states < 3000/stride {
		t.Errorf("only %d kills and %d power cuts", kills, states)
	}
}

// secondLife opens what another process left, commits, settles, and commits again.
func secondLife(mem *fsx.Mem) error {
	store, err := Open(context.Background(), scriptHost(mem, 7), scriptOptions())
	if err != nil {
		return err
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		return err
	}
	for i := range 3 {
		receipts, err := commitGroup(v, put("second", fmt.Sprint("life", i)))
		if err != nil {
			return err
		}
		mem.Mark(visible{proof.Checkpoint{Size: receipts[0].Size, Root: receipts[0].Root}})
		if i == 1 {
			if err := v.publisher.settle(); err != nil {
				return err
			}
		}
	}
	return nil
}

// unhurried is a disk whose syncs take a moment, in which callers can run.
type unhurried struct{ fsx.Disk }

func (u unhurried) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := u.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return unhurriedFile{f}, nil
}

type unhurriedFile struct{ fsx.File }

func (f unhurriedFile) Sync() error {
	err := f.File.Sync()
	time.Sleep(300 * time.Microsecond) // what is written in it is not synced
	return err
}

// callers is a life in which several commit at once, and groups, settling and keeping overlap
// as they do in a real process. A receipt counts from the moment that its caller has it.
func callers(t testing.TB) *fsx.Mem {
	ctx := context.Background()
	mem := fsx.NewMem()
	mem.Record()
	host := scriptHost(unhurried{mem}, 9)
	host.After = time.After
	store, err := Create(ctx, host, CreateOptions{genesis: small}, Options{
		PublishEvery: time.Millisecond, ScrubPeriod: -1, BatchOps: 3, SnapshotCommits: 10, SnapshotKeep: 1,
		walBytes: 4096, stateBytes: 4096, snapshotBytes: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	mem.Mark(created{})
	var all sync.WaitGroup
	for c := range 4 {
		all.Go(func() {
			for i := range 12 {
				r, err := v.Commit(ctx, put(fmt.Sprint(c, "-", i), strings.Repeat("v", 40)+fmt.Sprint(c, i), "hot", fmt.Sprint(c, i)))
				if err != nil {
					t.Error(err)
					return
				}
				head := proof.Checkpoint{Size: r.Size, Root: r.Root}
				mem.Mark(visible{head})
				line, err := v.View().Record(r.Seq)
				if err != nil {
					t.Error(err)
					return
				}
				mem.Mark(acknowledged{r.Seq, merkle.LeafHash(line), head})
			}
		})
	}
	all.Wait()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return mem
}

// TestCrashesBesideCallers cuts the power while several callers commit.
func TestCrashesBesideCallers(t *testing.T) {
	mem, o := callers(t), fsx.CrashOptions{MaxPerPrefix: 4, Seed: 1}
	every := max(1, mem.CountCrashStates(o).States/tally.Cases(300, 1_000, 10_000))
	eachCut(t, some(every, mem.CrashStates(o), func(*fsx.CrashState) bool { return true }), func(state *fsx.CrashState, n int) error {
		return examine(state, n%64 == 0)
	})
}
