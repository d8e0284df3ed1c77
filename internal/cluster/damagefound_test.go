package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// TestCheckReportsDamage expects that a replica is rebuilt after a check has found it damaged.
func TestCheckReportsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := withLargeValue(t, largeValue(), false)
		m := l.leader()
		m.spoilChunk(t)
		if r, err := check.Live(t.Context(), l.replica(m), check.Options{}, nil); err != nil || !r.Damaged() {
			t.Fatalf("the check: %+v, %v", r, err)
		}
		time.Sleep(10 * time.Second)
		if !l.logged(rebuilding) {
			t.Error("the replica was not rebuilt")
		}
		l.equal()
	})
}

// TestRebuildIsRetried damages two replicas while the only intact copy is away. They must be rebuilt when it
// returns, without a second report. After a restart, the scrubber must report the damage that it already knows.
func TestRebuildIsRetried(t *testing.T) {
	tally.FromCI(t)
	for name, scrub := range map[string]time.Duration{"without a report": -1, "after a restart": scrubPeriod} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 74, func(_ *Options, v *base.Options) { v.ScrubPeriod = scrub }, "", "", "")
				l.put(l.node(0), "main", "k", "this value rots")
				time.Sleep(3 * settleEvery)
				intact := l.machines[2]
				l.stop(intact)
				for _, m := range l.machines[:2] {
					m.spoil(t, "blocks/open/main-00000000.blk", "this value rots")
				}
				if scrub > 0 {
					time.Sleep(time.Minute + 2*scrubPeriod)
					l.stop(l.machines[:2]...) // the scrubbers keep their findings, and the nodes forget their retries
					l.start()
					time.Sleep(time.Minute + 3*scrubPeriod)
				} else {
					for _, m := range l.machines[:2] {
						_, _ = check.Live(t.Context(), l.replica(m), check.Options{}, nil) // the rebuild may close the vault under it
						time.Sleep(5 * time.Second)
					}
					l.start(intact)
					time.Sleep(time.Minute)
				}
				if !l.logged("the replica was put back") {
					t.Error("no rebuild has failed")
				}
				l.equal()
			})
		})
	}
}

// TestDamageStopsCatchUp lets a replica catch up with a snapshot that seals a block which is damaged on its disk.
func TestDamageStopsCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 73, func(o *Options, _ *base.Options) { o.CutEntries = 5 }, "", "", "")
		l.put(l.node(0), "main", "k", strings.Repeat("rots ", 100))
		away := l.machines[2]
		time.Sleep(2 * settleEvery)
		l.stop(away)
		away.spoil(t, "blocks/open/main-00000000.blk", "rots rots")
		l.with(l.machines[0], "making a snapshot", func(ctx context.Context, v *vault.Vault) error {
			_, err := v.Snapshot(ctx)
			return err
		})
		for i := range 20 {
			l.put(l.node(0), "main", "k", fmt.Sprint(i))
			time.Sleep(time.Second)
		}
		l.start(away)
		l.shows(away, "k", "19")
		if !l.logged(rebuilding) {
			t.Error("the replica was not rebuilt")
		}
		l.equal()
	})
}

// TestDamagedFirstRecords restarts a node after a bit has flipped in the first group of its replica. Such a replica
// can look like another vault, or like one of a later release.
func TestDamagedFirstRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 75, func(o *Options, _ *base.Options) { o.CutEntries = 3 }, "", "", "")
		for i := range 5 {
			l.put(l.node(0), "main", "k", fmt.Sprint(i))
			time.Sleep(time.Second)
		}
		const file = "vaults/main/log/log-0000000000000000.jsonl"
		m := l.machines[2]
		text := allFiles(m.disk, "vaults/main/log")[file]
		lines := strings.SplitAfterN(text, "\n", 3)
		var offsets []int
		for _, field := range []string{`"vault":"`, `"name":"`, `"v":`} {
			offsets = append(offsets, strings.Index(text, field)+len(field))
		}
		for at := range tally.Every(tally.Cases(400, 40, 1), len(lines[0])+len(lines[1])) {
			offsets = append(offsets, at)
		}
		for _, at := range offsets {
			m.crash(false)
			m.flipAt(file, int64(at), 2)
			l.start(m)
			if err := l.insist(10*time.Second, func(ctx context.Context) error {
				_, err := get(ctx, m.now().node.Load(), "main", "k")
				return err
			}); err != nil {
				t.Errorf("offset %d, after %q: %v\n%s", at, text[max(0, at-20):at], err, l.tail(1))
				m.flipAt(file, int64(at), 2)
			} else if got := allFiles(m.disk, "vaults/main/log")[file]; got[at] != text[at] {
				t.Errorf("offset %d: the damaged replica is served", at)
				m.flipAt(file, int64(at), 2)
			}
		}
		l.equal()
	})
}

// TestNoReplicaOpensAtFirst restarts a cluster in which every node gets an I/O error when it first opens the vault.
func TestNoReplicaOpensAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 76, func(o *Options, _ *base.Options) { o.CutEntries = 3 }, "", "", "")
		for i := range 5 {
			l.put(l.node(0), "main", "k", fmt.Sprint(i))
			time.Sleep(2 * settleEvery) // so that the log is compacted
		}
		l.stop()
		l.tune = func(o *Options, _ *base.Options) {
			disk := &l.machines[o.Self.ID-1].life.disk
			var failed atomic.Bool
			disk.Disk = fsx.Fault(disk.Disk, func(c fsx.Call) error {
				if strings.HasPrefix(c.Name, "vaults/main/log/") && !failed.Swap(true) {
					return fsx.ErrIO
				}
				return nil
			})
		}
		l.start()
		if !l.logged("a replica cannot be opened") {
			t.Fatal("no replica failed to open")
		}
		for _, m := range l.machines {
			l.shows(m, "k", "4")
		}
		l.equal()
	})
}
