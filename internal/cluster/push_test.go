package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/simnet"
	"graven/internal/testkit/tally"
	"graven/internal/wire/errkind"
)

const edgeName = "sensor"

// edge is a device with a vault of its own, which it pushes as edgeName.
type edge struct {
	*vault.Vault
	lab   *lab
	store *store.Store
	disk  *fsx.Mem
	vkey  string // its first one
}

func (l *lab) edgeOn(disk *fsx.Mem) *edge {
	s, err := store.OpenForSync(l.t.Context(), base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader}, base.Options{ScrubPeriod: -1, SnapshotEvery: -1, Queue: 16}, scrub.New)
	l.must(err)
	l.t.Cleanup(func() { _ = s.Close() })
	v, err := s.Vault(l.t.Context(), "main")
	if errors.Is(err, base.ErrNoVault) {
		v, err = s.CreateVault(l.t.Context(), base.CreateOptions{})
	}
	l.must(err)
	return &edge{v, l, s, disk, v.VKeys()[0]}
}

func (l *lab) newEdge() *edge { return l.edgeOn(fsx.NewMem()) }

// twin returns a copy of the device, with its keys.
func (e *edge) twin() *edge {
	e.lab.must(e.store.Close())
	disk := e.disk.Clone()
	*e = *e.lab.edgeOn(e.disk)
	return e.lab.edgeOn(disk)
}

func (e *edge) put(key, value string) {
	content, err := e.Stage(e.lab.t.Context(), strings.NewReader(value))
	e.lab.must(err)
	tx := &vault.Tx{Actor: "sensor"}
	tx.Put([]byte(key), content, vault.PutOptions{})
	_, err = e.Commit(e.lab.t.Context(), tx)
	e.lab.must(err)
}

// receiver returns the machine that takes the pushes now.
func (l *lab) receiver() (at *machine) {
	l.t.Helper()
	l.until("finding the node that takes pushes", func(ctx context.Context) error {
		on := l.all()[slices.IndexFunc(l.all(), func(m *machine) bool { return m.now() != nil })]
		name, _, err := nodeOf(on).MirrorNode(ctx, edgeName)
		if err != nil {
			return err
		}
		at = l.machines[slices.IndexFunc(l.machines, func(m *machine) bool { return m.member.Name == name })]
		if at.now() == nil {
			return errNotHere
		}
		_, err = nodeOf(at).Mirror(edgeName, delta.Options{}).Position(ctx)
		return err
	})
	return at
}

func nodeOf(m *machine) *Node { return m.now().node.Load() }

func (e *edge) target(m *machine) delta.Target {
	return nodeOf(m).Mirror(edgeName, delta.Options{VKey: e.vkey})
}

// try pushes once.
func (e *edge) try() (delta.Report, error) {
	return delta.Sync(e.lab.t.Context(), delta.SourceOf(e.Vault), e.target(e.lab.receiver()))
}

func (e *edge) push() {
	e.lab.t.Helper()
	e.lab.until("pushing", func(context.Context) error {
		_, err := e.try()
		if err != nil && !errors.Is(err, base.ErrBusy) {
			e.lab.t.Fatalf("a push: %v\n%s", err, e.lab.tail(30))
		}
		return err
	})
}

// delta returns what a machine's copy lacks, and its position.
func (e *edge) delta(m *machine) ([]byte, delta.Position) {
	at, err := e.target(m).Position(e.lab.t.Context())
	e.lab.must(err)
	var b bytes.Buffer
	e.lab.must(delta.Write(e.lab.t.Context(), e.Vault, &b, at))
	return b.Bytes(), at
}

// leaveUndecided gives a machine's copy all records, like a push whose leader fails before any peer has them.
func (e *edge) leaveUndecided(m *machine) {
	_, err := delta.Sync(e.lab.t.Context(), delta.SourceOf(e.Vault), delta.NewMirror(nodeOf(m).store, edgeName, delta.Options{}))
	e.lab.must(err)
}

