package check_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// checkOnScratch checks a store that it may not write to, with little memory. It reports whether scratch was given up.
func checkOnScratch(t *testing.T, mem *fsx.Mem, scratch fsx.Disk) (report *check.Report, inMemory bool) {
	t.Helper()
	o := vaulttest.ScriptOptions()
	o.ReadOnly, o.StateBytes = true, 1
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(fsx.ReadOnly(mem), 4), o)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	report, err = check.Run(t.Context(), store, "main", check.Options{Scratch: scratch})
	if err != nil {
		t.Fatal(err)
	}
	return report, slices.ContainsFunc(notice.Texts(report.Notes), func(note string) bool { return strings.Contains(note, "in memory") })
}

func TestFailingScratchIsNoDamage(t *testing.T) {
	mem := manyBatches(t)
	want, _ := checkOnScratch(t, mem, nil)
	healthy := fsx.Fault(fsx.NewMem(), nil)
	if got, _ := checkOnScratch(t, mem, healthy); fmt.Sprint(got) != fmt.Sprint(want) || healthy.Calls() < 100 {
		t.Fatalf("after %d calls the report is\n%+v\ninstead of\n%+v", healthy.Calls(), got, want)
	}
	repeated, cases := 0, tally.Cases(8, 30, 300)
	for i := range cases {
		call, fault := 1+i*healthy.Calls()/cases, []error{fsx.ErrNoSpace, fsx.ErrIO}[i%2]
		got, inMemory := checkOnScratch(t, mem, fsx.Fault(fsx.NewMem(), fsx.FailCall(call, fault, i%3 == 0)))
		if len(got.Findings) > 0 || got.State != want.State || got.Artifacts != want.Artifacts {
			t.Errorf("%v at call %d gives %+v", fault, call, got)
		}
		if inMemory {
			repeated++
		}
	}
	if repeated == 0 {
		t.Error("no check was repeated in memory")
	}
}
