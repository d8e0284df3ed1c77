package vaulttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// BackedUpVault is a script whose vault has met everything: sealed blocks, chunked
// values, several log files, open blocks.
func BackedUpVault(t testing.TB, d fsx.Disk) *Script {
	s := NewScript(t, d, Small)
	s.Grow(1)
	return s
}

// Grow commits some groups with keys of a round.
func (s *Script) Grow(round int) {
	value := strings.Repeat("v", 50)
	s.Group(Put("a", fmt.Sprint("first", round)))
	s.Group(Wide(fmt.Sprint("w", round, "/"), 6))
	s.Group(s.Stage("big", strings.Repeat(fmt.Sprint(round%10, "123456789"), 25)))
	for i := range 12 {
		s.Group(Put(fmt.Sprint("fill", i), value+fmt.Sprint(round, " ", i)))
		if i%5 == 4 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				s.T.Fatal(err)
			}
		}
	}
}

func (s *Script) Backup(to fsx.Disk, o backup.Options) *backup.Report {
	s.T.Helper()
	r, err := backup.Run(context.Background(), s.Store, "main", to, o)
	if err != nil {
		s.T.Fatal(err)
	}
	return r
}

// Restored restores a backup into a new disk, adopts it and returns the disk.
func Restored(from backup.Reader, adopt bool) (*fsx.Mem, error) {
	mem := fsx.NewMem()
	return mem, RestoreInto(mem, from, adopt)
}

func RestoreInto(disk fsx.Disk, from backup.Reader, adopt bool) error {
	ctx := context.Background()
	store, err := OpenForRestore(ctx, ScriptHost(disk, 3), ScriptOptions())
	if err != nil {
		return err
	}
	_, err = backup.Restore(ctx, store, from, backup.RestoreOptions{})
	if err == nil && adopt {
		_, err = store.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true})
	}
	return errors.Join(err, store.Close())
}

// ValuesOf are all values of a vault by key.
func ValuesOf(t testing.TB, v *vault.Vault) map[string]string {
	t.Helper()
	got := map[string]string{}
	w := v.View()
	for e, err := range w.List(ledger.Query{}) {
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		val, err := w.Value(e)
		if err == nil {
			_, err = val.WriteTo(&b)
		}
		if err != nil {
			t.Fatal(err)
		}
		got[string(e.Key)] = b.String()
	}
	return got
}

// The crash tests keep both sides on one disk: the store with its vault under
// "s", the backup under "b", the store that is restored into under "r". Each
// story ends with marks of what was done by then.
type (
	BackupDone  struct{ Size uint64 } // Backup returned
	RestoreDone struct{}              // Restore returned
	AdoptDone   struct{}              // Adopt returned
)

func Folders(t testing.TB, mem *fsx.Mem, names ...string) {
	t.Helper()
	for _, n := range names {
		if err := errors.Join(mem.Mkdir(n, false), mem.SyncDir(".")); err != nil {
			t.Fatal(err)
		}
	}
}

// EachCrash runs a test on what a cut of power after every operation leaves.
func EachCrash(t *testing.T, mem *fsx.Mem, perPrefix int, examine func(state *fsx.CrashState, n int) error) {
	t.Helper()
	perPrefix, every := tally.RareCases(1, min(perPrefix, 2), perPrefix, perPrefix), tally.Cases(5, 1, 1)
	n := EachCut(t, Some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(1)}), nil), examine)
	if n < len(mem.Ops())/every/2 {
		t.Errorf("%d states are too few", n)
	}
}

// Leftovers names what a folder holds that nobody needs: temporary names, and in
// a backup files that the manifest does not list.
func Leftovers(d fsx.Disk, folder string) error {
	m, _ := backup.ManifestIn(fsx.NewDir(d, nil))
	entries, err := d.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := strings.TrimPrefix(folder+"/"+e.Name, "./")
		if e.Dir {
			if err := Leftovers(d, name); err != nil {
				return err
			}
			continue
		}
		_, listed := m.File(name)
		if strings.HasPrefix(e.Name, ".new-") || m != nil && !listed && name != backup.ManifestFile && name != backup.BackupLock && name != backup.ResumeFile {
			return fmt.Errorf("%s is left over", name)
		}
	}
	return nil
}

// OtherVault is a vault with another id.
func OtherVault(t *testing.T) *Script {
	s := &Script{T: t, Host: ScriptHost(fsx.NewMem(), 9)}
	var err error
	if s.Store, err = Create(context.Background(), s.Host, base.CreateOptions{Genesis: Small}, ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	s.Grow(1)
	return s
}

func RewriteFile(t *testing.T, d fsx.Disk, name string, b []byte) {
	t.Helper()
	f, err := d.Open(name, fsx.ReadWrite)
	if err == nil {
		_, err = f.WriteAt(b, 0)
		err = errors.Join(err, f.Truncate(int64(len(b))), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func MustRestore(t *testing.T, from fsx.Disk) *fsx.Mem {
	t.Helper()
	d, err := Restored(backup.In(from), false)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Text is the manifest's file.
func Text(m *backup.Manifest) []byte {
	var b bytes.Buffer
	_ = m.Write(&b)
	return b.Bytes()
}
