package ledger_test

import (
	"errors"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestOfKind holds what memory and segments say against the log, also in views that have become old.
func TestOfKind(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	defer s.Close()
	var views []*ledger.View
	for round := range 4 {
		s.Grow(round)
		s.Snap()
		s.Rotate()
		views = append(views, s.Vault.View())
	}
	for _, kind := range []string{record.KindGenesis, record.KindBlock, record.KindSegment, record.KindSnapshot, record.KindAuthority} {
		var got, want []uint64
		for _, w := range views {
			got, want = nil, nil
			for seq := range w.Size() {
				line, err := w.Record(seq)
				f, bad := record.ParseFrame(line)
				if err != nil || bad != nil {
					t.Fatal(err, bad)
				}
				if f.Kind == kind {
					want = slices.Insert(want, 0, seq)
				}
			}
			for seq, err := range w.OfKind(kind) {
				if got = append(got, seq); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s at size %d: %v, wanted %v", kind, w.Size(), got, want)
			}
		}
		if len(s.Vault.Ledger().Recent.OfKind(kind)) >= len(want) {
			t.Errorf("%s: none of %v has left memory, so segments were not tried", kind, want)
		}
	}

	var err error
	for _, err = range s.Vault.View().OfKind(record.KindSnapshot + "\x00") {
		break
	}
	if !errors.Is(err, base.ErrInvalid) || len(s.Vault.Ledger().Condemned.Files) > 0 {
		t.Errorf("a kind with a zero byte: %v; condemned: %v", err, s.Vault.Ledger().Condemned.Files)
	}
}
