package vault_test

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/catalogue"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

const catalogueFolder = vaulttest.MainVault + "/" + catalogue.Folder

func catalogueFiles(d fsx.Disk) map[string][]byte {
	files := map[string][]byte{}
	entries, _ := d.ReadDir(catalogueFolder)
	for _, e := range entries {
		files[catalogueFolder+"/"+e.Name] = vaulttest.ReadAll(d, catalogueFolder+"/"+e.Name)
	}
	return files
}

func replaceCatalogue(t *testing.T, d fsx.Disk, files map[string][]byte) {
	t.Helper()
	dir := fsx.NewDir(fsx.Under(d, vaulttest.MainVault), fsx.VaultRules())
	if err := dir.DiscardAll(catalogue.Folder); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := dir.Replace(strings.TrimPrefix(name, vaulttest.MainVault+"/"), content); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCatalogueChangesNoAnswer goes on with the same vault under each state of its catalogue. The ledgers must stay equal
// byte for byte, which includes the roots of index segments and the manifest of a snapshot.
func TestCatalogueChangesNoAnswer(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Grow(0)
	s.Grow(1)
	s.Settle()
	stale := catalogueFiles(mem)
	s.Grow(2)
	s.Grow(3)
	s.Close()
	current := catalogueFiles(mem)
	if len(stale) == 0 || maps.EqualFunc(stale, current, slices.Equal) {
		t.Fatalf("the catalogue had %d files, and has not changed", len(stale))
	}
	damaged := map[string][]byte{}
	for name, content := range current {
		damaged[name] = slices.Clone(content)
		damaged[name][len(content)-200] ^= 1 // in the filter
	}
	var want string
	for _, files := range []map[string][]byte{nil, current, stale, damaged} {
		next := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem.Clone(), 1)}
		disk := next.Host.Disk
		replaceCatalogue(t, disk, files)
		next.Reopen()
		st := next.Vault.Status()
		got := fmt.Sprint(vaulttest.ValuesOf(t, next.Vault), st.Artifacts, st.BlockBytes, st.Notes)
		next.Grow(1) // repeats values of old blocks, also a chunked one
		next.Grow(4)
		got += fmt.Sprint(next.Snap().Manifest, next.Vault.Status().BlockBytes)
		next.Backup(fsx.NewMem(), backup.Options{})
		next.Close()
		got += fmt.Sprint(vaulttest.LedgerOf(t, disk))
		if want == "" {
			want = got
		}
		if got != want {
			t.Errorf("with %d files: %s", len(files), vaulttest.FirstDifference(want, got))
		}
		if r := vaulttest.CheckAll(t, disk, true); len(r.Findings) > 0 || len(catalogueFiles(disk)) == 0 {
			t.Errorf("%d files are left, and the check finds %v", len(catalogueFiles(disk)), r.Findings)
		}
	}
}

func TestCheckReplacesADamagedCatalogue(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Grow(0)
	s.Grow(1)
	s.Close()
	for name, content := range catalogueFiles(mem) {
		vaulttest.HurtAt(t, mem, name, int64(len(content)-200))
	}
	if r := vaulttest.CheckAll(t, mem, true); len(r.Findings) != 1 || !strings.HasPrefix(r.Findings[0].File, catalogue.Folder) || r.Findings[0].Mended {
		t.Errorf("a reader's check finds %v", r.Findings)
	}
	vaulttest.CheckAll(t, mem, false)
	if r := vaulttest.CheckAll(t, mem, true); len(r.Findings) > 0 || len(catalogueFiles(mem)) == 0 {
		t.Errorf("after a writer's check there are %d files and %v", len(catalogueFiles(mem)), r.Findings)
	}
}

// touchCounter counts the bytes that are read from the log, and the names that are listed in the folder of blocks.
type touchCounter struct {
	fsx.Disk
	logBytes, names atomic.Int64
}

type countedLog struct {
	fsx.File
	bytes *atomic.Int64
}

func (f countedLog) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	f.bytes.Add(int64(n))
	return n, err
}

func (d *touchCounter) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err == nil && strings.Contains(name, "/log/") {
		return countedLog{f, &d.logBytes}, nil
	}
	return f, err
}

func (d *touchCounter) ReadDir(name string) ([]fsx.Entry, error) {
	entries, err := d.Disk.ReadDir(name)
	if strings.Contains(name, "/blocks/") {
		d.names.Add(int64(len(entries)))
	}
	return entries, err
}

