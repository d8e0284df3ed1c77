package check_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestCheckAudits builds ledgers that hang together and break a rule that only
// a replay can see.
func TestCheckAudits(t *testing.T) {
	big := strings.Repeat("0123456789", 25)
	for what, spoil := range map[string]func(*vaulttest.Script){
		"a condition that does not hold": func(s *vaulttest.Script) {
			tx := &vault.Tx{}
			tx.Put([]byte("a"), vault.Bytes([]byte("2")), vault.PutOptions{If: &record.Cond{Kind: record.Absent}})
			r, err := s.Vault.Encode(tx)
			if err != nil {
				t.Fatal(err)
			}
			cond := r.Ops[0].If
			r.Ops[0].If = nil // the committer does not see it
			g := s.Vault.Committer().NewGroup()
			s.Vault.Committer().Take(g, r)
			r.Ops[0].If = cond
			result := make(chan error, 1)
			s.Vault.Committer().Dispatch(g, result)
			s.Vault.Committer().Persisted(g, nil, <-result)
			if d := <-r.Done; d.Err != nil {
				t.Fatal(d.Err)
			}
		},
		"chunks of another value": func(s *vaulttest.Script) {
			s.Group(s.Stage("big", big))
			e, err := s.Vault.View().Get([]byte("big"))
			if err != nil {
				t.Fatal(err)
			}
			list, err := s.Vault.Ledger().Blocks.ReadList(*e.Chunks)
			if err != nil {
				t.Fatal(err)
			}
			list.Whole = record.IDOf([]byte("another"))
			text := block.AppendList(nil, list)
			tx := vaulttest.Put("forged", "x")
			id := record.IDOf(text)
			tx.Contents()[0] = vault.Bytes(text).Mislabeled(id, 1)
			tx.Ops()[0].Value, tx.Ops()[0].Size, tx.Ops()[0].Chunks = list.Whole, list.Size, &id
			s.Group(tx)
		},
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		s.Group(vaulttest.Put("a", "1"))
		spoil(s)
		s.Close()
		if r := sameWithAnyWorkers(t, mem, true); len(r.Findings) != 1 {
			t.Errorf("%s: check finds %v", what, r.Findings)
		}
	}
}

// TestLogFilesEndWhereTheyMust joins two log files: every line is right, and
// stands where no writer puts it.
func TestLogFilesEndWhereTheyMust(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 40)
	logs := vaulttest.Walk(t, mem, "vaults/main/log")
	var files []string
	for _, name := range logs {
		if strings.HasSuffix(name, ".jsonl") {
			files = append(files, name)
		}
	}
	if len(files) < 3 {
		t.Fatalf("only %d log files", len(files))
	}
	at := len(vaulttest.ReadAll(mem, files[0]))
	vaulttest.Overwrite(t, mem, files[0], int64(at), vaulttest.ReadAll(mem, files[1]))
	if err := mem.Remove(files[1]); err != nil {
		t.Fatal(err)
	}
	r := vaulttest.CheckAll(t, mem, true)
	if len(r.Findings) != 1 || r.Findings[0].Offset != int64(at) {
		t.Errorf("check finds %v, wanted one at offset %d", r.Findings, at)
	}
}

