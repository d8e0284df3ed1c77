package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/savedrun"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

const savedRunFile = "vaults/main/" + ledger.SavedRunFile

func savingOptions() base.Options {
	o := vaulttest.ScriptOptions()
	o.SaveOps = 1
	return o
}

// reopenSaving opens a script's store so that its close saves even a single op.
func reopenSaving(s *vaulttest.Script) {
	s.T.Helper()
	var err error
	if s.Store, err = vaulttest.Open(context.Background(), s.Host, savingOptions()); err != nil {
		s.T.Fatal(err)
	}
	s.Vault = s.Main()
}

func newSaving(t *testing.T, d fsx.Disk, genesis func(*record.Genesis)) *vaulttest.Script {
	s := vaulttest.NewScript(t, d, genesis)
	s.Close()
	reopenSaving(s)
	return s
}

// shortRuns ends a run with every fourth group of mixedGroup, and fills a block a little sooner.
func shortRuns(g *record.Genesis) { g.RunOps, g.BlockBytes, g.Shards = 10, 50000, 1 }

// mixedGroup writes a new key, an old key, and a value that is stored already.
func mixedGroup(word string, i int) *vault.Tx {
	tx := vaulttest.Put(fmt.Sprint(word, i), bigValue(i), "old", bigValue(100+i), fmt.Sprint("again", i), bigValue(i/2))
	tx.ID = fmt.Sprint("id", i)
	return tx
}

// truthBytesRead is how much of the log and the blocks one open and close of the vault reads.
func truthBytesRead(t *testing.T, d fsx.Disk, o base.Options) int64 {
	var n atomic.Int64
	store, _ := vaulttest.OpenMain(t, fsx.Fault(d, func(c fsx.Call) error {
		if c.Op == "read" && (strings.Contains(c.Name, "/blocks/") || strings.Contains(c.Name, "/log/") && !strings.Contains(c.Name, "/index/")) {
			n.Add(int64(c.Len))
		}
		return nil
	}), o)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return n.Load()
}

func TestOpenSkipsSavedRun(t *testing.T) {
	mem, copied := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	var pairs []string
	for i := range 1024 {
		pairs = append(pairs, fmt.Sprint("k", i), bigValue(i)[:2000])
	}
	s.Group(vaulttest.Put(pairs...))
	s.Backup(copied, backup.Options{})
	s.Close()
	restored, err := vaulttest.Restored(backup.In(copied), false)
	if err != nil {
		t.Fatal(err)
	}
	if vaulttest.ReadAll(restored, savedRunFile) == nil {
		t.Error("the restored vault has no saved run")
	}
	reading, writing := truthBytesRead(t, mem, vaulttest.ReadingOptions()), truthBytesRead(t, mem, vaulttest.ScriptOptions())
	vaulttest.Remove(t, mem, ledger.SavedRunFile)
	if all := truthBytesRead(t, mem, vaulttest.ScriptOptions()); all < 5*max(reading, writing) {
		t.Errorf("%d bytes were read without the file; with it a reader read %d and a writer %d", all, reading, writing)
	}
	if n := truthBytesRead(t, mem, vaulttest.ReadingOptions()); n != reading {
		t.Errorf("%d bytes were read after a writer closed the vault, expected %d", n, reading)
	}
}

