package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// TestRestartOnFullDisks kills all nodes before they have published their last write, and starts them on full disks.
// They serve eventual reads, survive another crash, and publish by themselves when there is space.
func TestRestartOnFullDisks(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 73, 100*time.Millisecond)
		tune := w.tune
		w.tune = func(o *Options, vaults *base.Options) {
			tune(o, vaults)
			vaults.ScrubPeriod = scrubPeriod
			w.disks[o.Network.(wire).from.machine].fill(true, 0)
		}
		published := func(m *machine) uint64 {
			return vaultdir.CheckpointSize(fsx.NewDir(fsx.Under(m.disk, "vaults/main"), nil))
		}
		size := w.replica(w.leader()).View().Size()
		for _, power := range []bool{false, true} {
			for _, m := range w.all() {
				m.crash(power)
			}
			for _, m := range w.all() {
				w.start(m)
			}
			time.Sleep(time.Minute + 3*scrubPeriod)
			for _, m := range w.all() {
				v, err := m.now().node.Load().Vault(t.Context(), "main")
				w.must(err)
				if got, err := read(v.View(), "first"); got != "v" || err != nil || published(m) >= size {
					t.Fatalf("node %d reads %q, %v, and has published %d of %d records", m.member.ID, got, err, published(m), size)
				}
			}
		}
		for _, d := range w.disks {
			d.fill(false, 0)
		}
		for _, m := range w.all() {
			w.until("publishing", func(context.Context) error {
				if got := published(m); got < size {
					return fmt.Errorf("node %d has published %d of %d records", m.member.ID, got, size)
				}
				return nil
			})
			w.becomes(m, true, "")
		}
		w.writes(w.leader(), staged, time.Second)
		if w.logged(rebuilding) {
			t.Errorf("a replica was taken for damaged\n%s", w.tail(40))
		}
		w.equal()
	})
}
