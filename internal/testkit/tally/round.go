package tally

import (
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Slices is the number of slices in .ci/slices. A test of a slice runs once in so many rounds.
const Slices = 6

// startDir is the folder of the test's package. A test may change to another.
var startDir, _ = os.Getwd()

// Round returns the number that chooses seeds and the cases of thinned sweeps: GRAVEN_TEST_ROUND, or else the committed
// number in .ci/round. So a plain go test repeats what CI tried. It panics if it finds no valid number.
//
// With -short it returns 0. Those samples are too small to reach every branch by chance, and planted bugs rely on them.
var Round = sync.OnceValue(func() int {
	if testing.Short() {
		return 0
	}
	round, err := readRound(os.Getenv("GRAVEN_TEST_ROUND"), startDir)
	if err != nil {
		panic(err)
	}
	return round
})

func readRound(text, dir string) (int, error) {
	for source := "GRAVEN_TEST_ROUND"; ; dir = filepath.Dir(dir) {
		if text == "" {
			source = filepath.Join(dir, ".ci", "round")
			content, err := os.ReadFile(source)
			if os.IsNotExist(err) && dir != filepath.Dir(dir) {
				continue
			} else if err != nil {
				return 0, fmt.Errorf("run the tests in the source tree, or set GRAVEN_TEST_ROUND: %w", err)
			}
			text = strings.TrimSpace(string(content))
		}
		round, err := strconv.Atoi(text)
		if err != nil || round < 0 {
			return 0, fmt.Errorf("%s is %q, expected a whole number, such as 7", source, text)
		}
		return round, nil
	}
}

// Seed returns this round's seed for a generator whose seed in round 0 is base.
func Seed(base uint64) uint64 { return base + uint64(Round())<<32 }

// FirstSeed returns the first of n consecutive seeds that no other round gets. It is 0 in round 0.
func FirstSeed[N int | uint64](n N) N {
	// A slice must get even and odd seeds, because tests choose variants by that. So its seeds are an odd number apart.
	const extra = 1 - Slices%2
	return N(Round()+extra*(Round()/Slices)) * n
}

// Seeds yields the n seeds from [FirstSeed] on.
func Seeds[N int | uint64](n N) iter.Seq[N] { return MixedSeeds(0, n) }

// MixedSeeds is like [Seeds], but begins with the seeds below fixed in every round. It is for a test that requires
// every kind of event to occur, which fresh seeds could miss by chance.
func MixedSeeds[N int | uint64](fixed, n N) iter.Seq[N] {
	return func(yield func(N) bool) {
		for i := N(0); i < n; i++ {
			seed := i
			if i >= fixed {
				seed += FirstSeed(n)
			}
			if !yield(seed) {
				return
			}
		}
	}
}

// Offset returns where a sweep that takes one case in step starts in this round: from 0 to step-1.
// A sweep in a slice has tried every case after step runs.
func Offset(step int) int {
	// If step and Slices have a common factor, Round()%step alone gives a slice only some of the offsets.
	// So the offsets shift by one whenever both cycles end together.
	cycle := step
	for cycle%Slices != 0 {
		cycle += step
	}
	return (Round() + Round()/cycle) % step
}

// Chosen reports whether this round tries case i of a sweep that takes one case in step.
func Chosen(i, step int) bool { return i%step == Offset(step) }

// Every yields the cases from 0 to n-1 that are [Chosen].
func Every(step, n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := Offset(step); i < n; i += step {
			if !yield(i) {
				return
			}
		}
	}
}
