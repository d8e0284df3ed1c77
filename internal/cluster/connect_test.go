package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/memnet"
	"graven/internal/testkit/tally"
)

// street is a cluster over package mesh: disks and connections in memory, for a synctest bubble.
type street struct {
	t        *testing.T
	cert     []byte
	key      []byte
	members  []Member
	disks    map[groups.NodeID]*fsx.Mem
	founders []Member
	network  memnet.Network
}

func newStreet(t *testing.T, n int) *street {
	t.Helper()
	s := &street{t: t, disks: map[groups.NodeID]*fsx.Mem{}}
	var err error
	if s.cert, s.key, err = mesh.NewAuthority(rand.Reader, time.Now(), [16]byte{1}); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		id := groups.NodeID(i + 1)
		s.members = append(s.members, Member{ID: id, Name: fmt.Sprint("n", id), Address: fmt.Sprintf("n%d.invalid:1", id)})
		s.disks[id] = fsx.NewMem()
	}
	s.founders = s.members
	t.Cleanup(func() { time.Sleep(time.Minute) }) // net/http closes some connections after a delay
	return s
}

// open opens a node, as a founder or as one that joins.
func (s *street) open(ctx context.Context, m Member, known []Member) (n *Node, end func(), err error) {
	cert, key, err := mesh.Issue(rand.Reader, time.Now(), s.cert, s.key, 0, m.Name, nil, time.Hour)
	if err != nil {
		return nil, nil, err
	}
	who, err := mesh.NewIdentity(cert, key, s.cert)
	if err != nil {
		return nil, nil, err
	}
	l := s.network.ListenAt(m.Address)
	o := Options{Self: m, Founders: s.founders, Known: known, Shards: 1, Tick: 20 * time.Millisecond, LogBytes: 1 << 20}
	if known != nil {
		o.Founders = nil
	}
	way, err := Connect(mesh.Options{Cluster: [16]byte{1}, Node: mesh.NodeID(m.ID), Identity: who, Listener: l, Dial: s.network.Dial, Retry: 50 * time.Millisecond}, append(o.Founders, known...))
	if err != nil {
		return nil, nil, err
	}
	o.Network, o.Bind = way, way.Bind
	host := base.Host{Disk: s.disks[m.ID], Now: time.Now, After: time.After, Rand: rand.Reader, Owner: "a test"}
	if n, err = Open(ctx, host, base.Options{ScrubPeriod: -1}, o); err != nil {
		return nil, nil, errors.Join(err, way.Close())
	}
	return n, func() {
		if err := errors.Join(n.Close(), way.Close()); err != nil {
			s.t.Error(err)
		}
	}, nil
}

// TestFirstLife: founders begin together; who has lost his disk, or his log alone, does not begin
// again, neither a founder nor one that joined.
func TestFirstLife(t *testing.T) { synctest.Test(t, testFirstLife) }

