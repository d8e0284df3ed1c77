package check_test

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/savedrun"
	"graven/internal/storage/segment"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/cache"
)

// forgeSegment renames the last key in the first segment of a level. The file keeps its length and gets valid checksums,
// so only a comparison with the log can tell. It returns the file and the offset of the first byte that changed.
func forgeSegment(t *testing.T, disk fsx.Disk, id record.VaultID, level uint64) (file string, changedAt int) {
	t.Helper()
	file = fmt.Sprintf("index/keys/%d-00000000.seg", level)
	f, err := disk.Open(mainFolder+file, fsx.Read)
	must(t, err)
	defer f.Close()
	r, err := segment.Open(f, file, segment.Header{Version: segment.Newest, Vault: id, Table: "keys", Level: level}, 0, cache.NewPages(1<<20))
	must(t, err)
	rows := func() iter.Seq2[segment.Row, error] {
		return func(yield func(segment.Row, error) bool) {
			left := r.Rows()
			for row, err := range segment.Merge([]*segment.Reader{r})() {
				if left--; left == 0 {
					row.Key = slices.Clone(row.Key)
					row.Key[len(row.Key)-1]++
				}
				if !yield(row, err) {
					return
				}
			}
		}
	}
	var forged bytes.Buffer
	err = segment.Write(&forged, r.Header(), r.Summary(), segment.Filter{Keys: r.Keys()}, rows)
	must(t, err)
	intact := vaulttest.ReadAll(disk, mainFolder+file)
	if forged.Len() != len(intact) {
		t.Fatalf("the forged segment has %d bytes, expected %d", forged.Len(), len(intact))
	}
	for intact[changedAt] == forged.Bytes()[changedAt] {
		changedAt++
	}
	vaulttest.SetFile(t, disk, mainFolder+file, forged.Bytes())
	return file, changedAt
}

// withRuns returns a closed vault whose log has some complete runs, each with so many new keys.
func withRuns(t *testing.T, runs, keys int) (*fsx.Mem, record.VaultID) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { g.RunOps = uint64(keys) })
	defer s.Close()
	for run := range runs {
		var pairs []string
		for key := range keys {
			pairs = append(pairs, fmt.Sprintf("%03d/%03d/%0500d", run, key, 0), "value")
		}
		s.Group(vaulttest.Put(pairs...))
		s.Settle()
	}
	return mem, s.Vault.Ledger().Genesis.Vault
}

func TestCheckComparesASegmentToItsEnd(t *testing.T) {
	const piece = 32 << 10 // what a check compares at a time
	mem, id := withRuns(t, 1, 140)
	file, changedAt := forgeSegment(t, mem, id, 0)
	if size := len(vaulttest.ReadAll(mem, mainFolder+file)); changedAt < 2*piece || changedAt/piece != size/piece {
		t.Fatalf("byte %d of %d has changed, expected one in the last of at least three pieces", changedAt, size)
	}
	expectFinding(t, vaulttest.CheckAll(t, mem, false), file, "but the log gives")
}

func TestCheckComparesAMergedSegment(t *testing.T) {
	mem, id := withRuns(t, 17, 2)
	file, _ := forgeSegment(t, mem, id, 1)
	expectFinding(t, vaulttest.CheckAll(t, mem, false), file, "but the log gives")
}

// The saved run gets the keys of another history, and a valid checksum.
func TestCheckComparesTheTablesOfTheSavedRun(t *testing.T) {
	saveRun := func(key string) (*fsx.Mem, *savedrun.File) {
		mem, o := fsx.NewMem(), vaulttest.ScriptOptions()
		o.SaveOps = 1
		vaulttest.NewScript(t, mem, nil).Close()
		store, v := vaulttest.OpenMain(t, mem, o)
		_, err := vaulttest.CommitGroup(v, vaulttest.Put(key, "value"))
		must(t, err)
		must(t, store.Close())
		run, err := savedrun.Parse(vaulttest.ReadAll(mem, mainFolder+ledger.SavedRunFile))
		must(t, err)
		return mem, run
	}
	mem, run := saveRun("a")
	_, other := saveRun("b")
	copy(run.Part("keys"), other.Part("keys"))
	vaulttest.SetFile(t, mem, mainFolder+ledger.SavedRunFile, savedrun.Append(nil, run))
	expectFinding(t, vaulttest.CheckAll(t, mem, false), ledger.SavedRunFile, "does not match the log")
}
