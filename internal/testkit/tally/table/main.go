// Command table adds up what the tests of a run tried to break, and fails if that was too
// little to mean anything:
//
//	go run ./internal/testkit/tally/table [-sample | -deep | -least KIND=N,...] FILE
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"graven/internal/testkit/tally"
)

// least is how many cases of a kind a run must have, in `make test-faults` and in `make test-deep`.
// What tests skipped, with a reason, may be missing.
var least = []struct {
	kind       tally.Kind
	test, deep int
}{
	{tally.CrashStates, 20_000, 100_000},
	{tally.FailedCalls, 2_000, 2_000},
	{tally.FullDisks, 20, 20},
	{tally.Flips, 65_000, 500_000},
	{tally.Exchanges, 500, 500},
	{tally.Forgeries, 200_000, 1_000_000},
	{tally.Kills, 50, 1_000},
	{tally.PowerCuts, 10, 200},
	{tally.Histories, 500, 1_500},
	{tally.PlantedBugs, 192, 252},
	{tally.Visits, 33, 33},
}

// releaseFlips is the least for flipped bits in `make test-release`, which flips all eight bits under a hash too.
const releaseFlips = 130_000

// sampledKinds are the faults of `make test`. The others need root, a browser or a second build.
var sampledKinds = []tally.Kind{tally.CrashStates, tally.FailedCalls, tally.Flips, tally.Exchanges, tally.Forgeries, tally.Kills, tally.Histories}

// depth is how much a run must have tried.
type depth int

const (
	sampled depth = iota // make test
	full                 // make test-faults
	release              // make test-release
	deepest              // make test-deep
)

// counts has a number of cases for some kinds.
type counts map[tally.Kind]int

func (d depth) required() counts {
	required := counts{}
	for _, l := range least {
		want := l.test
		switch {
		case d == deepest:
			want = l.deep
		case d == release && l.kind == tally.Flips:
			want = releaseFlips
		case d == sampled && !slices.Contains(sampledKinds, l.kind):
			continue
		case d == sampled:
			want = 1
		}
		required[l.kind] = want
	}
	return required
}

// parseCounts reads a list such as "kills=50, power cuts=10".
func parseCounts(text string) (counts, error) {
	parsed, known := counts{}, full.required()
	for item := range strings.SplitSeq(text, ",") {
		kind, number, _ := strings.Cut(strings.TrimSpace(item), "=")
		n, err := strconv.Atoi(number)
		if err != nil || n < 1 || known[tally.Kind(kind)] == 0 {
			return nil, fmt.Errorf("%q is not a kind of fault with a number, such as %s=50", item, tally.Kills)
		}
		parsed[tally.Kind(kind)] = n
	}
	return parsed, nil
}

func main() {
	deep := flag.Bool("deep", false, "hold the run against what a deep one must have")
	sample := flag.Bool("sample", false, "require one case of each kind that needs only Go, as make test does")
	var share counts
	flag.Func("least", "require these numbers of cases, as a step of .ci/slices does", func(text string) (err error) {
		share, err = parseCounts(text)
		return err
	})
	flag.Parse()
	if flag.NArg() != 1 || flag.NFlag() > 1 {
		fmt.Fprintln(os.Stderr, "usage: table [-sample | -deep | -least KIND=N,...] FILE")
		os.Exit(2)
	}
	f, err := os.Open(flag.Arg(0))
	if err == nil {
		defer f.Close()
		depth := full
		if *deep {
			depth = deepest
		} else if *sample {
			depth = sampled
		} else if tally.Release() {
			depth = release
		}
		if share == nil {
			share = depth.required()
		}
		err = table(os.Stdout, f, share)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "tally:", err)
		os.Exit(1)
	}
}

// table writes a row for each kind, and returns what is missing.
func table(w io.Writer, notes io.Reader, required counts) error {
	sums, skipped := map[tally.Kind]int{}, map[tally.Kind]int{}
	tests, skips := map[tally.Kind][]string{}, []string{}
	for dec := json.NewDecoder(notes); ; {
		var n tally.Note
		if err := dec.Decode(&n); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		test, _, _ := strings.Cut(n.Test, "/")
		if n.Skip != "" {
			skipped[n.Kind] += n.N
			skips = append(skips, fmt.Sprintf("%s, %d %s: %s", test, n.N, n.Kind, n.Skip))
			continue
		}
		if test == "TestPlantedBugs" { // each subsystem is a subtest, whose name has its share
			test = strings.ReplaceAll(path.Base(n.Test), "_", " ")
		}
		sums[n.Kind] += n.N
		if !slices.Contains(tests[n.Kind], test) {
			tests[n.Kind] = append(tests[n.Kind], test)
		}
	}
	var missing []error
	fmt.Fprintf(w, "| %-15s | %9s | %9s | tests |\n| --- | ---: | ---: | --- |\n", "faults", "tried", "at least")
	for _, l := range least {
		want := required[l.kind]
		if want == 0 && sums[l.kind] == 0 {
			continue
		}
		slices.Sort(tests[l.kind])
		fmt.Fprintf(w, "| %-15s | %9d | %9d | %s |\n", l.kind, sums[l.kind], want, strings.Join(tests[l.kind], ", "))
		if sums[l.kind]+skipped[l.kind] < want {
			missing = append(missing, fmt.Errorf("%d %s are too few, expected %d", sums[l.kind], l.kind, want-skipped[l.kind]))
		}
	}
	for _, s := range skips {
		fmt.Fprintf(w, "skipped: %s\n", s)
	}
	fmt.Fprintf(w, "%d fault tests skipped\n", len(skips))
	return errors.Join(missing...)
}
