package check_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/pipeline"
)

func checkWith(t *testing.T, mem *fsx.Mem, workers int, o base.Options) *check.Report {
	t.Helper()
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(mem, 4), o)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	report, err := check.Run(pipeline.WithWorkers(t.Context(), workers), store, "main", check.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// sameWithAnyWorkers returns the report on a store, which must not depend on the number of workers.
func sameWithAnyWorkers(t *testing.T, mem *fsx.Mem, readOnly bool) *check.Report {
	t.Helper()
	o := vaulttest.ScriptOptions()
	o.ReadOnly, o.StateBytes = readOnly, 32<<20
	before := mem.Clone()
	want := checkWith(t, mem, 1, o)
	for _, workers := range []int{2, 16} {
		if got := checkWith(t, before.Clone(), workers, o); fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
			t.Errorf("%d workers report\n%+v\nand one reports\n%+v", workers, got, want)
		}
	}
	if readOnly {
		got, inMemory := checkOnScratch(t, before.Clone(), fsx.NewMem())
		needlessly := inMemory && !want.Damaged()
		if needlessly || got.Damaged() != want.Damaged() || got.State != want.State {
			t.Errorf("on a borrowed disk the report is\n%+v\ninstead of\n%+v", got, want)
		}
	}
	o.StateBytes = 1 // every table is set aside, and every commit writes state pages
	if got := checkWith(t, before, 2, o); got.Damaged() != want.Damaged() || got.State != want.State {
		t.Errorf("with little memory the report is\n%+v\ninstead of\n%+v", got, want)
	}
	return want
}

// manyBatches is a vault whose log and op lines take many steps of the pipeline.
func manyBatches(t *testing.T) *fsx.Mem {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) {
		vaulttest.Small(g)
		g.RunRecords, g.RunOps, g.BlockBytes, g.FileRecords = 1000, 500, 60_000, 400
	})
	for group := range 10 {
		txs := []*vault.Tx{vaulttest.Wide(fmt.Sprint("wide", group%7, "/"), 150), s.Stage("big", strings.Repeat(fmt.Sprint(group, "/"), 150))}
		for i := range 50 {
			txs = append(txs, vaulttest.Put(fmt.Sprint("key", i*group), fmt.Sprint(i, group)))
		}
		s.Group(txs...)
		s.Settle()
	}
	s.Close()
	return mem
}

func TestWorkersFindTheSame(t *testing.T) {
	large := manyBatches(t)
	folders := []string{"log", "blocks/sealed", "blocks/open", "index", "state", "tile", "valueindex", "termindex"}
	for seed := range tally.Seeds(uint64(tally.Cases(12, 40, 600))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, mem := rand.New(rand.NewPCG(seed, 3)), large.Clone()
			if seed%4 > 0 {
				mem, _ = vaulttest.RandomLife(t, seed)
			}
			hurt, intact := 0, map[string][]byte{}
			for range seed % 3 {
				folder := folders[r.IntN(len(folders))]
				files := slices.DeleteFunc(vaulttest.Walk(t, mem, "vaults/main"), func(name string) bool {
					return !strings.HasPrefix(name, "vaults/main/"+folder+"/")
				})
				if len(files) == 0 {
					continue
				}
				name := files[r.IntN(len(files))]
				primary := strings.HasSuffix(name, ".jsonl") || folder == "blocks/sealed"
				if primary && intact[name] == nil {
					intact[name] = vaulttest.ReadAll(mem, name)
				}
				vaulttest.HurtAt(t, mem, name, r.Int64N(int64(len(vaulttest.ReadAll(mem, name)))))
				t.Log("damaged", name)
				hurt++
			}
			report := sameWithAnyWorkers(t, mem, r.IntN(3) == 0)
			if hurt == 0 && len(report.Findings) > 0 {
				t.Errorf("an intact vault has findings: %v", report.Findings)
			}
			for name, want := range intact { // startup completes a block whose seal is not recorded yet
				if !report.Damaged() && !bytes.Equal(vaulttest.ReadAll(mem, name), want) {
					t.Errorf("the damage of %s was not found: %+v", name, report)
				}
			}
		})
	}
}

// The time left is estimated from the progress, so the replay of wide transactions must have its share.
func TestProgressIsEven(t *testing.T) {
	store, _ := vaulttest.OpenMain(t, manyBatches(t), vaulttest.ScriptOptions())
	defer store.Close()
	var last, all int64
	_, err := check.Run(t.Context(), store, "main", check.Options{Progress: func(done, total int64) {
		if done < last || done-last > total/5 {
			t.Errorf("from %d to %d of %d", last, done, total)
		}
		last, all = done, total
	}})
	if err != nil || last != all || all == 0 {
		t.Errorf("ended at %d of %d: %v", last, all, err)
	}
}

// Small values make the tables of blocks a large part of what is read, which must not take the replay's share.
func TestProgressEndsWithTheReplay(t *testing.T) {
	store, _ := vaulttest.OpenMain(t, manyBatches(t), vaulttest.ScriptOptions())
	defer store.Close()
	complete := 0
	_, err := check.Run(t.Context(), store, "main", check.Options{Progress: func(done, total int64) {
		if done == total {
			complete++
		}
	}})
	if err != nil || complete != 1 {
		t.Errorf("the progress was complete in %d reports: %v", complete, err)
	}
}
