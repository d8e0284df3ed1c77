package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// hasSnapshot waits until a replica verifies a snapshot, and keeps its pages or not.
func (l *lab) hasSnapshot(m *machine, number uint64, kept bool) {
	l.t.Helper()
	l.with(m, fmt.Sprint("verifying snapshot ", number), func(ctx context.Context, v *vault.Vault) error {
		r, err := check.VerifySnapshot(ctx, v, number, check.SnapshotOptions{Replay: true})
		if err == nil && (r.Damaged() || r.Pages != kept || kept && !r.Paged) {
			err = fmt.Errorf("the report is %+v", r)
		}
		return err
	})
}

func (l *lab) makeSnapshot(m *machine) vault.SnapshotInfo {
	l.t.Helper()
	info, err := l.replica(m).Snapshot(l.t.Context())
	l.must(err)
	return info
}

func TestSnapshotAtAnyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 91, oneShard, "", "", "")
		for i, m := range l.machines {
			l.put(l.node(i), "main", fmt.Sprint("key", i), fmt.Sprint("value", i))
			if info := l.makeSnapshot(m); info.Number != uint64(i+1) || !info.Pages {
				t.Fatalf("node %d has made %+v", m.member.ID, info)
			}
		}
		l.makeSnapshot(l.machines[0]) // with no open block
		follower := l.others(l.leader())[0]
		l.must(l.replica(follower).DropSnapshot(t.Context(), 2))
		if err := l.replica(follower).DropSnapshot(t.Context(), 5); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("dropping an unknown snapshot: %v", err)
		}
		for _, m := range l.machines {
			for number := range uint64(4) {
				l.hasSnapshot(m, number+1, number != 1)
			}
		}
		if l.equal(); l.mended() > 0 {
			t.Error(l.tail(20))
		}
	})
}

// The leader counts commits and minutes. Its successor continues from the same snapshot.
func TestAutomaticSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 92, func(o *Options, v *base.Options) {
			o.Shards, v.SnapshotCommits, v.SnapshotEvery = 1, 10, 5*time.Minute
		}, "", "", "")
		write := func(prefix string, commits, expected int) {
			t.Helper()
			for i := range commits {
				l.put(l.node(0), "main", fmt.Sprint(prefix, i), fmt.Sprint(prefix, i))
			}
			time.Sleep(3 * settleEvery)
			if list, err := l.replica(l.machines[0]).Snapshots(); err != nil || len(list) != expected {
				t.Fatalf("after %s there are %d snapshots, expected %d: %v", prefix, len(list), expected, err)
			}
		}
		write("a", 3, 0)
		write("b", 7, 1)
		l.give(1, l.others(l.leader())[0].member.ID)
		write("c", 3, 1)
		l.skip(5 * time.Minute)
		write("d", 1, 2)
		for _, m := range l.machines {
			l.hasSnapshot(m, 2, true)
		}
		l.equal()
	})
}

// A leader that is cut off while it makes a snapshot has ended no block, and follows its successor.
func TestSnapshotOfALostLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 93, oneShard, "", "", "")
		l.put(l.node(0), "main", "before", "1")
		leader := l.leader()
		v, others := l.replica(leader), l.others(leader)
		for _, m := range others {
			l.net.cut(leader.member.ID, m.member.ID)
			l.net.cut(m.member.ID, leader.member.ID)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := v.Snapshot(ctx); err == nil {
			t.Fatal("a snapshot was made without a majority")
		}
		l.put(others[0].now().node.Load(), "main", "after", "2")
		l.net.heal()
		l.hasSnapshot(leader, l.makeSnapshot(leader).Number, true)
		if l.equal(); l.mended() > 0 {
			t.Error(l.tail(20))
		}
	})
}

// A replica of release 0.1.0 applies a snapshot without writing its manifest, and gets it after its upgrade.
func TestManifestFromAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 94, oneShard, "", "", "")
		l.put(l.node(0), "main", "key", strings.Repeat("v", 100))
		m := l.others(l.leader())[0]
		l.makeSnapshot(m)
		l.stop(m)
		l.must(fsx.NewDir(fsx.Under(m.disk, "vaults/main"), fsx.VaultRules()).Discard(snapshot.ManifestFile(1)))
		l.start(m)
		l.put(l.node(0), "main", "more", "v")
		l.hasSnapshot(m, 1, true)
		time.Sleep(4 * settleEvery)
		l.must(fsx.NewDir(fsx.Under(m.disk, "vaults/main"), fsx.VaultRules()).Discard(snapshot.ManifestFile(1)))
		l.hasSnapshot(m, 1, true) // although nobody writes
		l.stop()
	})
}
