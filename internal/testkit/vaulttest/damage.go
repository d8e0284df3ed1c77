package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// Settled is a vault that was closed cleanly, and what its keys hold.
func Settled(t testing.TB, groups int) (*fsx.Mem, map[string]string) {
	t.Helper()
	mem := fsx.NewMem()
	s := NewScript(t, mem, Small)
	want := map[string]string{}
	note := func(pairs ...string) *vault.Tx {
		for i := 0; i < len(pairs); i += 2 {
			want[pairs[i]] = pairs[i+1]
		}
		return Put(pairs...)
	}
	big := strings.Repeat("0123456789", 25)
	want["big"] = big
	s.Group(note("a", "one"), note("b", "two", "empty", ""))
	s.Group(Wide("w", 6))
	for i := range 6 {
		want[fmt.Sprint("w", i)] = fmt.Sprintf("value %d of w", i)
	}
	s.Group(s.Stage("big", big))
	for i := range groups {
		s.Group(note(fmt.Sprint("key", i), fmt.Sprintf("value %d %s", i, strings.Repeat("x", i%40))))
		if i%10 == 9 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	// A block that became full is sealed by a settle, and recorded by the group after it.
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	s.Group(note("last", "one"))
	s.Close()
	return mem, want
}

// Walk lists the files of a disk below a folder.
func Walk(t testing.TB, d fsx.Disk, folder string) []string {
	t.Helper()
	entries, err := d.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for _, e := range entries {
		name := path.Join(folder, e.Name)
		if e.Dir {
			files = append(files, Walk(t, d, name)...)
		} else {
			files = append(files, name)
		}
	}
	return files
}

func Overwrite(t testing.TB, d fsx.Disk, name string, off int64, b []byte) {
	t.Helper()
	f, err := d.Open(name, fsx.ReadWrite)
	if err == nil {
		_, err = f.WriteAt(b, off)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func CheckAll(t testing.TB, d fsx.Disk, readOnly bool) *check.Report {
	t.Helper()
	ctx := context.Background()
	o := ScriptOptions()
	o.ReadOnly = readOnly
	store, err := Open(ctx, ScriptHost(d, 4), o)
	if err != nil {
		t.Fatal(err)
	}
	report, err := check.Run(ctx, store, "main", check.Options{})
	if err != nil {
		t.Fatal(err)
	}
	_ = store.Close() // of a damaged vault
	return report
}

// Fill writes some blocks full.
func (s *Script) Fill(key string) {
	s.T.Helper()
	for i := range 40 {
		s.Group(Put(fmt.Sprint(key, i), strings.Repeat("y", 40)+fmt.Sprint(key, i)))
		s.Settle()
	}
}

// SetFile gives a file other content.
func SetFile(t testing.TB, d fsx.Disk, name string, content []byte) {
	t.Helper()
	if err := d.Remove(name); err != nil && content == nil {
		t.Fatal(err)
	}
	f, err := d.Open(name, fsx.Create)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
}

// typed are the kinds of error that a caller may meet when the disk fails.
var typed = []error{base.ErrFull, base.ErrPoisoned, base.ErrDamaged, base.ErrReadOnly, fsx.ErrIO, fsx.ErrNoSpace, fsx.ErrTooManyFiles, fsx.ErrShort, fs.ErrNotExist}

func IsTyped(err error) bool {
	for _, t := range typed {
		if errors.Is(err, t) {
			return true
		}
	}
	return false
}
