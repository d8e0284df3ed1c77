package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

func ReadingOptions() base.Options {
	o := ScriptOptions()
	o.ReadOnly = true
	return o
}

// SyncDisks brings the mirror on one disk up to the vault on another.
func SyncDisks(from, to fsx.Disk, o delta.Options) (*delta.Report, error) {
	return SyncWith(context.Background(), from, to, o)
}

func SyncWith(ctx context.Context, from, to fsx.Disk, o delta.Options) (report *delta.Report, err error) {
	source, err := Open(ctx, ScriptHost(from, 5), ReadingOptions())
	if err != nil {
		return nil, fmt.Errorf("the source: %w", err)
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	v, err := source.Vault(ctx, "main")
	if err != nil {
		return nil, fmt.Errorf("the source: %w", err)
	}
	target, err := OpenForSync(ctx, ScriptHost(to, 6), ScriptOptions())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	moved, err := delta.Sync(ctx, delta.SourceOf(v), delta.NewMirror(target, "main", o))
	return &moved, err
}

func MustSync(t testing.TB, from, to fsx.Disk) *delta.Report {
	t.Helper()
	r, err := SyncDisks(from, to, delta.Options{Where: "a test"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// SourceStory is the life of a source, in as many parts as somebody syncs between.
// Each part ends closed.
func SourceStory(t testing.TB, mem *fsx.Mem) (parts []func()) {
	var s *Script
	value := strings.Repeat("v", 50)
	settle := func() {
		t.Helper()
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	return []func(){
		func() {
			s = NewScript(t, mem, Small)
			s.Group(Put("a", "first"))
			s.Group(Put("a", "second", "b", "first"), Put("c", value))
			s.Group(Wide("w", 6))
			settle()
			s.Group(s.Stage("big", strings.Repeat("0123456789", 25)))
			s.Close()
		},
		func() {
			s.Reopen()
			s.Group(Del("b"))
			if _, err := s.SetPolicy(func(p *record.Policy) {
				_, key := ActorKey(t, "signer", proof.TypeEd25519)
				p.Actors = []record.PolicyActor{{Actor: "signer", Keys: []string{key}}}
			}); err != nil {
				t.Fatal(err)
			}
			signer, _ := ActorKey(t, "signer", proof.TypeEd25519)
			tx := Signed(Put("s", "signed"), "signer", signer)
			tx.ID = "an id"
			s.Group(tx)
			for i := range 14 {
				s.Group(Put("fill"+fmt.Sprint(i), value+fmt.Sprint(i)), Put("a", fmt.Sprint("more ", i)))
				if i%5 == 4 {
					settle()
				}
			}
			s.Close()
		},
		func() {
			s.Reopen()
			for i := range 60 {
				s.Group(Put(fmt.Sprintf("k%02d", i%23), fmt.Sprintf("value %d", i)), Put(fmt.Sprintf("only%d", i), "once"))
				if i%4 == 3 {
					settle()
				}
			}
			s.Group(s.Stage("big2", strings.Repeat("abcdefghij", 21)), Put("z", "last"), Wide("x", 7))
			s.Close()
		},
	}
}

// LedgerOf is every file of a vault that must be equal in its mirrors: all but what
// is of this host, the private keys, and the state's pages, of which the roots are
// equal. Whether a tile lies in a file or is still in memory, and a full block is
// sealed already, is equal after a sync too.
func LedgerOf(t testing.TB, d fsx.Disk) map[string]string {
	t.Helper()
	all := ContentsOf(d)
	for name := range all {
		if !equalInMirrors(name) {
			delete(all, name)
		}
	}
	if len(all) < 10 {
		t.Fatalf("only %d files", len(all))
	}
	return all
}

func equalInMirrors(name string) bool {
	for _, folder := range []string{"wal/", "meta/host/", "meta/keys/priv/", "state/"} {
		if strings.HasPrefix(name, "vaults/main/"+folder) {
			return false
		}
	}
	return true
}

// ContentsOf is every file of a vault; of one that is not there none.
func ContentsOf(d fsx.Disk) map[string]string {
	all := map[string]string{}
	var below func(folder string)
	below = func(folder string) {
		entries, _ := d.ReadDir(folder)
		for _, e := range entries {
			if name := folder + "/" + e.Name; e.Dir {
				below(name)
			} else {
				all[name] = string(ReadAll(d, name))
			}
		}
	}
	below("vaults/main")
	return all
}

// SameLedger compares two vaults byte by byte.
func SameLedger(t testing.TB, from, to fsx.Disk) {
	t.Helper()
	want, got := LedgerOf(t, from), LedgerOf(t, to)
	for name, text := range want {
		if other, ok := got[name]; !ok {
			t.Errorf("the mirror has no %s", name)
		} else if text != other {
			t.Errorf("%s differs: %d bytes, the mirror has %d", name, len(text), len(other))
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok {
			t.Errorf("the mirror has %s besides", name)
		}
	}
}

// Shown marks the checkpoint that a mirror's disk holds for good. Before the sync of
// the folder a power cut may bring the old one back, and nothing has promised more:
// a mirror signs nothing that would have to extend it.
type Shown struct {
	fsx.Disk
	Mem *fsx.Mem
}

func (s *Shown) SyncDir(name string) error {
	if err := s.Disk.SyncDir(name); err != nil {
		return err
	}
	if size := vaultdir.CheckpointSize(fsx.NewDir(fsx.Under(s.Disk, "vaults/main"), fsx.VaultRules())); name == "vaults/main" && size > 0 {
		s.Mem.Mark(size)
	}
	return nil
}

// SyncGoesOn looks at what an interruption left of a mirror, and syncs again.
func SyncGoesOn(from fsx.Disk, want map[string]string, to *fsx.Mem, old, published uint64) error {
	ctx := context.Background()
	if store, err := Open(ctx, ScriptHost(to, 3), ReadingOptions()); err == nil {
		v, err := store.Vault(ctx, "main")
		switch {
		case err == nil:
			if size := v.View().Size(); size < max(old, published) {
				err = fmt.Errorf("readers see size %d, published was %d", size, max(old, published))
			}
		case max(old, published) == 0 && (errors.Is(err, base.ErrUnfinished) || errors.Is(err, base.ErrNoVault)):
			err = nil // nobody could read it yet
		}
		if err := errors.Join(err, store.Close()); err != nil {
			return fmt.Errorf("reading: %w", err)
		}
	} else if max(old, published) > 0 {
		return err
	}
	if _, err := SyncDisks(from, to, delta.Options{}); err != nil {
		return fmt.Errorf("a second sync: %w", err)
	}
	got := map[string]string{}
	for name, text := range ContentsOf(to) {
		got[name] = text
		if strings.Contains(name, "/.new-") {
			return fmt.Errorf("%s is left over", name)
		}
	}
	for name, text := range want {
		// A pointer for people, which the journal replaces at its next file too.
		if got[name] != text && name != "vaults/main/log/current" {
			return fmt.Errorf("%s differs from the source's", name)
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok && equalInMirrors(name) {
			return fmt.Errorf("%s is left over", name)
		}
	}
	return nil
}

// Settle lets what follows behind the acknowledgements happen.
func (s *Script) Settle() {
	s.T.Helper()
	if err := s.Vault.Publisher().Settle(); err != nil {
		s.T.Fatal(err)
	}
}

// SameBlocks compares the sealed blocks of two vaults.
func SameBlocks(t *testing.T, from, to fsx.Disk) {
	t.Helper()
	const folder = "vaults/main/blocks/sealed"
	if want, got := fmt.Sprint(FilesBelow(t, from, folder)), fmt.Sprint(FilesBelow(t, to, folder)); want != got {
		t.Errorf("the source has the blocks %s, the mirror %s", want, got)
	}
}
