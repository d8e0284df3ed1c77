package graven

import (
	"errors"
	"fmt"
	"testing"

	"graven/proof"
)

// TestProveTransitions follows a vault from its first record to its last, by proofs alone: its
// groups have deletes, wide transactions, values of every size and block records. Then it goes
// along with a vault that is written to.
func TestProveTransitions(t *testing.T) {
	_, s := play(t, func(i int) int { return 1 + i%3 }, 5)
	defer s.close()
	ver, err := proof.NewVerifier(s.vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	var last []byte
	size, groups, versions := uint64(0), 0, uint64(0)
	follow := func(w *View) {
		t.Helper()
		for size < w.Size() {
			file, err := w.Prove(fmt.Sprint("transition:", size))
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
		if commit, _, err := w.commitLine(size - 1); err != nil || commit.State != w.state.Root() {
			t.Fatalf("size %d: the last commit has another state root, or %v", size, err)
		}
	}
	w := s.vault.View()
	follow(w)
	if versions != w.versions || groups < 50 {
		t.Errorf("%d groups with %d versions of keys, the vault has %d", groups, versions, w.versions)
	}
	// The newest group needs no state that is built again, nor does the one behind it.
	s.vault.ledger.past = pastStates{}
	s.group(wide("wide3/", 7))
	follow(s.vault.View())
	s.group(wide("wide3/", 8))
	s.group(wide("wide3/", 9))
	if got := s.vault.ledger.past.before(size); got.commit != size-1 {
		t.Errorf("the state behind record %d is kept, wanted %d", got.commit, size-1)
	}
	follow(s.vault.View())
	for _, size := range []uint64{1, size, size + 1, 1 << 63} {
		if _, err := s.vault.View().ProveTransition(size); !errors.Is(err, ErrNotFound) {
			t.Errorf("the group behind %d records: %v", size, err)
		}
	}
}
