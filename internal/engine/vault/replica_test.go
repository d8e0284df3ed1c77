package vault_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// cutPower replaces the disk by one that a power cut could leave, and says what it is.
func cutPower(r *vaulttest.Replica, random *rand.Rand) string {
	var states []*fsx.CrashState
	from := max(0, len(r.Mem.Ops())-random.IntN(80)) // maybe in the middle of what it did last
	for s := range r.Mem.CrashStates(fsx.CrashOptions{From: from, MaxPerPrefix: 24, Seed: random.Uint64()}) {
		if states = append(states, s); len(states) == 24 {
			break
		}
	}
	state := states[random.IntN(len(states))]
	r.Mem = state.Disk
	return state.Desc
}

// catchUp applies what was decided.
func catchUp(r *vaulttest.Replica) error {
	for i := range r.Log.Groups {
		g := vaulttest.CopyOf(&r.Log.Groups[i])
		if g.Height >= r.Vault.Ledger().Tip.Height {
			r.Part.Live = append(r.Part.Live, g)
		}
		if err := r.Vault.Replica().Apply(&g); err != nil {
			return fmt.Errorf("group %d: %w", i, err)
		}
	}
	return nil
}

// elder lets a replica be read by another one.
type elder struct{ *vault.Vault }

func (e elder) Head(context.Context) ([]byte, error) { return e.Vault.Head(), nil }

func (e elder) Lines(_ context.Context, from uint64) ([]byte, error) { return e.Vault.Lines(from) }

func (e elder) Artifacts(_ context.Context, ids []record.ID) ([][]byte, error) {
	return e.Vault.Artifacts(ids)
}

func (e elder) Ended(_ context.Context, class string, number uint64) (uint64, bool, error) {
	n, ended := e.Vault.Ended(class, number)
	return n, ended, nil
}

func (e elder) Block(_ context.Context, b record.Block) (fsx.File, error) { return e.OpenBlock(b) }

// TestReplicasHaveEqualBytes lets the leader change, lose groups, and not know what became
// of them, replicas fall behind and lose power: in the end all have the same files.
func TestReplicasHaveEqualBytes(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(uint64(tally.RareCases(3, 6, 12, 200))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			all := vaulttest.Replicas(t, 3)
			log := all[0].Log
			lead := 0
			all[0].Vault.Lead(true)
			cuts, lost, caught := 0, 0, 0
			for _, makeTx := range vaulttest.History(150) {
				leader := all[lead]
				log.Fate = nil
				switch random.IntN(12) {
				case 0:
					log.Fate = func() (bool, error) { return true, base.ErrUnknown }
				case 1:
					log.Fate = func() (bool, error) { return false, base.ErrUnknown }
				case 2:
					log.Fate = func() (bool, error) { return false, base.ErrNotLeader }
				}
				_, err := vaulttest.CommitGroup(leader.Vault, makeTx(leader.Script))
				if err != nil && log.Fate == nil && !errors.Is(err, base.ErrNotFound) {
					t.Fatal(err)
				}
				if log.Fate != nil {
					lost++
					leader.Vault.Lead(false)
					lead = random.IntN(3)
					if err := catchUp(all[lead]); err != nil {
						t.Fatal(err)
					}
					all[lead].Vault.Lead(true)
				}
				for i, r := range all {
					if random.IntN(5) == 0 {
						if err := r.Vault.Publisher().Settle(); err != nil {
							t.Fatal(err)
						}
					}
					if i == lead || random.IntN(3) == 0 {
						continue
					}
					if random.IntN(20) == 0 {
						caught++
						if err := r.Vault.CatchUp(context.Background(), elder{all[lead].Vault}); err != nil {
							t.Fatalf("replica %d reads what it lacks: %v", i, err)
						}
					}
					if err := catchUp(r); err != nil {
						t.Fatalf("replica %d: %v", i, err)
					}
					if random.IntN(25) == 0 {
						cuts++
						text := cutPower(r, random)
						if err := r.Open(); err != nil {
							t.Fatalf("replica %d, after a power cut (%s): %v", i, text, err)
						}
					}
				}
			}
			if cuts == 0 || lost == 0 || caught == 0 {
				t.Errorf("%d replicas lost power, %d groups had no clear fate, %d caught up", cuts, lost, caught)
			}
			for _, r := range all {
				if err := catchUp(r); err != nil {
					t.Fatal(err)
				}
			}
			want := all[0].Vault.View()
			for i, r := range all {
				if got := r.Vault.View(); got.Size() != want.Size() || got.Head() != want.Head() {
					t.Errorf("replica %d stands at %v, replica 0 at %v", i, got.Head(), want.Head())
				}
				r.Close()
				if rep := vaulttest.CheckAll(t, r.Mem, false); rep.Damaged() {
					t.Errorf("replica %d: %v", i, rep.Findings)
				}
				if i > 0 {
					sameTruth(t, all[0].Mem, r.Mem)
				}
			}
		})
	}
}

// sameTruth compares log, blocks and tiles of two replicas.
func sameTruth(t testing.TB, a, b fsx.Disk) {
	t.Helper()
	want, got := truth(t, a), truth(t, b)
	for _, files := range []map[string]string{want, got} {
		delete(files, "log/current") // a hint
		// Room for a group that was not decided may have needed the next file.
		maps.DeleteFunc(files, func(_, text string) bool { return text == "" })
	}
	for name := range want {
		if want[name] != got[name] {
			t.Errorf("%s: %d bytes here, %d there", name, len(want[name]), len(got[name]))
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok {
			t.Errorf("%s is there alone", name)
		}
	}
	if len(want) < 10 {
		t.Errorf("only %d files", len(want))
	}
}
