package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/testkit/lifetest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/readertest"
	"graven/internal/testkit/tally"
)

// eachStateOfLives runs lives, and calls visit after each step. The seeds are as for [TestLife], but in every run the
// first two are lives that move values.
func eachStateOfLives(t *testing.T, lives int, visit func(*testing.T, *rand.Rand, lifetest.State)) {
	first := lifeSetting(t, "GRAVEN_SEED", 0)
	for seed := range tally.MixedSeeds(2, lifeSetting(t, "GRAVEN_SEEDS", lives)) {
		t.Run(fmt.Sprint("seed ", first+seed), func(t *testing.T) {
			t.Parallel()
			random, step := rand.New(rand.NewPCG(uint64(first+seed), uint64(tally.FirstSeed(1)))), 0
			o := lifeOptions(t, first+seed)
			o.TempDir = memoryFolder()
			o.Observe = func(state lifetest.State) {
				step++
				t.Run(fmt.Sprint("step ", step), func(t *testing.T) { visit(t, random, state) })
			}
			lifetest.Run(t, o)
		})
	}
}

func exportFrom(t *testing.T, state lifetest.State, selection ...string) readertest.File {
	folder := filepath.Join(t.TempDir(), "package")
	state.Run(append([]string{"export", folder, "--audit-package"}, selection...)...)
	return readertest.File{Path: folder}
}

// TestPackagesOfLives requires one verdict of graven verify and the package's page in Chromium, before and after an edit.
func TestPackagesOfLives(t *testing.T) {
	tally.FromCI(t)
	const selectionsPerState = 2
	bench := readertest.NewBench(t, proctest.Program(t))
	var packages, withMoves, refused atomic.Int64
	t.Cleanup(func() {
		t.Logf("%d packages, %d with moves; %d edits were refused", packages.Load(), withMoves.Load(), refused.Load())
		if !t.Failed() && os.Getenv("GRAVEN_SEED") == "" && (withMoves.Load() == 0 || refused.Load() == 0) {
			t.Error("no package had a move, or no edit was refused")
		}
		tally.Add(t, tally.Forgeries, int(refused.Load()))
	})
	eachStateOfLives(t, tally.RareCases(2, 4, 36, 200), func(t *testing.T, random *rand.Rand, state lifetest.State) {
		selections := [][]string{nil}
		for _, i := range random.Perm(len(state.Selections))[:selectionsPerState] {
			selections = append(selections, state.Selections[i])
		}
		for _, selection := range selections {
			file := exportFrom(t, state, selection...)
			s := readertest.Sample{Store: state.Store, Vault: "main", VKey: state.VKey, Files: []readertest.File{file}}
			readertest.Require(t, readertest.Genuine, slices.Concat(bench.Verify(t, s), bench.Page(t, s)))
			packages.Add(1)
			part, _ := os.ReadFile(filepath.Join(file.Path, "proofs/records/000001.txt")) // an empty selection has none
			if strings.Contains(string(part), `"moved":"`) {
				withMoves.Add(1)
			}

			edit := readertest.EditAtRandom(t, random, file.Path, s.Signer(t))
			command, page := bench.Verify(t, s)[0], bench.Page(t, s)[0]
			mayPass := strings.HasSuffix(edit, "resealed")
			if command.Verdict != page.Verdict || command.Verdict == readertest.Genuine && !mayPass {
				t.Errorf("%q with %s:\nthe command says %v\nthe page says %v", selection, edit, command, page)
			}
			if command.Verdict == readertest.Changed {
				refused.Add(1)
			}
		}
	})
}

// TestReadersOfLives gives vaults in which many features meet to every reader, untouched and with a random record edited.
func TestReadersOfLives(t *testing.T) {
	tally.FromCI(t)
	bench := readertest.NewBench(t, proctest.Program(t))
	eachStateOfLives(t, tally.RareCases(2, 3, 12, 100), func(t *testing.T, random *rand.Rand, state lifetest.State) {
		honest := readertest.Sample{Store: state.Store, Vault: "main", VKey: state.VKey, Keys: state.Keys}
		honest.Folder = honest.VaultFolder()
		records := honest.Records(t)
		honest.Record = random.Uint64N(uint64(len(records)))
		for !strings.Contains(records[honest.Record], "sha256:") { // a delete has no hash to edit
			honest.Record = (honest.Record + 1) % uint64(len(records))
		}
		proof := readertest.File{Path: filepath.Join(t.TempDir(), "record.proof")}
		state.Run("prove", "--record", fmt.Sprint(honest.Record), "--out", proof.Path)
		honest.Files = []readertest.File{proof, exportFrom(t, state)}
		honest.Log = bench.Serve(t, honest)
		honest.API = honest.Log
		forged := honest.WithEditedRecord(t, honest.Files...)
		for _, reader := range readertest.Readers {
			t.Run(reader.Name, func(t *testing.T) {
				readertest.Require(t, readertest.Genuine, reader.Read(bench, t, honest))
				readertest.Require(t, readertest.Changed, reader.Read(bench, t, forged))
			})
		}
	})
}
