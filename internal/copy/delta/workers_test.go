package delta_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/pipeline"
)

// With one worker, nothing is prepared ahead. The first delta is intact, and each of the others has a flipped bit.
func TestSyncWorkersAgree(t *testing.T) {
	from, intact := longStory(t, 1, 60)
	artifacts, opLines := bytes.LastIndex(intact, []byte("\nartifacts ")), bytes.LastIndex(intact, []byte("}\n{\"op\":"))
	if opLines < 0 {
		t.Fatal("the story has no wide transaction")
	}
	random, places := rand.New(rand.NewPCG(tally.Seed(1), 2)), []int{-1, opLines, len(intact) / 4}
	for range tally.RareCases(4, 4, 40, 1000) {
		places = append(places, artifacts+random.IntN(len(intact)-artifacts))
	}
	for _, at := range places {
		sent := bytes.Clone(intact)
		if at >= 0 {
			sent[at] ^= 1
		}
		outcome := func(workers int) string {
			to := fsx.NewMem()
			m := mirrorOn(t, to)
			report, err := m.ReadDelta(pipeline.WithWorkers(t.Context(), workers), bytes.NewReader(sent))
			end(m, t)
			if err == nil || at < 0 {
				vaulttest.SameLedger(t, from, to)
			}
			return fmt.Sprint(report, err)
		}
		want := outcome(1)
		for _, workers := range []int{2, 16} {
			if got := outcome(workers); got != want {
				t.Errorf("byte %d, %d workers: %s; with one: %s", at, workers, got, want)
			}
		}
	}
}
