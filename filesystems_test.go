package graven

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/internal/fsx/fsxtest"
)

func TestBackupWithoutHardLinks(t *testing.T) {
	s := backedUpVault(t, fsx.NewMem())
	defer s.close()
	to := fsxtest.WithoutLinks(fsx.NewMem())
	if r := s.backup(to, BackupOptions{}); len(r.Notes) != 0 {
		t.Errorf("notes: %q", r.Notes)
	}
	s.grow(2)
	r := s.backup(to, BackupOptions{WithKeys: true})
	if r.Before == 0 || !strings.Contains(strings.Join(r.Notes, "\n"), "other users can read") {
		t.Errorf("continued from size %d, with notes %q", r.Before, r.Notes)
	}
	if shards, err := to.ReadDir("blocks/sealed"); len(shards) == 0 {
		t.Fatalf("the backup has no sealed block: %v", err)
	}
	_, err := restored(BackupIn(to), false)
	if err := errors.Join(err, leftovers(to, ".")); err != nil {
		t.Error(err)
	}
}

func TestMirrorWithoutHardLinks(t *testing.T) {
	from, with, without := fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	for _, part := range sourceStory(t, from) {
		part()
		mustSync(t, from, with)
		mustSync(t, from, fsxtest.WithoutLinks(without))
	}
	if want, got := ledgerOf(t, with), ledgerOf(t, without); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Error("the two mirrors differ")
	}
}

func TestNoSigningWithoutHardLinks(t *testing.T) {
	_, err := Create(t.Context(), scriptHost(fsxtest.WithoutLinks(fsx.NewMem()), 1), CreateOptions{}, scriptOptions())
	if !errors.Is(err, ErrNoLinks) || !errors.Is(err, ErrReadOnly) {
		t.Errorf("creating a store: %v", err)
	}

	// A store that was copied to such a disk can be read.
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	s.group(put("a", "1"))
	s.close()
	for readOnly, want := range map[bool]error{false: ErrNoLinks, true: nil} {
		o := scriptOptions()
		o.ReadOnly = readOnly
		store, err := Open(t.Context(), scriptHost(fsxtest.WithoutLinks(mem), 2), o)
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
		s := newScript(t, fsx.Fault(disk, func(c fsx.Call) error {
			if calls >= 0 && c.Mutates() {
				if calls++; calls == n {
					disk.SetFree(0)
				}
			}
			return nil
		}), small)
		s.group(put("a", "1"))
		calls = 0
		_, err := commitGroup(s.vault, put("b", "2"))
		reached := calls >= n
		calls = -1
		if !reached {
			s.close()
			break
		}
		if err == nil {
			completed++
		} else if !errors.Is(err, ErrFull) {
			t.Fatalf("full before call %d: %v", n, err)
		}
		acknowledged := map[string]bool{"a": true, "b": err == nil, "d": true}
		disk.SetFree(0)
		_, err = commitGroup(s.vault, put("c", strings.Repeat("3", 50)))
		if err != nil && !errors.Is(err, ErrFull) {
			t.Fatalf("full before call %d, the next group: %v", n, err)
		}
		acknowledged["c"] = err == nil
		disk.SetFree(fsxtest.Plenty)
		s.group(put("d", "4"))

		store, v := openMain(t, mem.Clone(), scriptOptions()) // as after a kill
		for key, want := range acknowledged {
			if err := readable(v.View(), key); (err == nil) != want {
				t.Errorf("full before call %d: key %s, acknowledged %v: %v", n, key, want, err)
			}
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
		s.close()
	}
	if completed < 3 {
		t.Errorf("only %d groups were completed on a full disk", completed)
	}
}

// TestFailedSyncOnCopyOnWriteDisk checks that spare space never leads to a second sync.
func TestFailedSyncOnCopyOnWriteDisk(t *testing.T) {
	syncs := -1 // not counting yet
	s := newScript(t, fsx.Fault(fsxtest.CopyOnWrite(fsx.NewMem()), func(c fsx.Call) error {
		if syncs < 0 || c.Op != "sync" {
			return nil
		}
		syncs++
		return fsx.ErrNoSpace
	}), nil)
	s.group(put("a", "1"))
	syncs = 0
	for range 2 {
		if _, err := commitGroup(s.vault, put("a", "2")); !errors.Is(err, ErrPoisoned) || syncs != 1 {
			t.Errorf("%d syncs: %v", syncs, err)
		}
	}
	_ = s.store.Close()
}
