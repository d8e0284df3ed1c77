package main

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestSlicesTogetherRequireEveryMinimum(t *testing.T) {
	text, err := os.ReadFile("../../../../.ci/slices")
	if err != nil {
		t.Fatal(err)
	}
	sums := counts{}
	for _, line := range regexp.MustCompile(`(?m)^at_least '(.*)'$`).FindAllSubmatch(text, -1) {
		share, err := parseCounts(string(line[1]))
		if err != nil {
			t.Fatal(err)
		}
		for kind, n := range share {
			sums[kind] += n
		}
	}
	for kind, n := range full.required() {
		if sums[kind] < n {
			t.Errorf("the steps in .ci/slices require %d %s together, expected at least %d", sums[kind], kind, n)
		}
	}
}

func TestShareOfAStep(t *testing.T) {
	for text, passes := range map[string]bool{
		"kills=5": true, "kills=6": false, "kills=5, power cuts=1": false, "kils=5": false, "kills": false, "kills=0": false,
	} {
		share, err := parseCounts(text)
		if err == nil {
			err = table(io.Discard, strings.NewReader(`{"kind":"kills","test":"T","n":5}`), share)
		}
		if (err == nil) != passes {
			t.Errorf("five kills, with %q required: %v", text, err)
		}
	}
}
