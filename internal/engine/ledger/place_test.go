package ledger_test

import (
	"testing"

	"graven/internal/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestLineAt reads each op line of a transaction alone: of a wide one once its lines were read
// as a whole. A proof would not tell if this did not work, it would only take longer.
func TestLineAt(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	rs := s.Group(vaulttest.Wide("w", 6), vaulttest.Put("k", "one"))
	for i, r := range rs {
		if line := s.Vault.Ledger().LineAt(r.Seq, 0); (line == nil) != (i == 0) {
			t.Errorf("transaction %d, before its lines were read: %q", i, line)
		}
		lines, err := s.Vault.View().OpLines(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		for op, want := range lines {
			if got := s.Vault.Ledger().LineAt(r.Seq, op); string(got) != string(want) {
				t.Errorf("transaction %d, op %d: %q, wanted %q", i, op, got, want)
			}
		}
		if line := s.Vault.Ledger().LineAt(r.Seq, len(lines)); line != nil {
			t.Errorf("transaction %d, an op that it does not have: %q", i, line)
		}
	}
	s.Close()
}
