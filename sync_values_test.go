package graven

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/record"
)

// TestDeltaWithholdsALargeValue: the log signs a value, and brings other chunks or none.
func TestDeltaWithholdsALargeValue(t *testing.T) {
	for _, others := range []int{0, 6} { // the second transaction is wide
		s, to := newScript(t, fsx.NewMem(), small), fsx.NewMem()
		c, err := s.vault.Stage(t.Context(), strings.NewReader(strings.Repeat("0123456789", 25)))
		if err != nil {
			t.Fatal(err)
		}
		c = c.mislabeled(record.IDOf([]byte("what nobody is to see")), c.Size())
		tx := wide("w", others)
		tx.Put([]byte("big"), c, PutOptions{})
		s.group(tx)
		for range 2 { // nor does a restart publish it
			m := mirrorOn(t, to)
			if _, err := m.ReadDelta(t.Context(), bytes.NewReader(deltaFor(t, s.vault, m))); !errors.Is(err, ErrDamaged) {
				t.Errorf("%v, wanted damage", err)
			}
			if _, err := m.s.Vault(t.Context(), "main"); !errors.Is(err, ErrUnfinished) {
				t.Errorf("a reader: %v, wanted that nothing is published", err)
			}
			m.end(t)
		}
	}
}