func testFirstLife(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s := newStreet(t, 3)

	alone, stop := context.WithTimeout(ctx, 200*time.Millisecond)
	defer stop()
	if _, _, err := s.open(alone, s.members[0], nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("a founder begins alone: %v", err)
	}

	nodes, ends := make([]*Node, 3), make([]func(), 3)
	var opening sync.WaitGroup
	for i, m := range s.members {
		opening.Go(func() {
			var err error
			if nodes[i], ends[i], err = s.open(ctx, m, nil); err != nil {
				t.Error(err)
			}
		})
	}
	opening.Wait()
	if t.Failed() {
		return
	}
	if err := nodes[0].CreateVault(ctx, base.CreateOptions{Vault: "main"}); err != nil {
		t.Fatal(err)
	}
	v, err := nodes[1].Barrier(ctx, "main") // which was not told of it
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.Put([]byte("k"), vault.Bytes([]byte("v")), vault.PutOptions{})
	receipt, err := v.Commit(ctx, tx)
	if err != nil {
		t.Fatal(err)
	}
	if v, err = nodes[2].Barrier(ctx, "main"); err != nil || v.View().Size() <= receipt.Seq {
		t.Fatalf("node 3 does not show record %d: %v", receipt.Seq, err)
	}

	ends[2]()
	whole := s.disks[3]
	for what, disk := range map[string]*fsx.Mem{"an empty disk": fsx.NewMem(), "a disk without the log": withoutLog(t, whole)} {
		s.disks[3] = disk
		if _, _, err := s.open(ctx, s.members[2], nil); !errors.Is(err, ErrBegan) {
			t.Errorf("a founder with %s: %v", what, err)
		}
	}
	s.disks[3] = whole
	if nodes[2], ends[2], err = s.open(ctx, s.members[2], nil); err != nil {
		t.Fatalf("a founder with its disk: %v", err)
	}

	joins, all, err := nodes[0].Add(ctx, Member{Name: "n4", Address: "joins.invalid:1"})
	if err != nil {
		t.Fatal(err)
	}
	s.disks[joins.ID] = fsx.NewMem()
	_, end, err := s.open(ctx, joins, all[:3])
	if err != nil {
		t.Fatalf("a node that joins: %v", err)
	}
	end()
	s.disks[joins.ID] = fsx.NewMem()
	if _, _, err := s.open(ctx, joins, all[:3]); !errors.Is(err, ErrBegan) {
		t.Errorf("a node that joined, with an empty disk: %v", err)
	}
	for _, end := range ends {
		end()
	}
}

// TestCrashOfAFirstLife: whatever a crash leaves of the first start of a founder or of a node that
// joins, it starts again, and from then on notices the loss of its log.
func TestCrashOfAFirstLife(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, testCrashOfAFirstLife)
}

func testCrashOfAFirstLife(t *testing.T) {
	s := newStreet(t, 1)
	live := func(m Member, known []Member, disk *fsx.Mem) error {
		s.disks[m.ID] = disk
		m.Address = "unknown.invalid:1" // nobody calls it
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, end, err := s.open(ctx, m, known)
		if err == nil {
			end()
		}
		return err
	}
	crash := func(m Member, known []Member) {
		disk, states := fsx.NewMem(), 0
		disk.Record()
		if err := live(m, known, disk); err != nil {
			t.Fatal(err)
		}
		for left := range disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: 4}) {
			if _, err := left.Disk.Stat("cluster/node.json"); err != nil {
				continue // it would draw another id than the one that the others have heard by now
			}
			if err := live(m, known, left.Disk); err != nil {
				t.Fatalf("%s after %d calls, %s: %v", m.Name, left.Prefix, left.Desc, err)
			}
			if err := live(m, known, withoutLog(t, left.Disk)); !errors.Is(err, ErrBegan) {
				t.Fatalf("%s after %d calls, %s, and then without its log: %v", m.Name, left.Prefix, left.Desc, err)
			}
			states++
		}
		if states < 10 {
			t.Errorf("%s: only %d states", m.Name, states)
		}
		tally.Add(t, tally.CrashStates, states)
	}
	n, end, err := s.open(t.Context(), s.members[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	defer end()
	joins, all, err := n.Add(t.Context(), Member{Name: "n2", Address: "joins.invalid:1"})
	if err != nil {
		t.Fatal(err)
	}
	crash(joins, all[:1])
	crash(s.members[0], nil) // of a cluster of its own
}

// withoutLog copies a disk, but for the log of the groups.
func withoutLog(t *testing.T, from *fsx.Mem) *fsx.Mem {
	t.Helper()
	to := fsx.NewMem()
	for _, name := range []string{"cluster/node.json", "cluster/" + beganFile} {
		b, err := fsx.NewDir(from, nil).ReadFile(name, maxBegan)
		if err == nil {
			err = fsx.NewDir(to, nil).MakeFolder("cluster")
		}
		if err == nil {
			err = fsx.NewDir(to, fsx.Rules{{Pattern: name, Verbs: fsx.Publish}}).PublishBytes(name, b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return to
}