// TestCheckBesideAWriter checks at every crash state of a vault's life without
// the right to write, and beside its writer: honest states are no damage.
func TestCheckBesideAWriter(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.Story(t, mem)
	perPrefix, of := tally.Cases(1, 2, 2), tally.Cases(4, 1, 1)
	born := func(state *fsx.CrashState) bool { return slices.Contains(state.Events, any(vaulttest.Created{})) }
	states := 0
	for state := range vaulttest.Some(of, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(5)}), born) {
		states++
		if r := vaulttest.CheckAll(t, fsx.ReadOnly(state.Disk), true); len(r.Findings) > 0 {
			t.Fatalf("operation %d (%s): %v", state.Prefix, state.Desc, r.Findings)
		}
	}
	tally.Add(t, tally.CrashStates, states)
	if states < 200 {
		t.Errorf("only %d states", states)
	}
	mem = fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	every := tally.RareCases(10, 3, 1, 1)
	for i := range 150 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), strings.Repeat("v", 30)+fmt.Sprint(i)))
		step := [](func() error){s.Vault.Committer().SyncLog, s.Vault.Publisher().SealFull, s.Vault.Publisher().FlushTiles, s.Vault.Publisher().Settle}[i%4]
		if err := step(); err != nil {
			t.Fatal(err)
		}
		if i%3 > 0 && i < 60 || !tally.Chosen(i, every) { // the first tile fills behind the 60th
			continue
		}
		for _, readOnly := range []bool{true, false} {
			store := s.Store
			if readOnly {
				var err error
				o := vaulttest.ScriptOptions()
				o.ReadOnly = true
				if store, err = vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 4), o); err != nil {
					t.Fatal(err)
				}
			}
			r, err := check.Run(context.Background(), store, "main", check.Options{})
			if err != nil || len(r.Findings) > 0 {
				t.Fatalf("step %d, beside %v: %v, %v", i, readOnly, r, err)
			}
			if readOnly {
				_ = store.Close()
			}
		}
	}
	s.Close()
}

// TestCheckBesideNewPages checks beside a writer that writes state pages and removes
// older ones while the check replays: they are no damage, damage of the newest is.
func TestCheckBesideNewPages(t *testing.T) {
	tally.FromCI(t)
	for _, hurt := range []bool{false, true} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		n := 0
		write := func() {
			for range 60 {
				n++
				s.Group(vaulttest.Put(fmt.Sprint("k", n%20), fmt.Sprint(n)))
				if err := s.Vault.Publisher().Settle(); err != nil {
					t.Fatal(err)
				}
			}
		}
		write()
		listed, done := false, false
		disk := &vaulttest.Hooked{Disk: mem, Opened: func(name string) {
			if strings.HasPrefix(name, "vaults/main/state/") {
				listed = true
			} else if listed && !done && strings.HasPrefix(name, "vaults/main/log/") {
				done = true
				write()
				if hurt {
					pages := vaulttest.FilesBelow(t, mem, "vaults/main/state")
					vaulttest.HurtAt(t, mem, pages[len(pages)-1], 60)
				}
			}
		}}
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 8), vaulttest.ReadingOptions())
		if err != nil {
			t.Fatal(err)
		}
		r, err := check.Run(context.Background(), store, "main", check.Options{})
		if err != nil || !done || r.Damaged() != hurt {
			t.Errorf("damaged %v, replayed meanwhile %v: %v, %v", hurt, done, err, r.Findings)
		}
		_ = store.Close()
		s.Close()
	}
}

// TestRebuildSaysWhatWasMissing removes files of index and state, which the open that comes
// first makes again.
func TestRebuildSaysWhatWasMissing(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	for _, lost := range [][]string{{"index"}, {"state"}, {"index", "state"}, {"index/keys/1-00000001.seg"}} {
		disk := mem.Clone()
		for _, name := range lost {
			files := vaulttest.FilesBelow(t, disk, "vaults/main/"+name)
			if files == nil {
				files = []string{"vaults/main/" + name}
			}
			for _, f := range files {
				if err := disk.Remove(f); err != nil {
					t.Fatal(err)
				}
			}
		}
		var said []string
		for _, f := range vaulttest.Rebuild(t, disk).Findings {
			if !f.Mended {
				t.Errorf("%s: not mended: %v", lost, f)
			}
			said = append(said, f.File)
		}
		if !slices.Equal(said, lost) {
			t.Errorf("it speaks of %s, wanted %s", said, lost)
		}
		if again := vaulttest.Rebuild(t, disk).Findings; len(again) > 0 {
			t.Errorf("%s: once more: %v", lost, again)
		}
	}
}

