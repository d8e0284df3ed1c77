package prove_test

import (
	"errors"
	"fmt"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
	"graven/internal/testkit/vaulttest"
)

// TestProveTransitions follows a vault from its first record to its last, by proofs alone: its
// groups have deletes, wide transactions, values of every size and block records. Then it goes
// along with a vault that is written to.
func TestProveTransitions(t *testing.T) {
	_, s := vaulttest.Play(t, func(i int) int { return 1 + i%3 }, 5)
	defer s.Close()
	ver, err := proof.NewVerifier(s.Vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	var last []byte
	size, groups, versions := uint64(0), 0, uint64(0)
	follow := func(w *ledger.View) {
		t.Helper()
		for size < w.Size() {
			file, err := prove.Subject(w, fmt.Sprint("transition:", size))
			if err != nil {
				t.Fatalf("size %d: %v", size, err)
			}
			res, err := ver.Verify(file)
			if err != nil {
				t.Fatalf("size %d: %v\n%s", size, err, file)
			}
			if last, err = res.NextCommit(last); err != nil {
				t.Fatalf("size %d: %v", size, err)
			}
			commit, _ := res.Commit()
			size, groups, versions = commit.Seq+1, groups+1, versions+res.Claim().(proof.Transition).Versions
		}
		if commit, _, err := w.CommitLine(size - 1); err != nil || commit.State != w.State().Root() {
			t.Fatalf("size %d: the last commit has another state root, or %v", size, err)
		}
	}
	w := s.Vault.View()
	follow(w)
	if versions != w.Versions() || groups < 50 {
		t.Errorf("%d groups with %d versions of keys, the vault has %d", groups, versions, w.Versions())
	}
	// The newest group needs no state that is built again, nor does the one behind it.
	s.Vault.Ledger().Past = ledger.PastStates{}
	s.Group(vaulttest.Wide("wide3/", 7))
	follow(s.Vault.View())
	s.Group(vaulttest.Wide("wide3/", 8))
	s.Group(vaulttest.Wide("wide3/", 9))
	if got := s.Vault.Ledger().Past.Before(size); got.Commit != size-1 {
		t.Errorf("the state behind record %d is kept, wanted %d", got.Commit, size-1)
	}
	follow(s.Vault.View())
	for _, size := range []uint64{1, size, size + 1, 1 << 63} {
		if _, err := prove.Transition(s.Vault.View(), size); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("the group behind %d records: %v", size, err)
		}
	}
}
