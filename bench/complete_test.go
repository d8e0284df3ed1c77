package main

import (
	"io"
	"math"
	"strings"
	"testing"
)

func TestMeasuringNothingFails(t *testing.T) {
	for name, c := range map[string]struct {
		metrics  []metric
		failures int
	}{
		"no figure":       {nil, 1},
		"a rate of zero":  {[]metric{more("rate", "/s", 0)}, 1},
		"not a number":    {[]metric{less("ratio", "", math.NaN())}, 1},
		"infinite":        {[]metric{more("ratio", "", math.Inf(1))}, 1},
		"a very low rate": {[]metric{more("rate", "/s", 1e-9)}, 0},
		"no CPU time":     {[]metric{less("CPU", "us", 0)}, 0},
	} {
		r := newReport(settings{Peers: []string{"graven", "raw"}, Only: []string{"commit"}})
		r.add("commit", "graven", more("rate", "/s", 1))
		for _, m := range c.metrics {
			r.add("commit", "raw", m)
		}
		r.checkComplete()
		if len(r.Failures) != c.failures {
			t.Errorf("%s: the failures are %q, expected %d", name, r.Failures, c.failures)
		}
	}
}

func TestStrictLeavesNothingOut(t *testing.T) {
	for flags, want := range map[string]string{
		"-peers=raw,tessera -only=load":        "the peer tessera",
		"-peers=raw -only=load,sql":            "the workload sql",
		"-peers=graven -only=size -budget=1ns": "stopped early",
	} {
		var out strings.Builder
		args := append(strings.Fields(flags), "-strict", "-n=300", "-rounds=1", "-dir", t.TempDir())
		err := bench(t.Context(), args, &out, io.Discard)
		if err == nil || !strings.Contains(err.Error()+out.String(), want) {
			t.Errorf("%s: got %v, expected a failure with %q\n%s", flags, err, want, &out)
		}
	}
}
