package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

func (m *machine) replaceDisk(disk *fsx.Mem) {
	m.lab.mu.Lock()
	defer m.lab.mu.Unlock()
	m.disk = disk
	disk.Record()
}

// keptOut boots a machine. Its node must refuse to start, or stop by itself; and from then on refuse.
func (l *lab) keptOut(m *machine) {
	l.t.Helper()
	for again := range 2 {
		p := m.boot()
		time.Sleep(10 * time.Second)
		err := l.wrong()
		if m.now() != nil && again == 0 {
			err = p.node.Load().Lost()
		}
		if !errors.Is(err, ErrBegan) {
			l.t.Fatalf("start %d: %v\n%s", again+1, err, l.tail(20))
		}
		m.crash(false)
		l.mu.Lock()
		l.failed = nil
		l.mu.Unlock()
		for _, o := range l.others(m) {
			o.crash(false) // the second refusal needs no peer
		}
		if _, err := m.disk.Stat("cluster/" + beganFile); err != nil {
			return // a node without a log waits for its peers
		}
	}
}

// TestDamagedLogIsKeptOut loses parts of a node's log in many ways.
func TestDamagedLogIsKeptOut(t *testing.T) {
	tally.FromCI(t)
	logFiles := func(l *lab, disk *fsx.Mem) (names []string) {
		list, err := disk.ReadDir("cluster/log")
		l.must(err)
		for _, e := range list {
			names = append(names, "cluster/log/"+e.Name)
		}
		return names
	}
	remove := func(l *lab, disk *fsx.Mem, names ...string) *fsx.Mem {
		for _, name := range names {
			l.must(disk.Remove(name))
		}
		return disk
	}
	cut := func(l *lab, disk *fsx.Mem, size int64) *fsx.Mem {
		for _, name := range logFiles(l, disk) {
			f, err := disk.Open(name, fsx.ReadWrite)
			l.must(err)
			l.must(errors.Join(f.Truncate(size), f.Close()))
		}
		return disk
	}
	for what, damage := range map[string]func(l *lab, now, earlier *fsx.Mem) *fsx.Mem{
		"an empty disk": func(*lab, *fsx.Mem, *fsx.Mem) *fsx.Mem { return fsx.NewMem() },
		"an older disk": func(_ *lab, _, earlier *fsx.Mem) *fsx.Mem { return earlier },
		"an older disk without marks": func(l *lab, _, earlier *fsx.Mem) *fsx.Mem {
			return remove(l, earlier, "cluster/"+marksFile)
		},
		"no log":        func(l *lab, now, _ *fsx.Mem) *fsx.Mem { return remove(l, now, logFiles(l, now)...) },
		"no first file": func(l *lab, now, _ *fsx.Mem) *fsx.Mem { return remove(l, now, logFiles(l, now)[0]) },
		"only the first file": func(l *lab, now, _ *fsx.Mem) *fsx.Mem {
			return remove(l, now, logFiles(l, now)[1:]...)
		},
		"empty files": func(l *lab, now, _ *fsx.Mem) *fsx.Mem { return cut(l, now, 0) },
		"only its id": func(l *lab, now, _ *fsx.Mem) *fsx.Mem {
			return remove(l, now, append(logFiles(l, now), "cluster/"+marksFile, "cluster/"+beganFile)...)
		},
	} {
		for who, late := range map[string]bool{"a founder": false, "a later member": true} {
			t.Run(who+" with "+what, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := begin(t, 73, func(o *Options, _ *base.Options) { o.Shards, o.LogBytes = 1, 1<<20 }, "", "", "")
					m := l.machines[2]
					if late {
						m = l.join("")
					}
					l.put(l.node(0), "main", "k", "v")
					l.shows(m, "k", "v")
					l.stop(m)
					earlier := m.disk.Clone()
					l.start(m)
					l.put(l.node(0), "main", "k", "w")
					l.shows(m, "k", "w")
					l.stop() // the peers must remember across a restart
					m.replaceDisk(damage(l, m.disk, earlier))
					l.start(l.others(m)...)
					l.keptOut(m)
				})
			})
		}
	}
}

// TestOlderDiskMeetsItsPeerLate: only the leader and one follower have a write. The follower's disk is put
// back while the leader is unreachable, and its log grows again. It stops when it meets the leader.
func TestOlderDiskMeetsItsPeerLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, func(o *Options, _ *base.Options) { o.Shards = 1 }, "", "", "")
		a, b, c := l.machines[0], l.machines[1], l.machines[2]
		l.leadAll()
		l.stop(b)
		earlier := c.disk.Clone() // of a running node
		l.put(l.node(0), "main", "k", "acknowledged")
		l.stop(a, c)
		time.Sleep(time.Second) // for the last frames of a
		c.replaceDisk(earlier)
		l.start(b, c)
		for i := range 20 {
			l.put(l.node(1), "main", "other", strings.Repeat("x", i+1))
		}
		l.must(l.node(2).Lost()) // nobody who knows was there
		l.start(a)
		l.until("stopping", func(context.Context) error {
			if !errors.Is(l.node(2).Lost(), ErrBegan) {
				return errNotHere
			}
			return nil
		})
	})
}

// TestLoneFounderWithEmptyDisk: the only founder has nobody to ask. A node that it added tells.
func TestLoneFounderWithEmptyDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 75, nil, "")
		l.node(0).marks.stranger.Store(&Member{ID: 5, Name: "added"})
		time.Sleep(3 * time.Second)
		if err := l.node(0).Lost(); !errors.Is(err, ErrBegan) {
			t.Errorf("it goes on: %v", err)
		}
	})
}