// TestCheckWithoutRights checks what this process may not read: that is no damage.
func TestCheckWithoutRights(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	for _, place := range []string{"open vaults/main/log/", "readdir vaults/main/blocks", "open vaults/main/index/keys/", "open vaults/main/wal/"} {
		disk := fsx.Fault(mem.Clone(), func(c fsx.Call) error {
			if strings.HasPrefix(c.Op+" "+c.Name, place) {
				return fs.ErrPermission
			}
			return nil
		})
		for _, o := range []base.Options{vaulttest.ScriptOptions(), vaulttest.ReadingOptions()} {
			store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 4), o)
			if err != nil {
				t.Fatal(err)
			}
			r, err := check.Run(context.Background(), store, "main", check.Options{})
			if !errors.Is(err, fs.ErrPermission) || errors.Is(err, base.ErrDamaged) {
				t.Errorf("%s: %+v, %v", place, r, err)
			}
			_ = store.Close()
		}
	}
}

// TestCheckWhileSealing checks a vault whose blocks are sealed and dropped while
// the check is under way, after it has chosen how far to look.
func TestCheckWhileSealing(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 100 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), strings.Repeat("v", 30)+fmt.Sprint(i)))
	}
	n := 0
	r, err := check.Run(context.Background(), s.Store, "main", check.Options{Progress: func(_, _ int64) {
		if n++; n == 50 { // the log is being read
			for i := range 60 {
				s.Group(vaulttest.Put(fmt.Sprint("later", i), strings.Repeat("w", 30)+fmt.Sprint(i)))
				if err := s.Vault.Publisher().Settle(); err != nil {
					t.Error(err)
				}
			}
		}
	}})
	if err != nil || len(r.Findings) > 0 {
		t.Errorf("%v, %v", r, err)
	}
	s.Close()
}

// TestCheckOfADamagedBeginning: what cannot be looked at since the log is damaged there
// is no finding of its own.
func TestCheckOfADamagedBeginning(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 40)
	log := "vaults/main/" + vaultdir.LogName(0)
	text := vaulttest.ReadAll(mem, log)
	vaulttest.Overwrite(t, mem, log, int64(bytes.Index(text, []byte(`"actor"`))), []byte(`x`))
	for _, f := range vaulttest.CheckAll(t, mem, true).Findings {
		if strings.Contains(f.What, "no such record") {
			t.Error(f)
		}
	}
}

// TestCheckNamesStrangersInTheLog: also behind the last file that is read.
func TestCheckNamesStrangersInTheLog(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "1"))
	vaulttest.SetFile(t, mem, "vaults/main/log/zzz", []byte("x"))
	r, err := check.Run(context.Background(), s.Store, "main", check.Options{})
	if err != nil || !slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return f.File == "log/zzz" }) {
		t.Errorf("%v, %v", r, err)
	}
}

// TestCheckBesideUnpublishedTiles checks beside a writer, and then after its end,
// between the writing of tiles and the publishing of what they cover.
func TestCheckBesideUnpublishedTiles(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	for i := range 130 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "v"))
	}
	if err := errors.Join(s.Vault.Committer().SyncLog(), s.Vault.Publisher().FlushTiles()); err != nil {
		t.Fatal(err)
	}
	if vaulttest.ReadAll(mem, "vaults/main/tile/0/000") == nil {
		t.Fatal("there is no tile")
	}
	for _, when := range []string{"beside the writer", "after its end"} {
		if r := vaulttest.CheckAll(t, fsx.ReadOnly(mem), true); len(r.Findings) > 0 {
			t.Errorf("%s: %v", when, r.Findings)
		}
		mem.Kill()
	}
}

