package vaulttest

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/internal/ledger"
	"graven/internal/vault"
	"graven/state"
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