// shownBy requires that the first answer of each machine has the device's checkpoint, and a value.
func (e *edge) shownBy(key, value string, list ...*machine) {
	e.lab.t.Helper()
	for _, m := range list {
		e.lab.until(fmt.Sprint("reading the mirror at ", m.member.Name), func(ctx context.Context) error {
			v, err := nodeOf(m).Barrier(ctx, edgeName)
			if err != nil {
				return err
			}
			got, err := read(v.View(), key)
			if err != nil || got != value || v.View().Head() != e.View().Head() {
				e.lab.t.Fatalf("%s has %.20q for %s at size %d, expected %.20q at size %d: %v\n%s", m.member.Name, got, key, v.View().Size(), value, e.View().Size(), err, e.lab.tail(30))
			}
			return nil
		})
	}
}

// awaitShown waits until each machine has the device's checkpoint.
func (e *edge) awaitShown(list ...*machine) {
	e.lab.t.Helper()
	for _, m := range list {
		e.lab.until(fmt.Sprint("the checkpoint at ", m.member.Name), func(ctx context.Context) error {
			v, err := nodeOf(m).Barrier(ctx, edgeName)
			if err == nil && v.View().Head() != e.View().Head() {
				err = fmt.Errorf("it has size %d", v.View().Size())
			}
			return err
		})
	}
}

func TestPush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 201, nil, "", "", "", "far")
		e, region := l.newEdge(), l.machines[:3]
		large := strings.Repeat(rand.Text(), 12<<10)
		e.put("large", large)

		// Nothing is left of a first push that is refused.
		_, err := delta.Sync(t.Context(), delta.SourceOf(l.newEdge().Vault), e.target(l.receiver()))
		if _, placed := nodeOf(l.receiver()).directory.place(edgeName); !errors.Is(err, base.ErrOtherKey) || placed || nodeOf(l.receiver()).storesMirror(edgeName) {
			t.Fatalf("another key: %v; the name is taken: %t", err, placed)
		}

		at := l.receiver()
		whole, _ := e.delta(at)
		_, err = e.target(at).ReadDelta(t.Context(), bytes.NewReader(whole[:len(whole)/2]))
		if rest, position := e.delta(at); !errors.Is(err, base.ErrInterrupted) || position.Kept == 0 || len(rest) > len(whole)/2+100 {
			t.Fatalf("after half of %d bytes: %v, and %d remain", len(whole), err, len(rest))
		}
		e.push()
		e.shownBy("large", large, region...)

		_, err = e.Rotate(t.Context())
		l.must(err)
		_, err = e.Snapshot(t.Context())
		l.must(err)
		e.put("after", "a rotation and a snapshot")
		e.push()
		e.shownBy("after", "a rotation and a snapshot", region...)

		for _, m := range region {
			v, err := nodeOf(m).Vault(t.Context(), edgeName)
			l.must(err)
			if err := putPlain("k", "v")(t.Context(), v); !errors.Is(err, base.ErrReadOnly) {
				t.Errorf("a write: %v", err)
			}
			if names, _ := nodeOf(m).Vaults(t.Context()); !slices.Contains(names, edgeName) || nodeOf(m).Incomplete() {
				t.Errorf("%s lists %q", m.member.Name, names)
			}
		}
		if err := l.node(0).CreateVault(t.Context(), base.CreateOptions{Vault: edgeName}); !errors.Is(err, base.ErrVaultExists) {
			t.Errorf("a vault of the same name: %v", err)
		}
		if err := l.node(0).MoveVault(t.Context(), edgeName, 1); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("a move: %v", err)
		}
		if _, _, err := l.node(0).MirrorNode(t.Context(), "main"); !errors.Is(err, base.ErrVaultExists) {
			t.Errorf("a push to a vault that is no mirror: %v", err)
		}
		if _, _, err := l.node(3).MirrorNode(t.Context(), edgeName); !errors.Is(err, errkind.ErrElsewhere) || l.node(3).storesMirror(edgeName) {
			t.Errorf("another region: %v", err)
		}

		for _, m := range l.machines {
			m.crash(true)
		}
		l.start()
		e.shownBy("large", large, region...)
		l.stop()
	})
}

func TestPushFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 202, oneShard, "", "", "")
		e := l.newEdge()
		e.put("key", "1")
		e.push()
		old := l.receiver()

		// The leader changes while a connection is silent in the middle of a delta.
		e.put("key", "2")
		whole, _ := e.delta(old)
		from, to := io.Pipe()
		ended := make(chan error)
		go func() {
			_, err := e.target(old).ReadDelta(t.Context(), from)
			ended <- err
		}()
		_, err := to.Write(whole[:len(whole)-10])
		l.must(err)
		l.give(1, l.others(old)[0].member.ID)
		e.push()
		e.shownBy("key", "2", l.machines...)
		to.Close()
		if err := <-ended; !errors.Is(err, base.ErrBusy) {
			t.Errorf("the push to the former leader: %v", err)
		}

		// What was acknowledged survives the leader.
		old = l.receiver()
		e.put("key", "3")
		e.push()
		old.crash(true)
		e.shownBy("key", "3", l.others(old)...)
		e.put("key", "4")
		e.push()
		l.start(old)
		e.shownBy("key", "4", old)

		// Without a majority, nothing is acknowledged or shown.
		old = l.receiver()
		shown := e.View().Size()
		e.put("key", "5")
		whole, _ = e.delta(old)
		from, to = io.Pipe()
		go func() {
			_, err := e.target(old).ReadDelta(t.Context(), from)
			ended <- err
		}()
		_, err = to.Write(whole[:10])
		l.must(err)
		for _, m := range l.others(old) {
			m.crash(false)
		}
		_, err = to.Write(whole[10:])
		l.must(errors.Join(err, to.Close()))
		err = <-ended
		v, _ := nodeOf(old).Vault(t.Context(), edgeName)
		if stored := nodeOf(old).copyOf(edgeName).opened().View().Size(); !errors.Is(err, base.ErrBusy) || v.View().Size() != shown || stored <= shown {
			t.Fatalf("alone: %v; it shows %d of %d records, expected %d", err, v.View().Size(), stored, shown)
		}
		old.crash(false)
		l.start()
		e.awaitShown(l.machines...) // the cluster completes the push
		l.stop()
	})
}

// TestPushesAmidCrashes cuts the power of nodes at any moment of a push. No read may show less than one before it, or
// than was acknowledged.
func TestPushesAmidCrashes(t *testing.T) {
	tally.FromCI(t)
	seeds := uint64(1)
	if tally.Release() {
		seeds = 20
	}
	for seed := range tally.Seeds(seeds) {
		synctest.Test(t, func(t *testing.T) {
			l := begin(t, 210+seed, func(o *Options, _ *base.Options) { o.CutEntries = 4 }, "", "", "")
			l.net.be(simnet.Link{Delay: 2 * time.Millisecond, Jitter: 2 * time.Millisecond})
			e, least := l.newEdge(), uint64(0)
			for i := range 12 {
				e.put("key", fmt.Sprint(i))
				pushed, to := make(chan error), e.target(l.receiver())
				go func() {
					_, err := delta.Sync(t.Context(), delta.SourceOf(e.Vault), to)
					pushed <- err
				}()
				time.Sleep(time.Duration(l.draw(50)) * time.Millisecond)
				for range 1 + l.draw(3) {
					l.machines[l.draw(3)].crash(true)
				}
				if <-pushed == nil {
					least = e.View().Size()
				}
				l.start()
				for range 3 {
					m := l.machines[l.draw(3)]
					l.until("reading the mirror", func(ctx context.Context) error {
						v, err := nodeOf(m).Barrier(ctx, edgeName)
						if err != nil && least > 0 {
							return err
						} else if err == nil && v.View().Size() < least {
							t.Fatalf("seed %d: %s shows %d records after %d\n%s", seed, m.member.Name, v.View().Size(), least, l.tail(30))
						} else if err == nil {
							least = v.View().Size()
						}
						return nil
					})
				}
			}
			e.push()
			e.shownBy("key", "11", l.machines...)
			l.stop()
		})
	}
}

