package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// sickDisk is a disk that can be filled up, and whose calls can hang or be slow.
type sickDisk struct {
	fsx.Disk
	life *life

	mu     sync.Mutex
	filled bool  // guarded by mu
	free   int64 // guarded by mu: bytes, while it is filled

	hangs  atomic.Pointer[string] // calls that begin with this, such as "sync vaults/", wait for thaw
	thaw   gate
	slow   atomic.Int64 // how long it takes to sync a chunk block, in nanoseconds
	broken atomic.Bool  // writes to the vault fail
	signer sickSigner
}

// sickSigner holds no keys, and can be away.
type sickSigner struct {
	base.Signer
	away atomic.Bool
}

func (*sickSigner) VKeys() ([]string, error) { return nil, nil }

func (s *sickSigner) Ready() error {
	if s.away.Load() {
		return base.ErrNoSigner
	}
	return nil
}

func (d *sickDisk) fill(filled bool, free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.filled, d.free = filled, free
}

func (d *sickDisk) hang(calls string) {
	d.thaw.close()
	d.hangs.Store(&calls)
}

func (d *sickDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	size, _ := f.Size()
	return &sickFile{File: f, disk: d, name: name, taken: size}, nil
}

type sickFile struct {
	fsx.File
	disk  *sickDisk
	name  string
	taken int64 // guarded by disk.mu: bytes that the file has on the disk
}

func (f *sickFile) call(op string) {
	if calls := f.disk.hangs.Load(); calls != nil && strings.HasPrefix(op+" "+f.name, *calls) {
		f.disk.thaw.pass(f.disk.life.over)
	}
}

// take makes the file hold at least so many bytes, or with shrink at most.
func (f *sickFile) take(size int64, shrink bool) error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	more := size - f.taken
	if more < 0 != shrink {
		return nil
	}
	if d.filled && more > d.free {
		return fsx.ErrNoSpace
	}
	d.free, f.taken = d.free-more, size
	return nil
}

