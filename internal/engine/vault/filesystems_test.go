package vault_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/vaulttest"
)

func TestBackupWithoutHardLinks(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	defer s.Close()
	to := fsxtest.WithoutLinks(fsx.NewMem())
	if r := s.Backup(to, backup.Options{}); len(r.Notes) != 0 {
		t.Errorf("notes: %q", r.Notes)
	}
	s.Grow(2)
	r := s.Backup(to, backup.Options{WithKeys: true})
	if r.Before == 0 || !strings.Contains(strings.Join(notice.Texts(r.Notes), "\n"), "other users can read") {
		t.Errorf("continued from size %d, with notes %q", r.Before, r.Notes)
	}
	if shards, err := to.ReadDir("blocks/sealed"); len(shards) == 0 {
		t.Fatalf("the backup has no sealed block: %v", err)
	}
	_, err := vaulttest.Restored(backup.In(to), false)
	if err := errors.Join(err, vaulttest.Leftovers(to, ".")); err != nil {
		t.Error(err)
	}
}

func TestMirrorWithoutHardLinks(t *testing.T) {
	from, with, without := fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	for _, part := range vaulttest.SourceStory(t, from) {
		part()
		vaulttest.MustSync(t, from, with)
		vaulttest.MustSync(t, from, fsxtest.WithoutLinks(without))
	}
	if want, got := vaulttest.LedgerOf(t, with), vaulttest.LedgerOf(t, without); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Error("the two mirrors differ")
	}
}

func TestNoSigningWithoutHardLinks(t *testing.T) {
	_, err := vaulttest.Create(t.Context(), vaulttest.ScriptHost(fsxtest.WithoutLinks(fsx.NewMem()), 1), base.CreateOptions{}, vaulttest.ScriptOptions())
	if !errors.Is(err, base.ErrNoLinks) || !errors.Is(err, base.ErrReadOnly) {
		t.Errorf("creating a store: %v", err)
	}

	// A store that was copied to such a disk can be read.
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	s.Close()
	for readOnly, want := range map[bool]error{false: base.ErrNoLinks, true: nil} {
		o := vaulttest.ScriptOptions()
		o.ReadOnly = readOnly
		store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(fsxtest.WithoutLinks(mem), 2), o)
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(t.Context(), "main")
		if err == nil {
			err = readable(v.View(), "a")
		}
		if !errors.Is(err, want) {
			t.Errorf("read-only %v: got %v, expected %v", readOnly, err, want)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestFullCopyOnWriteDisk fills the disk before each call of a group in turn, and keeps it
// full. The group is acknowledged or leaves no trace, and the vault is never poisoned.
func TestFullCopyOnWriteDisk(t *testing.T) {
	completed := 0
	for n := 1; ; n++ {
		mem := fsx.NewMem()
		disk := fsxtest.CopyOnWrite(mem)
		calls := -1 // not counting yet
		s := vaulttest.NewScript(t, fsx.Fault(disk, func(c fsx.Call) error {
			if calls >= 0 && c.Mutates() {
				if calls++; calls == n {
					disk.SetFree(0)
				}
			}
			return nil
		}), vaulttest.Small)
		s.Group(vaulttest.Put("a", "1"))
		calls = 0
		_, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("b", "2"))
		reached := calls >= n
		calls = -1
		if !reached {
			s.Close()
			break
		}
		if err == nil {
			completed++
		} else if !errors.Is(err, base.ErrFull) {
			t.Fatalf("full before call %d: %v", n, err)
		}
		acknowledged := map[string]bool{"a": true, "b": err == nil, "d": true}
		disk.SetFree(0)
		_, err = vaulttest.CommitGroup(s.Vault, vaulttest.Put("c", strings.Repeat("3", 50)))
		if err != nil && !errors.Is(err, base.ErrFull) {
			t.Fatalf("full before call %d, the next group: %v", n, err)
		}
		acknowledged["c"] = err == nil
		disk.SetFree(fsxtest.Plenty)
		s.Group(vaulttest.Put("d", "4"))

		store, v := vaulttest.OpenMain(t, mem.Clone(), vaulttest.ScriptOptions()) // as after a kill
		for key, want := range acknowledged {
			if err := readable(v.View(), key); (err == nil) != want {
				t.Errorf("full before call %d: key %s, acknowledged %v: %v", n, key, want, err)
			}
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
		s.Close()
	}
	if completed < 3 {
		t.Errorf("only %d groups were completed on a full disk", completed)
	}
}

// TestFailedSyncOnCopyOnWriteDisk checks that spare space never leads to a second sync.
func TestFailedSyncOnCopyOnWriteDisk(t *testing.T) {
	syncs := -1 // not counting yet
	s := vaulttest.NewScript(t, fsx.Fault(fsxtest.CopyOnWrite(fsx.NewMem()), func(c fsx.Call) error {
		if syncs < 0 || c.Op != "sync" {
			return nil
		}
		syncs++
		return fsx.ErrNoSpace
	}), nil)
	s.Group(vaulttest.Put("a", "1"))
	syncs = 0
	for range 2 {
		if _, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("a", "2")); !errors.Is(err, base.ErrPoisoned) || syncs != 1 {
			t.Errorf("%d syncs: %v", syncs, err)
		}
	}
	_ = s.Store.Close()
}
