package scrub_test

import (
	"testing"

	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestEveryExchange exchanges each file of a small vault with each other one, and puts
// every file of another vault into the place of each. It ends as in TestRot.
func TestEveryExchange(t *testing.T) {
	step := tally.RareCases(31, 3, 1, 1)
	cases, sums := 0, map[string]int{}
	for _, killed := range []bool{false, true} {
		mem, want := smallStory(t, 1, killed)
		other, _ := smallStory(t, 2, killed)
		tried := 0
		try := func(file string, b []byte, what, twin string) {
			a := vaulttest.ReadAll(mem, file)
			if tried++; string(a) == string(b) || !tally.Chosen(tried, step) {
				return
			}
			disk, harmed := mem.Clone(), []string{file}
			vaulttest.SetFile(t, disk, file, b)
			if what == "exchanged with" {
				vaulttest.SetFile(t, disk, twin, a)
				harmed = append(harmed, twin)
			}
			reader := tried/step%2 == 0
			ending, err := endingOf(&want, disk, what, string(a), reader, harmed...)
			if sums[ending]++; err != nil && sums[ending] <= 20 {
				t.Errorf("killed %v, read first %v: %s %s %s: %s: %v", killed, reader, file, what, twin, ending, err)
			}
			cases++
		}
		files := vaulttest.Walk(t, mem, "vaults/main")
		for i, file := range files {
			for _, twin := range files[i+1:] {
				try(file, vaulttest.ReadAll(mem, twin), "exchanged with", twin)
			}
			for _, twin := range vaulttest.Walk(t, other, "vaults/main") {
				try(file, vaulttest.ReadAll(other, twin), "replaced by another vault's", twin)
			}
		}
	}
	t.Logf("%v", sums)
	tally.Add(t, tally.Exchanges, cases)
}
