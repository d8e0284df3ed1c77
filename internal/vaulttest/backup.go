package vaulttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/backup"
	"graven/internal/fsx"
	"graven/internal/ledger"
	"graven/internal/vault"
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
