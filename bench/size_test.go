package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

// The size workload stops without a failure when time or disk space runs out, and says which.
func TestSizeStops(t *testing.T) {
	for limit, reason := range map[string]string{
		"-budget=1ns":              "time budget",
		"-keep-free=1000000000000": "MB free",
	} {
		var out strings.Builder
		args := []string{"-n=3000", "-rounds=1", "-peers=graven", "-only=size", "-dir", t.TempDir(), limit}
		if err := bench(t.Context(), args, &out, io.Discard); err != nil {
			t.Fatalf("%s: %v", limit, err)
		}
		if got := out.String(); !strings.Contains(got, "stopped at 0 of 3000 keys") || !strings.Contains(got, reason) {
			t.Errorf("%s: expected a note about %q in\n%s", limit, reason, got)
		}
	}
}

// Each stage has its figures, and the commits are compared at a third of the keys.
func TestSizeStages(t *testing.T) {
	s, err := parse([]string{"-n=3000", "-rounds=1", "-phase=5ms", "-peers=graven", "-only=size", "-keep-free=0", "-dir", t.TempDir()}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	r, err := measure(t.Context(), s, io.Discard)
	if err != nil || len(r.Failures)+len(r.Notes) > 0 {
		t.Fatalf("error %v, report %+v", err, r)
	}
	for _, want := range []string{
		"100 keys: load", "1000 keys: open after a close", "3000 keys: find, p99",
		"256 writers at 10 keys", "256 writers at 1000 keys", "256 writers, large / small",
	} {
		if !slices.ContainsFunc(r.Rows, func(o *row) bool { return o.Case == want }) {
			t.Errorf("no figure %q", want)
		}
	}
}
