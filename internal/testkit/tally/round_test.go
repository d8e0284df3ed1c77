package tally

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func setRound(t *testing.T, round int) {
	before := Round
	t.Cleanup(func() { Round = before })
	Round = func() int { return round }
}

func TestEverySliceReachesEveryCase(t *testing.T) {
	const cases = 100
	for step := 1; step <= 40; step++ {
		for slice := range Slices {
			var tried [cases]int
			for run := range step {
				setRound(t, slice+run*Slices)
				for i := range Every(step, cases) {
					if Chosen(i, step) {
						tried[i]++
					}
				}
			}
			if slices.Min(tried[:]) != 1 || slices.Max(tried[:]) != 1 {
				t.Errorf("step %d in slice %d: expected each case once, got %v", step, slice, tried)
			}
		}
	}
}

func TestRoundsShareNoSeed(t *testing.T) {
	var ranges []int
	single := map[uint64]bool{}
	for round := range 3 {
		setRound(t, round)
		ranges = slices.AppendSeq(ranges, Seeds(2))
		single[Seed(1)] = true
		single[Seed(2)] = true
	}
	if !slices.Equal(ranges, []int{0, 1, 2, 3, 4, 5}) || len(single) != 6 {
		t.Errorf("three rounds got the seeds %v and %v", ranges, single)
	}
}

func TestMixedSeeds(t *testing.T) {
	setRound(t, 2)
	if seeds := slices.Collect(MixedSeeds(2, 4)); !slices.Equal(seeds, []int{0, 1, 10, 11}) {
		t.Errorf("got %v", seeds)
	}
}

func TestSliceGetsEvenAndOddSeeds(t *testing.T) {
	setRound(t, 1)
	first := FirstSeed(1)
	setRound(t, 1+Slices)
	if second := FirstSeed(1); first%2 == second%2 {
		t.Errorf("two runs got the seeds %d and %d", first, second)
	}
}

func TestSlicesMatchTheTable(t *testing.T) {
	table, err := os.ReadFile("../../../.ci/slices")
	if n := strings.Count(string(table), "\nslice ") - 1; err != nil || n != Slices {
		t.Errorf(".ci/slices has the core and %d slices, but Slices is %d (error: %v)", n, Slices, err)
	}
}

func TestReadRound(t *testing.T) {
	for _, c := range []struct {
		variable, file string
		round          int
		complaint      string
	}{
		{"", "7\n", 7, ""},
		{"", "08\r\n", 8, ""},
		{"0", "7\n", 0, ""},
		{"-1", "7\n", 0, `GRAVEN_TEST_ROUND is "-1"`},
		{"", "", 0, `round is ""`},
		{"", "7\n8\n", 0, `round is "7\n8"`},
	} {
		top := t.TempDir()
		if err := os.Mkdir(filepath.Join(top, ".ci"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(top, ".ci", "round"), []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		round, err := readRound(c.variable, filepath.Join(top, "some", "package"))
		if round != c.round || (err == nil) != (c.complaint == "") || err != nil && !strings.Contains(err.Error(), c.complaint) {
			t.Errorf("%+v: got %d, %v", c, round, err)
		}
	}
}
