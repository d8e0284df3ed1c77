package vaulttest

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// DerivedStory makes a vault with segments of two levels and sets of state pages.
func DerivedStory(t testing.TB, mem *fsx.Mem) {
	t.Helper()
	s := NewScript(t, mem, Small)
	for i := range 80 {
		s.Group(Put(fmt.Sprintf("k%02d", i%23), fmt.Sprintf("value %d", i)), Put(fmt.Sprintf("only%d", i), "once"))
		if i%4 == 3 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.Group(s.Stage("big", strings.Repeat("0123456789", 25)), Wide("w", 6))
	s.Close()
}

// FilesBelow lists the files of a disk below a folder.
func FilesBelow(t testing.TB, d fsx.Disk, folder string) (files []string) {
	t.Helper()
	entries, err := d.ReadDir(folder)
	if err != nil {
		return nil
	}
	for _, e := range entries {
		if name := path.Join(folder, e.Name); e.Dir {
			files = append(files, FilesBelow(t, d, name)...)
		} else {
			files = append(files, name)
		}
	}
	return files
}

// ContentOf is every file of a vault.
func ContentOf(t testing.TB, d fsx.Disk) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, f := range FilesBelow(t, d, "vaults/main") {
		all[f] = string(ReadAll(d, f))
	}
	if len(all) == 0 {
		t.Fatal("no files")
	}
	return all
}

// SaysOf is says where nothing may fail.
func SaysOf(t testing.TB, v *vault.Vault) []string {
	t.Helper()
	all, err := Says(v)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Says is all that a vault says of its keys; each is proven.
func Says(v *vault.Vault) (all []string, err error) {
	w := v.View()
	all = append(all, w.Head().Root.String(), w.State().Root().String())
	for e, err := range w.List(ledger.Query{Deleted: true}) {
		if err != nil {
			return nil, err
		}
		all = append(all, fmt.Sprintf("%q %d %d %v", e.Key, e.Seq, e.N, e.Value))
		for old, err := range w.History(e.Key) {
			if err != nil {
				return nil, err
			}
			if !old.Live {
				all = append(all, fmt.Sprint(old.Seq, old.N, "deleted"))
				continue
			}
			value, err := w.Value(old)
			if err != nil {
				return nil, err
			}
			all = append(all, fmt.Sprint(old.Seq, old.N, value.Size()))
		}
		if _, err := prove.Key(w, e.Key); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func OpenMain(t testing.TB, d fsx.Disk, o base.Options) (*store.Store, *vault.Vault) {
	t.Helper()
	store, err := Open(context.Background(), ScriptHost(d, 9), o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return store, v
}

func Rebuild(t testing.TB, d fsx.Disk) *check.Report {
	t.Helper()
	store, err := Open(context.Background(), ScriptHost(d, 9), ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	report, err := check.Run(context.Background(), store, "main", check.Options{Rebuild: true})
	if err != nil {
		t.Fatal(err)
	}
	return report
}