func (f *sickFile) WriteAt(p []byte, off int64) (int, error) {
	if f.call("write"); f.disk.broken.Load() && strings.HasPrefix(f.name, "vaults/main/") {
		return 0, fsx.ErrIO
	}
	if err := f.take(off+int64(len(p)), false); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

func (f *sickFile) Reserve(off, n int64) error { return f.take(off+n, false) }

func (f *sickFile) Truncate(size int64) error {
	return errors.Join(f.take(size, true), f.File.Truncate(size))
}

func (f *sickFile) Close() error {
	if strings.Contains(f.name, "/.new-0-space") {
		_ = f.take(0, true)
	}
	return f.File.Close()
}

func (f *sickFile) Sync() error {
	if f.call("sync"); strings.HasPrefix(f.name, "vaults/main/blocks/open/new-") {
		time.Sleep(time.Duration(f.disk.slow.Load()))
	}
	return f.File.Sync()
}

// ward is a lab of three machines with such disks, and a vault whose first write is done.
type ward struct {
	*lab
	disks map[*machine]*sickDisk
	keys  int
}

func newWard(t *testing.T, seed uint64, tick time.Duration) *ward {
	w := &ward{disks: map[*machine]*sickDisk{}}
	w.lab = begin(t, seed, func(o *Options, vaults *base.Options) {
		p := o.Network.(wire).from
		d := &sickDisk{Disk: p.disk.Disk, life: p}
		p.disk.Disk, vaults.Signer, w.disks[p.machine] = d, &d.signer, d
		o.LogBytes, o.Tick = 1<<20, o.Tick-100*time.Millisecond+tick
	}, "", "", "")
	w.put(w.node(0), "main", "first", "v")
	for _, m := range w.all() {
		w.shows(m, "first", "v")
		w.becomes(m, true, "")
	}
	return w
}

// write makes one attempt, without an idempotency id, to write a value of so many bytes through a machine.
func (w *ward) write(m *machine, size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	v, err := m.now().node.Load().Vault(ctx, "main")
	if err != nil {
		return err
	}
	w.keys++
	key := fmt.Appendf(nil, "key%06d", w.keys)
	content, err := v.Stage(ctx, bytes.NewReader(bytes.Repeat(key, size/len(key)+1)))
	if err != nil {
		return err
	}
	defer content.Discard()
	tx := &vault.Tx{Actor: "lab"}
	tx.Put(key, content, vault.PutOptions{})
	_, err = v.Commit(ctx, tx)
	return err
}

// writes expects that one attempt succeeds within a time.
func (w *ward) writes(m *machine, size int, within time.Duration) {
	w.t.Helper()
	began := time.Now()
	if err := w.write(m, size); err != nil || time.Since(began) > within {
		w.t.Fatalf("a write of %d bytes through node %d took %v: %v\n%s", size, m.member.ID, time.Since(began), err, w.tail(40))
	}
}

// becomes waits until a machine is ready or not, and gives a reason that contains a text; none if that is empty.
func (w *ward) becomes(m *machine, ready bool, reason string) {
	w.t.Helper()
	w.until(fmt.Sprintf("the status of node %d", m.member.ID), func(context.Context) error {
		st, err := m.now().node.Load().Status()
		said := strings.Join(append(st.Problems, st.Warnings...), "; ")
		if err == nil && (st.Ready != ready || !strings.Contains(said, reason) || reason == "" && said != "") {
			err = fmt.Errorf("ready: %v, %q; expected %v, %q", st.Ready, said, ready, reason)
		}
		return err
	})
}

// terms adds up the terms of all groups, as a machine knows them, and counts the groups that another one leads.
func (w *ward) terms(at, other *machine) (sum uint64, led int) {
	st, _ := at.now().node.Load().Status()
	for _, g := range st.Groups {
		if sum += g.Term; g.Leader == other.member.ID {
			led++
		}
	}
	return sum, led
}

const (
	inline = 100 << 10 // travels in its group
	staged = 300 << 10 // goes ahead as a chunk block
)

// TestFullLeader fills the leader's disk. The write that meets it succeeds at the next leader, the full node sends
// writers elsewhere, and it comes back by itself.
func TestFullLeader(t *testing.T) {
	for _, size := range []int{inline, staged} {
		synctest.Test(t, func(t *testing.T) {
			w := newWard(t, 61, 100*time.Millisecond)
			sick := w.leader()
			well := w.others(sick)[0]
			w.disks[sick].fill(true, 0)
			for range 6 { // more than its Raft log can take
				w.writes(well, size, time.Second)
			}
			w.becomes(sick, false, "the disk is full")
			if err := w.write(sick, size); !errors.Is(err, base.ErrBusy) || errors.Is(err, base.ErrFull) {
				t.Errorf("a write at the full node: %v", err)
			}
			if said := well.now().node.Load().Survey(t.Context())[sick.member.ID]; said == nil || said.Ready {
				t.Errorf("the full node says to its peer: %+v", said)
			}
			w.disks[sick].fill(false, 0)
			w.becomes(sick, true, "")
			w.writes(sick, size, time.Second)
			w.equal()
		})
	}
}

// TestSickNodeIsNotElected lets the healthy nodes crash and hand over, while the third node lacks its signer.
func TestSickNodeIsNotElected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 62, 100*time.Millisecond)
		sick := w.leader()
		w.disks[sick].signer.away.Store(true)
		time.Sleep(2 * time.Second)
		w.becomes(sick, false, "the signer cannot be reached")
		var led atomic.Bool
		n := sick.now().node.Load()
		go func() {
			for n.pause(n.ctx, 20*time.Millisecond) == nil {
				_ = n.loop.ask(func(h *groups.Host) error {
					for _, g := range h.Groups() {
						led.CompareAndSwap(false, h.Status(g).Leader == sick.member.ID)
					}
					return nil
				})
			}
		}()
		for range 4 {
			w.until("handing over", w.leader().now().node.Load().HandOver)
			time.Sleep(time.Second)
			dead := w.leader()
			dead.crash(false)
			time.Sleep(3 * time.Second)
			w.start(dead)
			w.becomes(dead, true, "")
			time.Sleep(time.Second)
		}
		if led.Load() {
			t.Errorf("the sick node has led a group\n%s", w.tail(40))
		}
		w.disks[sick].signer.away.Store(false)
		w.becomes(sick, true, "")
	})
}

// TestFullNodeKeepsTheMajority lets a full node store entries while the third node is down.
func TestFullNodeKeepsTheMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 63, 100*time.Millisecond)
		sick := w.leader()
		well := w.others(sick)[0]
		w.others(sick)[1].crash(false)
		w.disks[sick].fill(true, 0)
		w.becomes(sick, false, "the disk is full")
		written := 0
		err := w.write(well, 4<<10)
		for ; err == nil && written < 1000; err = w.write(well, 4<<10) {
			written++
			time.Sleep(100 * time.Millisecond)
		}
		if written < 10 || !errors.Is(err, base.ErrFull) {
			t.Fatalf("after %d writes: %v\n%s", written, err, w.tail(40))
		}
		w.shows(well, "first", "v")
		w.disks[sick].fill(false, 0)
		w.becomes(sick, true, "")
		w.becomes(well, true, "")
		w.writes(well, inline, time.Second)
	})
}

// TestAllFull expects the usual error for writes, reads at every node, and no elections.
func TestAllFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 64, 100*time.Millisecond)
		one := w.all()[0]
		before, _ := w.terms(one, one)
		for _, d := range w.disks {
			d.fill(true, 0)
		}
		for i := range 12 {
			m := w.all()[i%3]
			if err := w.write(m, []int{staged, inline}[i%2]); !errors.Is(err, base.ErrFull) {
				t.Fatalf("write %d: %v\n%s", i, err, w.tail(40))
			}
			w.shows(m, "first", "v")
			w.becomes(m, true, "the disk is full")
			time.Sleep(time.Second)
		}
		if after, _ := w.terms(one, one); after != before {
			t.Errorf("the terms went from %d to %d\n%s", before, after, w.tail(40))
		}
		for _, d := range w.disks {
			d.fill(false, 0)
		}
		time.Sleep(time.Second)
		w.writes(one, staged, time.Second)
	})
}

