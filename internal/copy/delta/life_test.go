package delta_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// liveOn lets a source do a few things of all kinds.
func liveOn(s *vaulttest.Script, random *rand.Rand) {
	for range 1 + random.IntN(25) {
		tx := vaulttest.Put(fmt.Sprint("k", random.IntN(90)), fmt.Sprint("value ", random.IntN(200)))
		tx.Class = []string{"", "", "cold", "warm"}[random.IntN(4)]
		s.Group(tx)
		switch random.IntN(40) {
		case 0:
			reachBorder(s)
		case 1, 2, 3:
			s.Settle()
		case 4:
			s.Group(vaulttest.Wide(fmt.Sprint("w", random.IntN(3)), 6))
		case 5:
			s.Group(s.Stage("big", strings.Repeat(fmt.Sprint(random.IntN(3)), 250)))
		case 6:
			s.Snap()
		case 7:
			s.Rotate()
		case 8:
			if _, err := s.SetPolicy(func(p *record.Policy) {
				_, key := vaulttest.ActorKey(s.T, fmt.Sprint("a", random.Int()), proof.TypeEd25519)
				p.Actors = []record.PolicyActor{{Actor: "signer", Keys: []string{key}}}
			}); err != nil {
				s.T.Fatal(err)
			}
		}
	}
}

// TestLifeOfAMirror fills one by deltas that break off, while it is read, checked, backed up, killed,
// and the source of a second one.
func TestLifeOfAMirror(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(uint64(tally.Cases(1, 3, 100))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			from, to, third, random := fsx.NewMem(), fsx.NewMem(), fsx.NewMem(), rand.New(rand.NewPCG(seed, 0))
			s := vaulttest.NewScript(t, from, func(g *record.Genesis) {
				vaulttest.Small(g)
				g.RunRecords = 3 + random.Uint64N(12)
			})
			if _, err := s.SetPolicy(func(p *record.Policy) { p.Classes = []string{"cold", "main", "warm"} }); err != nil {
				t.Fatal(err)
			}
			m, second := mirrorOn(t, to), mirrorOn(t, third)
			take(m, t, deltaFor(t, s.Vault, m))
			for range 25 {
				liveOn(s, random)
				s.Vault.Ledger().Options.WALBytes = 4096 << random.IntN(6)
				delta := deltaFor(t, s.Vault, m)
				delta = delta[:min(len(delta), random.IntN(len(delta)*3/2))]
				if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); err != nil && !errors.Is(err, base.ErrInterrupted) {
					t.Fatal(err)
				}
				switch random.IntN(10) {
				case 0:
					to.Kill()
					m = mirrorOn(t, to)
				case 1:
					end(m, t)
					m = mirrorOn(t, to)
				}
				use(m, t, random, second)
			}
			s.Settle()
			s.Group(vaulttest.Put("last", "word"))
			s.Close()
			end(m, t)
			end(second, t)
			vaulttest.MustSync(t, from, to)
			vaulttest.MustSync(t, to, third)
			vaulttest.SameBlocks(t, from, to)
			vaulttest.SameLedger(t, to, third)
		})
	}
}

// use does one of the things that a mirror is there for.
func use(m *delta.Mirror, t *testing.T, random *rand.Rand, second *delta.Mirror) {
	v := reader(m, t)
	readsAll(t, v.View(), vaultdir.CheckpointSize(v.Ledger().Dir))
	if _, err := prove.List(v.View(), ledger.Query{}); err != nil {
		t.Fatal(err)
	}
	switch random.IntN(4) {
	case 0:
		if r, err := check.Run(t.Context(), m.S(), *m.Name(), check.Options{}); err != nil || len(r.Findings) > 0 {
			t.Errorf("check: %+v, %v", r, err)
		}
	case 1:
		if _, err := backup.Run(t.Context(), m.S(), *m.Name(), fsx.NewMem(), backup.Options{}); err != nil {
			t.Errorf("backup: %v", err)
		}
	case 2:
		take(second, t, deltaFor(t, v, second))
	}
}
