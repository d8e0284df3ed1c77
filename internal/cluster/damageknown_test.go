package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/maintenance/check"
)

// TestDamageIsKnownUntilTheRebuild damages two replicas while the only intact copy is away.
func TestDamageIsKnownUntilTheRebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, func(_ *Options, v *base.Options) { v.ScrubPeriod = -1 }, "", "", "")
		l.put(l.node(0), "main", "k", "this value rots")
		time.Sleep(3 * settleEvery)
		l.stop(l.machines[2])
		for _, m := range l.machines[:2] {
			m.spoil(t, "blocks/open/main-00000000.blk", "this value rots")
		}
		for _, m := range l.machines[:2] {
			_, _ = check.Live(t.Context(), l.replica(m), check.Options{}, nil) // the rebuild may close the vault under it
			time.Sleep(5 * time.Second)
			if found := l.replica(m).Status().Damage; len(found) != 1 {
				t.Errorf("the damage of a replica that was put back: %v", found)
			}
		}
		l.start(l.machines[2])
		time.Sleep(time.Minute)
		for _, m := range l.machines {
			if found := l.replica(m).Status().Damage; len(found) > 0 {
				t.Errorf("the damage after the rebuild: %v", found)
			}
		}
	})
}