// TestStalledLeader lets syncs hang at the leader, in its Raft log or only in its vault (etcd issues 13527 and 15247).
func TestStalledLeader(t *testing.T) {
	for _, calls := range []string{"sync cluster/log/", "sync vaults/"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWard(t, 65, 100*time.Millisecond)
			sick := w.leader()
			well := w.others(sick)[0]
			w.disks[sick].hang(calls)
			began := time.Now()
			size := map[bool]int{true: staged}[calls == "sync vaults/"]
			if err := w.write(well, size); err != nil && !errors.Is(err, base.ErrUnknown) {
				t.Errorf("%s: %v", calls, err)
			}
			w.writes(well, size, 4*time.Second-time.Since(began))
			w.becomes(sick, false, "the disk is stalled")
			began = time.Now()
			w.becomes(sick, false, "the disk is stalled")
			if err := w.write(sick, 1); !errors.Is(err, base.ErrBusy) || time.Since(began) > time.Second {
				t.Errorf("%s: the stalled node took %v to answer: %v", calls, time.Since(began), err)
			}
			time.Sleep(time.Second)
			if _, led := w.terms(well, sick); led > 0 {
				t.Errorf("%s: the stalled node leads %d groups", calls, led)
			}
			w.disks[sick].thaw.open()
			w.becomes(sick, true, "")
			w.writes(sick, 1, time.Second)
			w.equal()
		})
	}
}

// TestPoisonedLeader lets every write to the leader's vault fail, so that opening it again does not help.
func TestPoisonedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 69, 100*time.Millisecond)
		sick := w.leader()
		well := w.others(sick)[0]
		w.disks[sick].broken.Store(true)
		_ = w.write(well, 1) // it poisons the vault
		time.Sleep(time.Second)
		w.writes(well, 1, time.Second)
		w.becomes(sick, false, "is being repaired")
		if _, led := w.terms(well, sick); led > 0 {
			t.Errorf("the node with the poisoned vault leads %d groups", led)
		}
		w.disks[sick].broken.Store(false)
		w.becomes(sick, true, "")
		w.writes(sick, 1, time.Second)
		w.equal()
	})
}

// TestStalledWrite lets the leader hang in a write to its vault. The writer holds a mutex there, so this test cannot
// use virtual time.
func TestStalledWrite(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	w := newWard(t, 66, 30*time.Millisecond)
	sick := w.leader()
	w.disks[sick].hang("write vaults/")
	if err := w.write(sick, 1); !errors.Is(err, base.ErrUnknown) && !errors.Is(err, base.ErrBusy) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a write at the stalled node: %v", err)
	}
	w.put(w.others(sick)[0].now().node.Load(), "main", "second", "v")
	w.disks[sick].thaw.open()
	w.shows(sick, "second", "v")
}

// TestSlowLeaderStays gives the leader a disk that gets slower and slower, but works.
func TestSlowLeaderStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 67, 100*time.Millisecond)
		slow := w.leader()
		before, _ := w.terms(slow, slow)
		slow.now().disk.slow.Store(int64(200 * time.Millisecond))
		for _, long := range []time.Duration{2100, 2400, 3000} {
			w.disks[slow].slow.Store(int64(long * time.Millisecond))
			began := time.Now()
			if w.writes(slow, staged, time.Minute); time.Since(began) < long*time.Millisecond {
				t.Fatal("the disk was not slow")
			}
		}
		if after, _ := w.terms(slow, slow); after != before {
			t.Errorf("the terms went from %d to %d\n%s", before, after, w.tail(40))
		}
	})
}

// TestCutOffIsNotReady cuts a follower off in one direction, and then in both.
func TestCutOffIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 68, 100*time.Millisecond)
		cut := w.all()[0]
		if err := cut.now().node.Load().HandOver(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.becomes(cut, true, "")
		for _, m := range w.others(cut) {
			w.net.cut(cut.member.ID, m.member.ID)
		}
		w.becomes(cut, false, "do not reach its leaders")
		for _, m := range w.others(cut) {
			w.net.cut(m.member.ID, cut.member.ID)
		}
		w.becomes(cut, false, "has no leader")
		w.net.heal()
		w.becomes(cut, true, "")
	})
}

func TestProgress(t *testing.T) {
	var p progress
	for i, step := range []struct {
		look               int64
		applied, committed uint64
		behind             bool
	}{
		{1, 5, 5, false},
		{2, 5, 9, false},
		{2 + behindLooks, 8, 50, false},
		{3 + behindLooks, 8, 50, true},
		{30, 9, 60, true},   // it reached its target, but late
		{31, 60, 70, false}, // and this one in time
		{32, 70, 71 + behindEntries, true},
		{99, 9999, 9999, false},
	} {
		if p.follow(step.look, step.applied, step.committed); p.behind.Load() != step.behind {
			t.Errorf("step %d: behind is %v", i, !step.behind)
		}
	}
}