// A checkpoint counts only when a majority has its records, even if the log could decide it.
func TestPushWaitsForTheCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 203, func(o *Options, _ *base.Options) {
			o.Shards, o.Network = 1, altered{o.Network, func(_ groups.NodeID, path string, resp *http.Response) {
				if path == "/mirrors/delta" {
					resp.Body = io.NopCloser(strings.NewReader(""))
				}
			}}
		}, "", "", "")
		if _, err := l.newEdge().try(); !errors.Is(err, base.ErrBusy) || nodeOf(l.receiver()).isMirror(edgeName) {
			t.Errorf("the push ends with %v", err)
		}

		// The name is still free, and the vault replaces the copy that was never decided.
		at := l.receiver()
		l.found(edgeName, "")
		l.put(nodeOf(at), edgeName, "key", "value")
		l.stop()
	})
}

func TestPushOfAFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 204, oneShard, "", "", "")
		e := l.newEdge()
		twin := e.twin()
		e.put("key", "1")
		e.push()
		for i, want := range []error{base.ErrLost, base.ErrFork} {
			l.give(1, groups.NodeID(i+1))
			if _, err := twin.try(); !errors.Is(err, want) {
				t.Errorf("the twin's push: %v, expected %v", err, want)
			}
			twin.put("key", "other")
		}
		if len(allFiles(l.machines[1].disk, "vaults/sensor/meta/host/fork")) != 1 {
			t.Error("the leader has no evidence")
		}
		e.shownBy("key", "1", l.machines...)

		// One node has a history that was never acknowledged, and the others decide another one.
		for _, majority := range []bool{false, true} {
			twin = e.twin()
			twin.put("key", "lost")
			leader := l.receiver()
			stray, third := l.others(leader)[0], l.others(leader)[1]
			e.put("key", fmt.Sprint(majority))
			if majority { // the leader depends on that node
				l.stop(third)
			}
			twin.leaveUndecided(stray)
			e.push()
			l.start()
			e.shownBy("key", fmt.Sprint(majority), l.machines...)
			if kept := allFiles(stray.disk, "aside"); !strings.Contains(fmt.Sprint(kept), "Two signed checkpoints") {
				t.Errorf("%s has moved no evidence aside", stray.member.Name)
			}
		}
		l.stop()
	})
}

// New nodes get the mirror after the log was compacted, with the stubs of disposed blocks, and replace all old ones.
func TestPushedMirrorOutlivesItsNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 205, func(o *Options, _ *base.Options) { o.Shards, o.CutEntries = 1, 3 }, "")
		e := l.newEdge()
		l.must(setClass(t.Context(), e.Vault, "people", "none"))
		tx := &vault.Tx{Actor: "sensor", Class: "people", DataSubject: "someone"}
		tx.Put([]byte("secret"), vault.Bytes([]byte("secret")), vault.PutOptions{})
		_, err := e.Commit(t.Context(), tx)
		l.must(err)
		e.push()
		var report *retention.Report
		l.must(shredOf("someone", &report)(t.Context(), e.Vault))
		disposed, err := disposal.RetentionOf(e.Vault).Dispose(t.Context(), retention.DisposeRequest{Change: officer})
		if err != nil || len(disposed.Disposed) != 1 {
			t.Fatalf("%+v, %v", disposed, err)
		}
		for i := range 4 {
			e.put("key", fmt.Sprint(i))
			e.push()
		}
		var late *machine
		l.until("adding a node", func(ctx context.Context) error {
			self, all, err := l.node(0).Add(ctx, Member{Name: "late", Address: "lab of late"})
			if err == nil {
				late = l.add(self, nil, all)
			}
			return err
		})
		if status, _ := l.node(0).watchdog.groups(); status.groups[1].Begin.Index < 4 {
			t.Fatal("the log was not compacted")
		}

		// It has no say while it cannot copy the mirror.
		first := l.machines[0]
		l.tune = func(o *Options, _ *base.Options) {
			o.Network = altered{o.Network, func(_ groups.NodeID, path string, resp *http.Response) {
				if path == "/mirrors/delta" {
					resp.Body = io.NopCloser(strings.NewReader(""))
				}
			}}
		}
		l.start(late)
		l.shows(late, "absent", "")
		time.Sleep(20 * time.Second)
		if members, err := l.node(0).shard(1).members(); err != nil || len(members.Voters) != 1 {
			t.Fatalf("the members are %+v: %v", members, err)
		}
		l.stop(late)
		l.tune = nil
		l.start(late)
		l.until("removing the first node", func(ctx context.Context) error {
			if members, _ := nodeOf(late).shard(1).members(); len(members.Voters) < 2 {
				return errNotHere
			}
			return nodeOf(late).Remove(ctx, first.member.Name)
		})
		l.votersAre(late, late.member.ID)
		l.stop(first)
		e.shownBy("key", "3", late)
		e.put("key", "4")
		e.push()
		e.shownBy("key", "4", late)
		l.stop()
	})
}

func TestDamagedCopyOfAMirrorIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 206, oneShard, "", "", "")
		e := l.newEdge()
		const value = "a value that rots"
		e.put("key", value)
		e.push()
		e.shownBy("key", value, l.machines...)
		m := l.receiver()
		l.stop(m)
		for name, content := range allFiles(m.disk, "vaults/sensor/blocks") {
			if at := strings.Index(content, value); at >= 0 {
				m.flipAt(name, int64(at), 1)
			}
		}
		l.start(m)
		l.until("reading the value", func(ctx context.Context) error {
			got, err := get(ctx, nodeOf(m), edgeName, "key")
			if err == nil && got != value {
				t.Fatalf("it reads %q", got)
			}
			return err
		})
		if len(allFiles(m.disk, "aside")) == 0 {
			t.Error("the damaged copy is not in aside/")
		}
		l.stop()
	})
}

// The mirrors of a server stay when it becomes a node, and when it is the last one of a cluster.
func TestMirrorJoinsAndLeavesACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 208, "", "", "")
		l.tune = oneShard
		e := l.newEdge()
		e.put("key", "value")
		host := func(m *machine) base.Host { return base.Host{Disk: m.disk, Now: time.Now, Rand: rand.Reader} }
		sync := func(m *machine) delta.Report {
			s, err := store.OpenForSync(t.Context(), host(m), base.Options{}, scrub.New)
			l.must(err)
			report, err := delta.Sync(t.Context(), delta.SourceOf(e.Vault), delta.NewMirror(s, edgeName, delta.Options{}))
			l.must(errors.Join(err, s.Close()))
			return report
		}
		sync(l.machines[0])
		l.start()
		e.awaitShown(l.machines...)
		l.stop()
		if remains, err := Recover(t.Context(), host(l.machines[1]), base.Options{}); err != nil || len(remains) > 0 {
			t.Fatalf("%+v: %v", remains, err)
		}
		if report := sync(l.machines[1]); report.From != e.View().Size() {
			t.Errorf("after the recovery: %+v", report)
		}
	})
}

func TestMirrorEntryVector(t *testing.T) {
	const head = `"name":"sensor","size":6,"root":"sha256:2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881","vkey":"KEY"`
	step := &mirrorStep{mirrorHead{edgeName, 6, record.IDOf([]byte("x")), "KEY"}, 4}
	for want, of := range map[string]any{
		`{"mirror":{` + head + `,"after":4}}`: command{Mirror: step},
		`{"mirrors":[{` + head + `}]}`:        contents{Mirrors: []mirrorHead{step.mirrorHead}},
	} {
		if got, err := json.Marshal(of); err != nil || string(got) != want {
			t.Errorf("%s, expected %s: %v", got, want, err)
		}
	}
}
