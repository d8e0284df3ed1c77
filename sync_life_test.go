package graven

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/proof"
	"graven/record"
)

// liveOn lets a source do a few things of all kinds.
func (s *script) liveOn(random *rand.Rand) {
	for range 1 + random.IntN(25) {
		tx := put(fmt.Sprint("k", random.IntN(90)), fmt.Sprint("value ", random.IntN(200)))
		tx.Class = []string{"", "", "cold", "warm"}[random.IntN(4)]
		s.group(tx)
		switch random.IntN(40) {
		case 0:
			s.border()
		case 1, 2, 3:
			s.settle()
		case 4:
			s.group(wide(fmt.Sprint("w", random.IntN(3)), 6))
		case 5:
			s.group(s.stage("big", strings.Repeat(fmt.Sprint(random.IntN(3)), 250)))
		case 6:
			s.snap()
		case 7:
			s.rotate()
		case 8:
			if _, err := s.setPolicy(func(p *record.Policy) {
				_, key := actorKey(s.t, fmt.Sprint("a", random.Int()), proof.TypeEd25519)
				p.Actors = []record.PolicyActor{{Actor: "signer", Keys: []string{key}}}
			}); err != nil {
				s.t.Fatal(err)
			}
		}
	}
}

// TestLifeOfAMirror fills one by deltas that break off, while it is read, checked, backed up, killed,
// and the source of a second one.
func TestLifeOfAMirror(t *testing.T) {
	for seed := range uint64(tally.Cases(1, 3, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			from, to, third, random := fsx.NewMem(), fsx.NewMem(), fsx.NewMem(), rand.New(rand.NewPCG(seed, 0))
			s := newScript(t, from, func(g *record.Genesis) {
				small(g)
				g.RunRecords = 3 + random.Uint64N(12)
			})
			if _, err := s.setPolicy(func(p *record.Policy) { p.Classes = []string{"cold", "main", "warm"} }); err != nil {
				t.Fatal(err)
			}
			m, second := mirrorOn(t, to), mirrorOn(t, third)
			m.take(t, deltaFor(t, s.vault, m))
			for range 25 {
				s.liveOn(random)
				s.vault.ledger.opts.walBytes = 4096 << random.IntN(6)
				delta := deltaFor(t, s.vault, m)
				delta = delta[:min(len(delta), random.IntN(len(delta)*3/2))]
				if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); err != nil && !errors.Is(err, ErrInterrupted) {
					t.Fatal(err)
				}
				switch random.IntN(10) {
				case 0:
					to.Kill()
					m = mirrorOn(t, to)
				case 1:
					m.end(t)
					m = mirrorOn(t, to)
				}
				m.use(t, random, second)
			}
			s.settle()
			s.group(put("last", "word"))
			s.close()
			m.end(t)
			second.end(t)
			mustSync(t, from, to)
			mustSync(t, to, third)
			sameBlocks(t, from, to)
			sameLedger(t, to, third)
		})
	}
}

// use does one of the things that a mirror is there for.
func (m *Mirror) use(t *testing.T, random *rand.Rand, second *Mirror) {
	v := m.reader(t)
	readsAll(t, v.View(), checkpointSize(v.ledger.dir))
	if _, err := v.View().ProveList(Query{}); err != nil {
		t.Fatal(err)
	}
	switch random.IntN(4) {
	case 0:
		if r, err := m.s.Check(t.Context(), m.name, CheckOptions{}); err != nil || len(r.Findings) > 0 {
			t.Errorf("check: %+v, %v", r, err)
		}
	case 1:
		if _, err := m.s.Backup(t.Context(), m.name, fsx.NewMem(), BackupOptions{}); err != nil {
			t.Errorf("backup: %v", err)
		}
	case 2:
		second.take(t, deltaFor(t, v, second))
	}
}
