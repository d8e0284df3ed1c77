package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/testkit/tally"
)

// actsPerSeed is how much clients do while there is trouble.
const actsPerSeed = 500

// scrubPeriod is the time in which nodes read all of their vaults again.
const scrubPeriod = 10 * time.Second

// TestSimulation lets whole nodes live through troubles: see sim_trouble_test.go for what happens
// to them, sim_client_test.go for who uses them meanwhile, sim_admin_test.go for the changes of
// rules and keys, and sim_judge_test.go for what must hold.
//
//	GRAVEN_SEED=17 go test ./internal/cluster -run TestSimulation
//
// runs one seed again, GRAVEN_SEEDS so many from it on, GRAVEN_TROUBLE=move lets that happen in each,
// and GRAVEN_TALK says at once what happens.
//
// From the seed follow all troubles, what clients want, how the network and
// the disks behave, and all randomness of nodes; time is virtual. What does not follow from it is
// in which order goroutines run that could run at the same moment, and which of several ready
// channels a select takes. One processor alone keeps that similar, but not always the same: a seed
// that failed once may need some runs to fail again.
func TestSimulation(t *testing.T) {
	tally.FromCI(t)
	simulate(t, tally.RareCases(3, 8, 100, 5000), (*simulation).run)
}

// simulate runs n seeds, or those that the environment names, and judges each.
func simulate(t *testing.T, n int, run func(*simulation, *testing.T)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	first := 1 + tally.FirstSeed(uint64(n))
	if text := os.Getenv("GRAVEN_SEED"); text != "" {
		var err error
		if first, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatal(err)
		}
		n = 1
		if text := os.Getenv("GRAVEN_SEEDS"); text != "" {
			if n, err = strconv.Atoi(text); err != nil {
				t.Fatal(err)
			}
		}
	}
	total := map[string]int{}
	for seed := first; seed < first+uint64(n) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			s := &simulation{seed: seed, counts: total}
			synctest.Test(t, func(t *testing.T) { run(s, t) })
			err := s.err
			if err == nil && !t.Failed() {
				err = s.diary.judge(s.vaults)
			}
			if err != nil {
				t.Fatalf("seed %d: %v\nthe end of its history:\n%s\nafterwards:\n%s", seed, err, s.history, s.lab.tail(120))
			}
			total["acts"] += len(s.diary.acts)
			total["checkpoints"] += s.diary.seen
		})
	}
	t.Log(total)
	if !t.Failed() {
		tally.Add(t, tally.Histories, n)
	}
}

// simulation is one seed.
type simulation struct {
	seed   uint64
	counts map[string]int
	lab    *lab
	diary  *diary
	vaults []string
	rotten bool // bits flipped on a disk
	err    error

	history string // its end, before the nodes were stopped
}

