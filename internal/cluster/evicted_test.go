package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/evict"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// evictingLab is a cluster of three nodes with an archive in memory. Its disks can be limited to a number of blocks.
type evictingLab struct {
	*lab
	objects  sync.Map // the blocks by location
	down     atomic.Bool
	fetched  atomic.Int64 // bytes that were read from the archive
	capacity [4]atomic.Int64
	refused  atomic.Int64 // blocks that a disk had no space for
	values   map[string]string
}

func newEvictingLab(t *testing.T, seed uint64, tune func(*Options)) *evictingLab {
	l := &evictingLab{lab: newLab(t, seed, "", "", ""), values: map[string]string{}}
	l.tune = func(o *Options, _ *base.Options) {
		if o.Shards, o.Evicts = 1, true; tune != nil {
			tune(o)
		}
	}
	l.equip = func(m *machine, h *base.Host) {
		disk, capacity := m.disk, &l.capacity[m.member.ID]
		h.Archive = l.readAt
		h.Disk = fsx.Fault(h.Disk, func(c fsx.Call) error {
			block := strings.Contains(c.Name, "blocks/open/new-") || strings.Contains(c.Name, "blocks/sealed/")
			if most := capacity.Load(); most > 0 && c.Op == "create" && block && largeBlocks(disk, ".") >= most {
				l.refused.Add(1)
				return fsx.ErrNoSpace
			}
			return nil
		})
	}
	l.start()
	l.found("main", "")
	return l
}

const chunkedSize = 300 << 10

// largeBlocks counts the sealed blocks of large values below a folder.
func largeBlocks(d fsx.Disk, folder string) (n int64) {
	entries, _ := d.ReadDir(folder)
	for _, e := range entries {
		name := path.Join(folder, e.Name)
		if e.Dir {
			n += largeBlocks(d, name)
		} else if info, _ := d.Stat(name); strings.Contains(name, "blocks/sealed/") && info.Size > chunkedSize {
			n++
		}
	}
	return n
}

func (l *evictingLab) readAt(location string, p []byte, off int64) error {
	object, ok := l.objects.Load(location)
	if l.down.Load() || !ok {
		return errors.New("the bucket does not answer")
	}
	l.fetched.Add(int64(copy(p, object.(string)[off:])))
	return nil
}

func (l *evictingLab) host(m *machine) base.Host {
	return base.Host{Disk: m.disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test", Archive: l.readAt}
}

// write commits a value that repeats a text. The space is that of users if it is 0.
func (l *evictingLab) write(m *machine, space byte, key, text string, size int) {
	l.t.Helper()
	value := strings.Repeat(text+" ", size)[:size]
	l.with(m, "writing "+key, func(ctx context.Context, v *vault.Vault) error {
		c, err := v.StageBytes(ctx, []byte(value), "")
		if err != nil {
			return err
		}
		defer c.Discard()
		tx := &vault.Tx{Actor: "lab", ID: key}
		if space != 0 {
			tx.In(space)
		}
		tx.Put([]byte(key), c, vault.PutOptions{})
		_, err = v.Commit(ctx, tx)
		return err
	})
	if space == 0 {
		l.values[key] = value
	}
}

// fill writes large values, and seals a block of small ones.
func (l *evictingLab) fill(prefix string, large int) {
	l.t.Helper()
	m := l.leader()
	for i := range large {
		l.write(m, 0, fmt.Sprint(prefix, "-large", i), fmt.Sprint(prefix, i), chunkedSize)
	}
	l.write(m, 0, prefix+"-small", prefix, 20_000)
	l.makeSnapshot(m)
}

// evictNow archives a machine's blocks, and evicts all of them.
func (l *evictingLab) evictNow(m *machine, v *vault.Vault) {
	l.t.Helper()
	e, err := evict.New(v)
	l.must(err)
	_, err = e.Run(l.t.Context(), evict.Options{Locate: func(_ context.Context, id record.ID) (evict.Copy, error) {
		location := "test://bucket/" + block.SealedFile(id)
		text, err := fsx.NewDir(m.disk, nil).ReadFile("vaults/main/"+block.SealedFile(id), 1<<20)
		l.objects.LoadOrStore(location, string(text))
		return evict.Copy{Location: location, Held: true}, err
	}})
	l.must(err)
}

func (l *evictingLab) evict(machines ...*machine) {
	l.t.Helper()
	for _, m := range machines {
		l.evictNow(m, l.replica(m))
	}
}

func (l *evictingLab) evicted(m *machine) int {
	l.t.Helper()
	e, err := l.replica(m).Eviction()
	l.must(err)
	return e.Blocks
}

// intact reads every value through every node, and checks every replica.
func (l *evictingLab) intact() {
	l.t.Helper()
	for _, m := range l.machines {
		for key, value := range l.values {
			if got, err := read(l.replica(m).View(), key); err != nil || got != value {
				l.t.Errorf("node %d reads %d bytes for %s: %v", m.member.ID, len(got), key, err)
			}
		}
		if r, err := check.Live(l.t.Context(), l.replica(m), check.Options{}, nil); err != nil || len(r.Findings) > 0 {
			l.t.Errorf("the check of node %d: %v, %+v", m.member.ID, err, r)
		}
	}
	l.stop()
}

func (l *evictingLab) nothingRetired() {
	l.t.Helper()
	for _, m := range l.machines {
		if _, err := m.disk.Stat("aside"); !errors.Is(err, fs.ErrNotExist) {
			l.t.Fatalf("node %d has rebuilt its replica\n%s", m.member.ID, l.tail(20))
		}
	}
}

func TestCopyTakesStubs(t *testing.T) {
	for _, evicts := range []bool{true, false} {
		t.Run(fmt.Sprint(evicts), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newEvictingLab(t, 201, func(o *Options) { o.Evicts = evicts })
				l.fill("a", 2)
				l.evict(l.machines...)
				m := l.others(l.leader())[0]
				l.fetched.Store(0)
				l.rebuild(m)
				if got, fetched := l.evicted(m), l.fetched.Load(); evicts && (got != 3 || fetched > 1000) || !evicts && got != 0 {
					t.Errorf("the copy has %d evicted blocks, and %d bytes were read from the archive", got, fetched)
				}
				l.fill("b", 1)
				l.evict(m)
				l.intact()
			})
		})
	}
}

func TestOutageStopsNoReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newEvictingLab(t, 202, nil)
		l.fill("a", 1)
		l.evict(l.machines...)
		leader := l.leader()
		follower, damaged := l.others(leader)[0], l.others(leader)[1]
		l.down.Store(true)
		old := l.replica(damaged)
		damaged.now().node.Load().shard(1).named("main").Damaged(base.ErrDamaged)
		l.write(follower, 0, "the large one again", "a0", chunkedSize)
		l.write(leader, record.SpaceSystem, "must stay", "a", 20_000) // the bytes of an evicted value
		time.Sleep(time.Minute)
		for _, m := range l.machines {
			if _, err := read(l.replica(m).View().In(record.SpaceSystem), "must stay"); err != nil {
				t.Errorf("node %d needs the archive for a value that must stay: %v", m.member.ID, err)
			}
		}
		if _, err := read(l.replica(damaged).View(), "a-large0"); !errors.Is(err, base.ErrUnavailable) || errors.Is(err, base.ErrDamaged) {
			t.Errorf("a read during the outage gives %v", err)
		}
		l.nothingRetired()

		l.down.Store(false)
		l.with(damaged, "rebuilding", func(_ context.Context, v *vault.Vault) error {
			if v == old {
				return errNotHere
			}
			return nil
		})
		l.down.Store(true)
		if _, err := read(l.replica(damaged).View().In(record.SpaceSystem), "must stay"); err != nil {
			t.Errorf("the copy needs the archive for a value that must stay: %v", err)
		}
		l.down.Store(false)
		l.intact()
	})
}

func TestDamagedArchiveRebuildsNoReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newEvictingLab(t, 203, nil)
		l.fill("a", 0)
		l.evict(l.machines...)
		l.objects.Range(func(location, object any) bool {
			l.objects.Store(location, strings.Replace(object.(string), "a a a", "a b a", 1))
			return true
		})
		v := l.replica(l.machines[0])
		if _, err := read(v.View(), "a-small"); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("the read gives %v", err)
		}
		if r, err := check.Live(t.Context(), v, check.Options{}, nil); err != nil || len(r.Findings) == 0 {
			t.Errorf("the check gives %+v, %v", r, err)
		}
		time.Sleep(time.Minute)
		l.nothingRetired()
		l.stop()
	})
}

// A node returns after its peers have evicted more than its disk holds. It follows the cluster's log, or that is cut.
func TestLateNodeEvictsWhileItCatchesUp(t *testing.T) {
	tally.FromCI(t)
	for _, cut := range []uint64{200, 3} {
		t.Run(fmt.Sprint("cut ", cut), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newEvictingLab(t, 204, func(o *Options) { o.CutEntries = cut })
				late := l.others(l.leader())[0]
				l.replica(late)
				l.stop(late)
				for _, prefix := range []string{"a", "b", "c"} {
					l.fill(prefix, 2)
					time.Sleep(2 * settleEvery)
				}
				l.put(l.leader().now().node.Load(), "main", "last", "v")
				l.evict(l.others(late)...)
				l.capacity[late.member.ID].Store(2)
				l.down.Store(true)
				l.start(late)
				time.Sleep(30 * time.Second)
				l.down.Store(false)
				n, unserved := late.now().node.Load(), false
				l.until("catching up", func(ctx context.Context) error {
					time.Sleep(3 * time.Second)
					if v, err := n.Replica("main"); err == nil {
						l.evictNow(late, v)
					}
					v, err := n.Vault(ctx, "main")
					if err == nil {
						_, err = v.View().Get([]byte("last"))
					}
					unserved = unserved || strings.Contains(l.tail(1<<20), "fetch a vault from a peer")
					return err
				})
				if l.refused.Load() == 0 || unserved != (cut == 3) {
					t.Errorf("the disk was full %d times; caught up from a peer: %v\n%s", l.refused.Load(), unserved, l.tail(20))
				}
				l.nothingRetired()
				l.intact()
			})
		})
	}
}

func TestRetiredReplicaMakesSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newEvictingLab(t, 205, nil)
		m := l.others(l.leader())[0]
		l.fill("a", 3)
		l.evict(l.others(m)...)
		l.fill("b", 1)
		l.replica(m)
		l.capacity[m.member.ID].Store(4)
		l.rebuild(m)
		if aside, now := largeBlocks(m.disk, "aside"), largeBlocks(m.disk, "vaults"); l.refused.Load() == 0 || aside != 1 || now != 1 {
			t.Errorf("the disk was full %d times, and has %d retired and %d live blocks", l.refused.Load(), aside, now)
		}
		l.intact()
	})
}

func TestEvictedVaultIsDisposedOfAndMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newEvictingLab(t, 206, func(o *Options) { o.Shards = 2 })
		l.encrypting("none")
		l.fill("a", 1)
		l.secret(l.leader(), "secret", strings.Repeat("v", chunkedSize), "someone")
		l.evict(l.machines[:2]...)
		before := l.evicted(l.machines[0])
		l.down.Store(true)
		shred := l.shred(l.leader(), "someone").Shredded[0].Seq
		r, err := disposal.RetentionOf(l.replica(l.leader())).Dispose(t.Context(), retention.DisposeRequest{Change: officer})
		if l.must(err); len(r.Disposed) != 1 || len(r.Pending) > 0 {
			t.Fatalf("the disposal reports %+v", r)
		}
		from, _ := l.node(0).directory.place("main")
		l.move(3 - from.Shard)
		for _, m := range l.machines {
			l.erased(m, "secret", shred)
		}
		if after := l.evicted(l.machines[0]); after != before-1 {
			t.Errorf("%d of %d blocks are still evicted", after, before)
		}
		l.down.Store(false)
		l.intact()
	})
}

func TestEvictedStoreIsRecoveredAndTakenIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newEvictingLab(t, 207, nil)
		l.fill("a", 2)
		left := l.machines[2]
		l.evict(left)
		l.stop()
		l.down.Store(true)
		if remains, err := Recover(t.Context(), l.host(left), base.Options{}); err != nil || len(remains) != 1 || remains[0].Err != nil {
			t.Fatalf("%+v, %v", remains, err)
		}
		s, err := store.Open(t.Context(), l.host(left), base.Options{}, scrub.New)
		l.must(err)
		_, err = s.Adopt(t.Context(), "main", vault.AdoptOptions{NothingNewer: true})
		l.must(errors.Join(err, s.Close()))
		l.down.Store(false)

		tune, equip := l.tune, l.equip
		l.lab = newLab(t, 208, "", "", "")
		l.tune, l.equip, l.machines[0].disk = tune, equip, left.disk
		l.fetched.Store(0)
		l.start()
		l.put(l.node(1), "main", "new", "v")
		for _, m := range l.machines {
			if got := l.evicted(m); got != 3 || l.fetched.Load() > 1000 {
				t.Errorf("node %d has %d evicted blocks, and %d bytes were read from the archive", m.member.ID, got, l.fetched.Load())
			}
		}
		l.intact()
	})
}

func TestLostBlocksAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newEvictingLab(t, 209, nil)
		l.fill("a", 0)
		m := l.others(l.leader())[0]
		l.evict(m)
		folder := func() fs.FS {
			files := fstest.MapFS{}
			for name, text := range allFiles(m.disk, "vaults/main") {
				files[strings.TrimPrefix(name, "vaults/main/")] = &fstest.MapFile{Data: []byte(text)}
			}
			return files
		}
		if block.MarksLoss(folder()) {
			t.Error("an evicted block counts as lost")
		}
		ledger := l.replica(m).Ledger()
		for seq, err := range l.replica(m).View().OfKind(record.KindBlock) {
			l.must(err)
			rec, _, err := ledger.RecordAt(seq)
			if l.must(err); ledger.Blocks.Where(rec.Body.(*record.Block).ID) == block.Evicted {
				b, stub := *rec.Body.(*record.Block), new(bytes.Buffer)
				_, err = ledger.Blocks.WriteLost(b, stub)
				l.must(errors.Join(err, ledger.Dir.WithRules(fsx.EvictionRules()).Replace(block.EvictedFile(b.ID), stub.Bytes())))
			}
		}
		l.stop(m)
		l.start(m)
		time.Sleep(10 * time.Second)
		_, err := m.now().node.Load().Vault(t.Context(), "main")
		if !block.MarksLoss(folder()) || err == nil || !strings.Contains(l.tail(1<<20), "that a salvage has lost cannot be a replica") {
			t.Errorf("the node serves a vault with a lost block: %v\n%s", err, l.tail(20))
		}
		l.stop()
	})
}
