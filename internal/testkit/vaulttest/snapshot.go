package vaulttest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/state"
	"graven/internal/storage/fsx"
)

// Snap makes a snapshot.
func (s *Script) Snap() vault.SnapshotInfo {
	s.T.Helper()
	info, err := s.Vault.Snapshot(context.Background())
	if err != nil {
		s.T.Fatal(err)
	}
	return info
}

// SnapStory makes a vault with three snapshots, the first of an almost empty vault,
// and commits behind each.
func SnapStory(t testing.TB, d fsx.Disk) *Script {
	t.Helper()
	s := NewScript(t, d, Small)
	s.Snap()
	for i := range 30 {
		s.Group(Put(fmt.Sprintf("k%02d", i%7), fmt.Sprintf("value %d", i)))
	}
	s.Group(s.Stage("big", strings.Repeat("0123456789", 25)), Wide("w", 6))
	s.Snap()
	s.Group(Del("k01"))
	for i := range 9 {
		s.Group(Put(fmt.Sprintf("m%02d", i), "again"))
	}
	s.Snap()
	s.Group(Put("behind", "all"))
	return s
}

// StateOf is the state that a view's commit says, built in the way that is asked for.
func StateOf(t testing.TB, w *ledger.View, from ledger.PastState, commit uint64) state.Map {
	t.Helper()
	m, err := w.StateFrom(from, commit)
	if err != nil {
		t.Fatalf("state of %d from %d: %v", commit, from.Commit, err)
	}
	return m
}

// LiveHost is a host for vaults that have their goroutines.
func LiveHost(d fsx.Disk, seed byte) base.Host {
	host := ScriptHost(d, seed)
	var mu sync.Mutex
	tick := host.Now
	host.Now = func() time.Time { mu.Lock(); defer mu.Unlock(); return tick() }
	host.After = time.After
	return host
}

// LiveVault is a vault with its goroutines.
func LiveVault(t *testing.T, d fsx.Disk, o base.Options) (*store.Store, *vault.Vault) {
	t.Helper()
	host := LiveHost(d, 4)
	store, err := Create(context.Background(), host, base.CreateOptions{Genesis: Small}, o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return store, v
}

// Gated is a disk that can be stopped before a file gets its name.
type Gated struct {
	fsx.Disk
	Gate atomic.Pointer[func(name string)]
}

func (g *Gated) pass(name string) {
	if gate := g.Gate.Load(); gate != nil {
		(*gate)(name)
	}
}

func (g *Gated) Rename(from, to string) error {
	g.pass(to)
	return g.Disk.Rename(from, to)
}

func (g *Gated) Link(from, to string) error {
	g.pass(to)
	return g.Disk.Link(from, to)
}
