package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTable adds up notes of two tests, and misses what was not tried.
func TestTable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tally")
	t.Setenv("GRAVEN_TALLY", file)
	for _, l := range least {
		tally.Add(t, l.kind, l.test-2)
	}
	t.Run("skipped", func(t *testing.T) { tally.Skip(t, tally.PowerCuts, 2, "no root") })
	t.Run("skipped", func(t *testing.T) { tally.Skip(t, tally.Kills, 1, "no root") })
	sum := func() (string, error) {
		f, err := os.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		var out strings.Builder
		err = table(&out, f, full)
		return out.String(), err
	}
	_, err := sum()
	if err == nil || strings.Contains(err.Error(), "power cuts") || strings.Count(err.Error(), "too few") != len(least)-1 {
		t.Errorf("two cases short of each kind, of which two power cuts and one kill are skipped: %v", err)
	}
	for _, l := range least {
		tally.Add(t, l.kind, 2)
	}
	out, err := sum()
	if err != nil || !strings.Contains(out, "skipped: TestTable, 2 power cuts: no root\nskipped: TestTable, 1 kills: no root\n2 fault tests skipped\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestSampledTable: a sample needs one case of each kind, and no browser.
func TestSampledTable(t *testing.T) {
	var notes strings.Builder
	for _, l := range least {
		if l.kind != tally.Visits && l.kind != tally.Flips {
			fmt.Fprintf(&notes, `{"kind":%q,"test":"T","n":1}`, l.kind)
		}
	}
	if err := table(io.Discard, strings.NewReader(notes.String()), sampled); err == nil || err.Error() != "0 flipped bits are too few, expected 1" {
		t.Errorf("a sample without flipped bits: %v", err)
	}
	fmt.Fprintf(&notes, `{"kind":%q,"test":"T","n":1}`, tally.Flips)
	if err := table(io.Discard, strings.NewReader(notes.String()), sampled); err != nil {
		t.Error(err)
	}
}
