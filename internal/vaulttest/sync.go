package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/base"
	"graven/internal/delta"
	"graven/internal/fsx"
	"graven/proof"
	"graven/record"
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
