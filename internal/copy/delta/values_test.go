package delta_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestDeltaWithholdsALargeValue: the log signs a value, and brings other chunks or none.
func TestDeltaWithholdsALargeValue(t *testing.T) {
	for _, others := range []int{0, 6} { // the second transaction is wide
		s, to := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small), fsx.NewMem()
		c, err := s.Vault.Stage(t.Context(), strings.NewReader(strings.Repeat("0123456789", 25)))
		if err != nil {
			t.Fatal(err)
		}
		c = c.Mislabeled(record.IDOf([]byte("what nobody is to see")), c.Size())
		tx := vaulttest.Wide("w", others)
		tx.Put([]byte("big"), c, vault.PutOptions{})
		s.Group(tx)
		for range 2 { // nor does a restart publish it
			m := mirrorOn(t, to)
			if _, err := m.ReadDelta(t.Context(), bytes.NewReader(deltaFor(t, s.Vault, m))); !errors.Is(err, base.ErrDamaged) {
				t.Errorf("%v, wanted damage", err)
			}
			if _, err := m.S().Vault(t.Context(), "main"); !errors.Is(err, base.ErrUnfinished) {
				t.Errorf("a reader: %v, wanted that nothing is published", err)
			}
			end(m, t)
		}
	}
}
