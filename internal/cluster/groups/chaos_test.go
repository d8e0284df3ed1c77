package groups

import (
	"flag"
	"fmt"
	"testing"
	"testing/cryptotest"

	"graven/internal/testkit/tally"
)

var (
	seeds = flag.Int("seeds", 0, "how many clusters of each size are simulated; 0: 24, in the short run 6, in the deep one 500")
	first = flag.Uint64("first", 1, "the first seed")
)

// TestChaos lets clusters live through crashes, cut networks, changes of members, cut logs and
// nodes that fall behind. The judge says what must hold.
func TestChaos(t *testing.T) {
	tally.FromCI(t)
	if *seeds == 0 {
		*seeds = tally.RareCases(6, 12, 24, 500)
	}
	for _, nodes := range []int{3, 5} {
		var total counts
		for seed := range tally.MixedSeeds(6, uint64(*seeds)) {
			if t.Failed() {
				break
			}
			seed += *first
			t.Run(fmt.Sprintf("%d/%d", nodes, seed), func(t *testing.T) {
				cryptotest.SetGlobalRandom(t, seed)
				if err := simulate(seed, nodes, seed%4 == 0, &total); err != nil {
					t.Fatal(err)
				}
			})
		}
		t.Logf("%d nodes: %+v", nodes, total)
		if *seeds >= 4 && (total.installs == 0 || total.kills == 0 || total.splits == 0 || total.reads == 0 || total.duels == 0 || nodes > 3 && total.joints == 0) {
			t.Error("nothing of a kind happened")
		}
	}
}
