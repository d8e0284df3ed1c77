package faults

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestClusterHistories lets clients read and write through all nodes of a cluster of real
// processes, while nodes are killed, stand still, and lose each other. Nothing that a client
// begins may fail, and what all of them saw must have an order.
func TestClusterHistories(t *testing.T) {
	tally.FromCI(t)
	histories := tally.RareCases(1, 1, 8, 200)
	newWires(t, 1, tally.Histories, histories) // or skip all of them
	program := proctest.Program(t)
	t.Run("seed", func(t *testing.T) {
		for seed := range tally.Seeds(histories) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				if err := history(t, program, 3+2*(seed%2), rand.New(rand.NewPCG(uint64(seed), 0))); err != nil {
					t.Error(err)
				}
			})
		}
	})
	if !t.Failed() {
		tally.Add(t, tally.Histories, histories)
	}
}

// TestStaleReads shows that these histories can find a mistake: nodes that answer with what they
// have, and do not ask the leader what is new.
func TestStaleReads(t *testing.T) {
	tally.FromRelease(t)
	newWires(t, 1, tally.PlantedBugs, 1)
	program := proctest.Variant(t, proctest.Edit{File: "internal/cluster/reads.go", Old: "read, err := n.readIndex(ctx, s.id)", New: "read, err := uint64(0), error(nil)"})
	for seed := range uint64(5) {
		if err := history(t, program, 3, rand.New(rand.NewPCG(seed, 1))); err != nil {
			t.Log(tail(err.Error()))
			tally.Add(t, tally.PlantedBugs, 1)
			return
		}
	}
	t.Error("nobody sees that reads are stale")
}

// history is one of n nodes, of which a minority is in trouble at any time. It returns what is
// wrong with what clients saw.
func history(t *testing.T, program string, n int, r *rand.Rand) error {
	const acts, trouble = 300, 12 * time.Second // at least
	c := newNodes(t, program, n, tally.Histories, 1)
	crowd := newCrowd(c, 6, 10*time.Millisecond)
	kills, happened := 0, 0
	var kinds []int
	for began := time.Now(); crowd.problem() == nil && (time.Since(began) < trouble || crowd.count.Load() < acts); happened++ {
		if time.Since(began) > longEnough {
			t.Fatalf("the clients did %d things in %v", crowd.count.Load(), time.Since(began))
		}
		if len(kinds) == 0 {
			kinds = r.Perm(troubles)
		}
		kills += c.trouble(r, kinds[0])
		kinds = kinds[1:]
		rest(r, time.Second)
	}
	seen, err := crowd.end()
	if err != nil {
		return err
	}
	for _, m := range c.all {
		c.ready(m)
	}
	c.alike()
	if err := judge(seen, c.lines(c.all[0])); err != nil {
		return err
	}
	again := 0
	for _, a := range seen {
		if a.sent > 1 {
			again++
		}
	}
	t.Logf("%d nodes, %d troubles, %d acts, of which %d were sent again", n, happened, len(seen), again)
	tally.Add(t, tally.Kills, kills)
	return nil
}

// rest lets some time go by, which is what the trouble is about.
func rest(r *rand.Rand, most time.Duration) { time.Sleep(time.Duration(r.Int64N(int64(most)))) }

// troubles is how many kinds of trouble there are.
const troubles = 4

// trouble lets something happen to some nodes, fewer than half, and ends it. It returns how many
// were killed.
func (c *nodes) trouble(r *rand.Rand, kind int) (kills int) {
	some := r.Perm(len(c.all))[:1+r.IntN(len(c.all)/2)]
	const long = 4 * time.Second // more than it takes to choose another leader
	switch kind {
	case 0:
		for _, i := range some {
			c.stop(c.all[i], syscall.SIGKILL)
		}
		if r.IntN(2) == 0 { // else they are back before the others have noticed
			rest(r, long)
		}
		for _, i := range some {
			c.start(c.all[i])
		}
		return len(some)
	case 1:
		for _, i := range some {
			c.signal(c.all[i], syscall.SIGSTOP)
		}
		rest(r, long)
		for _, i := range some {
			c.signal(c.all[i], syscall.SIGCONT)
		}
	case 2: // they lose the others, and maybe each other
		c.cut(some, true, true)
		rest(r, long)
		c.mend()
	case 3: // in one direction alone
		heard := r.IntN(2) == 0
		c.cut(some, heard, !heard)
		rest(r, long)
		c.mend()
	}
	return 0
}

// cut lets everything be lost that some nodes send, or that is sent to them.
func (c *nodes) cut(some []int, from, to bool) {
	for _, i := range some {
		for other := range c.all {
			var err error
			if from {
				err = c.wires.lose(i, other, true)
			}
			if to && err == nil {
				err = c.wires.lose(other, i, true)
			}
			if err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

func (c *nodes) mend() {
	if err := c.wires.heal(); err != nil {
		c.t.Fatal(err)
	}
}
