package backup

import (
	"slices"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

func TestSampleReachesEveryByteInTurn(t *testing.T) {
	const size, budget, total = 10, 4, 3 * 10
	names := []string{"blocks/open/main-00000000.blk", "log/log-0000000000000000.jsonl", "log/log-0000000000000001.jsonl"}
	content := []byte("0123456789")
	for damaged := -1; damaged < total; damaged++ {
		disk, m := fsx.NewMem(), &Manifest{}
		dir := fsx.NewDir(disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Replace}})
		for i, name := range names {
			text := append(slices.Clone(content), "of an interrupted backup"...)
			if damaged >= 0 && damaged/size == i {
				text[damaged%size]++
			}
			if err := dir.Replace(name, text); err != nil {
				t.Fatal(err)
			}
			m.Files = append(m.Files, backedUp{Name: name, Hash: record.IDOf(content), Size: size, Grows: true})
		}
		if whole := sampleIsDamaged(t.Context(), disk, m, func(int64) int64 { return total }); whole != (damaged >= 0) {
			t.Errorf("byte %d: a run that covers all finds damage: %v", damaged, whole)
		}
		if noted, _ := dir.Exists(sampleFile); noted {
			t.Fatal("a backup that one run covers has a position")
		}
		// Damage shows in the run that reaches the end of its file.
		want, found := 0, 0
		if damaged >= 0 {
			want = ((damaged/size+1)*size + budget - 1) / budget
		}
		for run := 1; run <= 2*total && found == 0; run++ {
			if sampleIsDamaged(t.Context(), disk, m, func(int64) int64 { return budget }) {
				found = run
			}
		}
		if found != want {
			t.Errorf("byte %d: found in run %d, expected %d", damaged, found, want)
		}
	}
}

func TestSampleBudget(t *testing.T) {
	for total, want := range map[int64]int64{0: 32 << 20, 1 << 30: 32 << 20, 2 << 30: 64 << 20, 32 << 30: 1 << 30, 1 << 40: 1 << 30} {
		if got := sampleBudget(total); got != want {
			t.Errorf("%d bytes: the budget is %d, expected %d", total, got, want)
		}
	}
}