func TestFewWritesLeaveSavedRun(t *testing.T) {
	mem := fsx.NewMem()
	s := newSaving(t, mem, nil)
	s.Group(putValues(0, 2))
	s.Close()
	o := vaulttest.ScriptOptions()
	o.SaveOps = 3
	var rewritten []int
	for i := 1; i <= 7; i++ {
		before := vaulttest.ReadAll(mem, savedRunFile)
		store, v := vaulttest.OpenMain(t, mem, o)
		if _, err := vaulttest.CommitGroup(v, vaulttest.Put("k", fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(before, vaulttest.ReadAll(mem, savedRunFile)) {
			rewritten = append(rewritten, i)
		}
	}
	if !slices.Equal(rewritten, []int{3, 6}) {
		t.Errorf("the file was rewritten after the puts %v, expected 3 and 6", rewritten)
	}
}

// restarts writes several runs and blocks, with a restart after each group, and returns the files and all answers.
// change gets the saved runs so far, and returns the one that the next startup finds.
func restarts(t *testing.T, word string, change func(files [][]byte) []byte) (all map[string]string, files [][]byte) {
	mem := fsx.NewMem()
	s := newSaving(t, mem, shortRuns)
	var answers []string
	for i := range 9 {
		tx := mixedGroup(word, i)
		first := s.Group(tx)[0]
		s.Close()
		files = append(files, vaulttest.ReadAll(mem, savedRunFile))
		vaulttest.SetFile(t, mem, savedRunFile, append([]byte{}, change(files)...))
		reopenSaving(s)
		if notes := s.Vault.Status().Notes; len(notes) > 0 {
			t.Errorf("notes after group %d: %q", i, notes)
		}
		if again := s.Group(tx)[0]; again.Seq != first.Seq {
			t.Errorf("the transaction of record %d was committed again as record %d", first.Seq, again.Seq)
		}
		answers = append(answers, vaulttest.SaysOf(t, s.Vault)...)
	}
	s.Close()
	all = vaulttest.LedgerOf(t, mem)
	all["answers"] = strings.Join(answers, "\n")
	return all, files
}

// Whatever the file holds, the vault gives the same answers and writes the same log, blocks and index as without it.
func TestSavedRunChangesNothing(t *testing.T) {
	tally.FromCI(t)
	newest := func(files [][]byte) []byte { return bytes.Clone(files[len(files)-1]) }
	want, wantFiles := restarts(t, "a", func([][]byte) []byte { return nil })
	_, others := restarts(t, "b", newest) // the same vault id and positions, but another history
	for name, change := range map[string]func([][]byte) []byte{
		"intact":          newest,
		"stale":           func(files [][]byte) []byte { return files[max(0, len(files)-2)] },
		"oldest":          func(files [][]byte) []byte { return files[0] },
		"from the future": func(files [][]byte) []byte { return wantFiles[min(len(files), len(wantFiles)-1)] },
		"other history":   func(files [][]byte) []byte { return others[len(files)-1] },
		"flipped bit": func(files [][]byte) []byte {
			b := newest(files)
			if len(b) > 0 {
				b[len(b)*len(files)/11] ^= 4
			}
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, files := restarts(t, "a", change)
			if !maps.Equal(got, want) {
				t.Error("the files or the answers differ from those of a vault without a saved run")
			}
			if !slices.EqualFunc(files, wantFiles, bytes.Equal) {
				t.Error("the saved runs differ from those that follow a full replay")
			}
		})
	}
}

func TestCheckComparesSavedRun(t *testing.T) {
	mem := fsx.NewMem()
	s := newSaving(t, mem, nil)
	s.Group(vaulttest.Put("key", "value"))
	s.Close()
	f, err := savedrun.Parse(vaulttest.ReadAll(mem, savedRunFile))
	if err != nil {
		t.Fatal(err)
	}
	intact := savedrun.Append(nil, f)
	f.Ops++
	vaulttest.SetFile(t, mem, savedRunFile, savedrun.Append(nil, f))
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 9), savingOptions())
	if err != nil {
		t.Fatal(err)
	}
	report, err := check.Run(context.Background(), store, "main", check.Options{})
	if err != nil || len(report.Findings) != 1 || report.Findings[0].File != ledger.SavedRunFile || !report.Findings[0].Mended {
		t.Errorf("%+v, %v", report, err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(vaulttest.ReadAll(mem, savedRunFile), intact) {
		t.Error("the file was not rebuilt")
	}
}

// The power fails while the file is written and rewritten, and while the run that began with it is sealed.
func TestCrashWithSavedRun(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	s := newSaving(t, mem, shortRuns)
	s.Group(mixedGroup("k", 0), mixedGroup("k", 1))
	mem.Record()
	s.Close()
	for i := 2; i < 4; i++ {
		reopenSaving(s)
		s.Group(mixedGroup("k", i))
		s.Close()
	}
	o := fsx.CrashOptions{MaxPerPrefix: 3, Seed: 1}
	every := max(1, mem.CountCrashStates(o).States/tally.Cases(40, 400, 4000))
	states := vaulttest.Some(every, mem.CrashStates(o), func(*fsx.CrashState) bool { return true })
	vaulttest.EachCut(t, states, func(state *fsx.CrashState, _ int) error {
		ctx := context.Background()
		for range 2 { // the second startup uses the file that the first one leaves
			store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(state.Disk, 5), savingOptions())
			if err != nil {
				return err
			}
			report, err := check.Run(ctx, store, "main", check.Options{})
			if err == nil && (report.Damaged() || strings.Contains(fmt.Sprint(report.Findings), ledger.SavedRunFile)) {
				err = fmt.Errorf("check finds %v", report.Findings)
			}
			if err := errors.Join(err, store.Close()); err != nil {
				return err
			}
		}
		return nil
	})
}