func (s *simulation) run(t *testing.T) {
	random := rand.New(rand.NewPCG(s.seed, 1))
	l := newLab(t, s.seed, make([]string, 3+2*random.IntN(2))...)
	cut, snapshots := uint64(20+random.IntN(200)), 50+random.IntN(300)
	l.tune = func(o *Options, v *base.Options) {
		o.CutEntries, v.SnapshotCommits = cut, snapshots
		o.SpreadAfter = 3 * time.Second
		v.ScrubPeriod, v.SnapshotEvery = scrubPeriod, 5*time.Minute
	}
	s.lab = l
	s.diary = &diary{lab: l, heads: map[string]map[uint64]merkle.Hash{}, notes: map[string]map[string]uint64{}}
	l.start()
	for i := range 1 + random.IntN(3) {
		s.vaults = append(s.vaults, fmt.Sprint("vault", i))
		l.found(s.vaults[i], "")
	}
	// Few kinds of trouble at a time find what many together hide.
	all := slices.Sorted(maps.Keys(troubles))
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	bad := &trouble{lab: l, random: rand.New(rand.NewPCG(s.seed, 2)), vaults: s.vaults, kinds: all[:2+random.IntN(5)], counts: s.counts, away: map[*machine]time.Time{}}
	if kind := os.Getenv("GRAVEN_TROUBLE"); kind != "" {
		bad.kinds = append(bad.kinds, kind, kind)
	}
	l.note("--- seed %d: %d nodes, %d vaults, %v", s.seed, len(l.machines), len(s.vaults), bad.kinds)

	enough := func() bool {
		s.diary.mu.Lock()
		defer s.diary.mu.Unlock()
		return len(s.diary.acts) >= actsPerSeed || l.wrong() != nil || time.Since(l.began) > 10*time.Minute
	}
	const clients = 6
	ended := make(chan bool, clients+1)
	admin := &administrator{lab: l, random: rand.New(rand.NewPCG(s.seed, 3)), vault: s.vaults[0], counts: map[string]int{}}
	go func() { admin.live(enough); ended <- true }()
	for i := range clients {
		c := &client{
			diary: s.diary, number: i, random: rand.New(rand.NewPCG(s.seed, 100+uint64(i))),
			vaults: slices.Clone(s.vaults), keys: 4, last: map[string]string{}, long: s.seed%4 == 0,
		}
		go func() { c.live(enough); ended <- true }()
	}
	bad.live(enough)
	s.rotten = bad.rots > 0
	if err := bad.cure(); err != nil {
		l.fail("%w", err)
	}
	for range clients + 1 {
		<-ended
	}
	for duty, n := range admin.counts {
		s.counts[duty] += n
	}
	for _, m := range l.machines {
		if m.removed {
			m.crash(false)
		}
	}
	for _, name := range bad.founded {
		l.found(name, "")
		s.vaults = append(s.vaults, name)
	}
	if l.wrong() == nil {
		if err := s.agree(); err != nil {
			l.fail("all is well again, and yet: %w", err)
		}
	}
	if l.wrong() == nil {
		if err := admin.verify(); err != nil {
			l.fail("%w", err)
		}
	}
	s.end()
}

// end keeps the history and the verdict, and stops the nodes.
func (s *simulation) end() {
	l := s.lab
	s.history = l.tail(120)
	if l.wrong() != nil {
		for _, vault := range s.vaults {
			l.whereabouts(vault)
		}
	}
	if text := strings.ReplaceAll(l.tail(1<<20), errKeysGone.Error(), ""); !s.rotten && strings.Contains(text, base.ErrDiverged.Error()) {
		l.fail("a replica has become another one by itself")
	}
	if l.wrong() != nil {
		for _, m := range l.all() {
			m.crash(false)
		}
		l.work.Wait()
	} else {
		l.stop()
	}
	s.err = l.wrong()
}

// agree lets the cluster write once more, and wants all replicas to show it.
func (s *simulation) agree() error {
	if s.rotten {
		// It is found by the second scrub at the latest, the first of which begins after a minute.
		time.Sleep(time.Minute + 3*scrubPeriod)
	}
	for _, name := range s.vaults {
		for i, m := range s.lab.all() {
			if err := s.lab.insist(time.Minute, func(ctx context.Context) error {
				p := m.now()
				if p == nil {
					return fmt.Errorf("node %d is off", m.member.ID)
				}
				n, text := p.node.Load(), fmt.Sprint("again", i)
				v, err := n.Vault(ctx, name)
				if err != nil {
					return err
				}
				tx := &vault.Tx{Actor: "the end", ID: text}
				tx.Put([]byte("last"), vault.Bytes([]byte(text)), vault.PutOptions{})
				if _, err := v.Commit(ctx, tx); err != nil {
					return err
				}
				got, err := get(ctx, n, name, "last")
				if err == nil && got != text {
					err = fmt.Errorf("it reads %q behind writing %q", got, text)
				}
				return err
			}); err != nil {
				return fmt.Errorf("vault %s at node %d: %w", name, m.member.ID, err)
			}
		}
	}
	time.Sleep(settleEvery + 3*time.Second) // these writes may have made a snapshot due, which adds records after the next settle
	for _, vault := range s.vaults {
		var size uint64
		for _, m := range s.lab.all() {
			if err := s.lab.insist(time.Minute, func(ctx context.Context) error {
				p := m.now()
				if p == nil {
					return fmt.Errorf("node %d is off", m.member.ID)
				}
				v, err := p.node.Load().Barrier(ctx, vault)
				if err != nil {
					return err
				}
				if now := v.View().Size(); now >= size {
					size = now
					return nil
				}
				return fmt.Errorf("it has %d records, others %d", v.View().Size(), size)
			}); err != nil {
				return fmt.Errorf("vault %s at node %d: %w", vault, m.member.ID, err)
			}
		}
	}
	return nil
}