// TestCheckSaysWhatTheOpenMadeAgain: of all that an open puts right, and once.
func TestCheckSaysWhatTheOpenMadeAgain(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	if _, err := s.SetPolicy(func(p *record.Policy) { p.Classes = append(p.Classes, "other") }); err != nil {
		t.Fatal(err)
	}
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	for _, name := range []string{vaultdir.PolicyFile, vaultdir.LogPub, vaultdir.CosignerPub, "checkpoint"} {
		for what, spoil := range map[string]func(d fsx.Disk){
			"missing": func(d fsx.Disk) {
				if err := d.Remove("vaults/main/" + name); err != nil {
					t.Fatal(err)
				}
			},
			"junk": func(d fsx.Disk) { vaulttest.Overwrite(t, d, "vaults/main/"+name, 3, []byte("\n\n")) },
			"long": func(d fsx.Disk) { vaulttest.Overwrite(t, d, "vaults/main/"+name, 3, make([]byte, 2<<20)) },
		} {
			disk := mem.Clone()
			spoil(disk)
			vaulttest.CheckAll(t, fsx.ReadOnly(disk.Clone()), true)
			r := vaulttest.CheckAll(t, disk, false)
			if len(r.Findings) != 1 || r.Findings[0].File != name || !r.Findings[0].Mended {
				t.Errorf("%s is %s: check finds %v", name, what, r.Findings)
			}
			if what != "missing" && name != vaultdir.PolicyFile && !slices.ContainsFunc(vaulttest.Walk(t, disk, "vaults/main/meta/host/cut"), func(file string) bool {
				return strings.Contains(file, "/"+path.Base(name)+"-")
			}) {
				t.Errorf("%s is %s: it is not set aside", name, what)
			}
			if !bytes.Equal(vaulttest.ReadAll(disk, "vaults/main/"+name), vaulttest.ReadAll(mem, "vaults/main/"+name)) {
				t.Errorf("%s is %s: it is not what it was", name, what)
			}
			if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
				t.Errorf("%s was %s: the next check finds %v", name, what, r.Findings)
			}
		}
	}
}

// TestCheckWithoutCheckpoint checks what lost its checkpoint and cannot publish another:
// all records are looked at, and what is found says the way out.
func TestCheckWithoutCheckpoint(t *testing.T) {
	for _, killed := range []bool{false, true} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, nil)
		s.Group(vaulttest.Put("a", "1"))
		s.Settle()
		s.Group(vaulttest.Put("b", "2"))
		head := s.Vault.View().Head()
		if killed {
			mem.Kill()
		} else {
			s.Close()
		}
		for _, lost := range []string{"wal", "meta/keys/priv", "wal meta/keys/priv"} {
			disk := mem.Clone()
			for _, folder := range strings.Fields("checkpoint " + lost) {
				for _, name := range append(vaulttest.FilesBelow(t, disk, "vaults/main/"+folder), "vaults/main/"+folder) {
					if err := disk.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
						t.Fatal(err)
					}
				}
			}
			r := vaulttest.CheckAll(t, disk, false)
			if r.Size != head.Size || r.Root != head.Root {
				t.Errorf("killed %v, without %s: it speaks of %d records with root %v, there are %d with %v", killed, lost, r.Size, r.Root, head.Size, head.Root)
			}
			if !killed && lost == "wal" { // which holds nothing then
				if r.Damaged() {
					t.Errorf("without %s: %v", lost, r.Findings)
				}
			} else if len(r.Findings) != 1 || r.Findings[0].Mended || !strings.Contains(r.Findings[0].What, "graven adopt") {
				t.Errorf("killed %v, without %s: %v", killed, lost, r.Findings)
			}
		}
	}
}

// TestCheckSaysOnlyWhatWasMade checks a vault that lost its write-ahead log, and so is left
// as it is: nothing that it lacks or has damaged was made again.
func TestCheckSaysOnlyWhatWasMade(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "1"))
	s.Settle()
	mem.Kill()
	for _, name := range append(vaulttest.FilesBelow(t, mem, "vaults/main/wal"), "vaults/main/"+vaultdir.CleanFile) {
		if err := mem.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	vaulttest.Overwrite(t, mem, "vaults/main/checkpoint", 3, []byte("\n\n"))
	for range 2 {
		r := vaulttest.CheckAll(t, mem, false)
		if len(r.Findings) != 2 || r.Findings[0].File != "wal" || r.Findings[1].File != "checkpoint" || slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return f.Mended }) {
			t.Error(r.Findings)
		}
		if notes := strings.Join(notice.Texts(r.Notes), "\n"); !strings.Contains(notes, vaultdir.CleanFile+": ") || strings.Contains(notes, "rebuilt") {
			t.Errorf("it notes %q", notes)
		}
	}
}