// cost opens the vault for reading, and reads its first value.
func (d *touchCounter) cost(t *testing.T) (logBytes, names int64) {
	t.Helper()
	d.logBytes.Store(0)
	d.names.Store(0)
	store, v := vaulttest.OpenMain(t, d, vaulttest.ReadingOptions())
	defer store.Close()
	e, err := v.View().Get([]byte("k0"))
	if err != nil {
		t.Fatal(err)
	}
	value, err := v.View().Value(e)
	if err == nil {
		_, err = value.WriteTo(io.Discard)
	}
	if err != nil {
		t.Fatal(err)
	}
	return d.logBytes.Load(), d.names.Load()
}

func TestOpeningCostsTheSameAtAnyAge(t *testing.T) {
	const young = 512 // groups; their log is longer than what is read for one old line
	kinds := map[string]func(i int) *vault.Tx{
		"a block for every few values": func(i int) *vault.Tx { return vaulttest.Put(fmt.Sprint("k", i), fmt.Sprintf("%060d", i)) },
		"no key after the first": func(i int) *vault.Tx {
			if i == 0 {
				return vaulttest.Put("k0", "v")
			}
			tx := &vault.Tx{}
			tx.Append(vault.Bytes([]byte("v")), "")
			return tx
		},
	}
	for name, txOf := range kinds {
		disk := &touchCounter{Disk: fsx.NewMem()}
		s := vaulttest.NewScript(t, disk, func(g *record.Genesis) { g.BlockBytes, g.RunRecords = 900, 64 })
		var closed, beside [2][2]int64
		next := 0
		for age, groups := range []int{young, 4 * young} {
			for ; next < groups; next++ {
				s.Group(txOf(next))
				if next%8 == 0 {
					s.Settle()
				}
			}
			s.Vault.Ledger().Options.CloseRecords = young
			s.Close()
			closed[age][0], closed[age][1] = disk.cost(t)
			s.Reopen()
			beside[age][0], beside[age][1] = disk.cost(t)
		}
		s.Close()
		for _, costs := range [][2][2]int64{closed, beside} {
			if costs[1][0] > 2*costs[0][0] || costs[1][1] > 2*costs[0][1] {
				t.Errorf("%s: bytes of the log and listed names grow from %v to %v", name, costs[0], costs[1])
			}
		}
	}
}

func TestStartupReplaysFewPolicies(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	for i := range 40 {
		if _, err := s.SetPolicy(func(p *record.Policy) { p.AddOnce(fmt.Sprintf("p%02d/", i)) }); err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
	s.Reopen()
	defer s.Close()
	if start, w := s.Vault.Ledger().Startup.Entry.Size, s.Vault.View(); start != w.Size() || w.Policy().Number != 40 {
		t.Errorf("startup began at size %d of %d, and found policy %d", start, w.Size(), w.Policy().Number)
	}
}

// TestDefaultScheduleSealsOnceADay writes every five minutes for two days and a half.
func TestDefaultScheduleSealsOnceADay(t *testing.T) {
	host, now := vaulttest.ScriptHost(fsx.NewMem(), 1), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	host.Now = func() time.Time { return now }
	store, err := vaulttest.Create(t.Context(), host, base.CreateOptions{}, base.Options{Scripted: true})
	if err != nil {
		t.Fatal(err)
	}
	s := &vaulttest.Script{T: t, Host: host, Store: store}
	s.Vault = s.Main()
	defer s.Close()
	for i := range 60 * 12 {
		now = now.Add(5 * time.Minute)
		seq := s.Group(vaulttest.Put("k", fmt.Sprint(i)))[0].Seq
		if err := s.Vault.SnapshotsPart().TendSnapshots(t.Context()); err != nil {
			t.Fatal(err)
		}
		if newest, _ := s.Vault.Ledger().Pages.Before(base.NoLimit); i > 0 && newest.Position <= seq {
			t.Fatalf("after %d writes the newest state pages are at size %d, before record %d", i+1, newest.Position, seq)
		}
	}
	snapshots, err := s.Vault.Snapshots()
	sealed := vaulttest.FilesBelow(t, host.Disk, vaulttest.MainVault+"/blocks/sealed")
	if len(snapshots) != 2 || len(sealed) != 3 || err != nil { // two of the class main, and the first one's of the class log
		t.Errorf("%d snapshots have sealed %d blocks, %v", len(snapshots), len(sealed), err)
	}
	if sets := s.Vault.Ledger().Pages.Sets(); len(sets) > 6 { // two each: the newest, for a crash, and of snapshots
		t.Errorf("%d sets of state pages are kept", len(sets))
	}
}
