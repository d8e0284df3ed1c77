package ledger_test

import (
	"fmt"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/format/state"
)

// TestPastIsBounded builds states of the past again: what is kept of them for the next
// proof is bounded in bytes as well, and one that is too large alone is not kept.
func TestPastIsBounded(t *testing.T) {
	var p ledger.PastStates
	var m state.Map
	weigh := func() (sum int64) {
		for _, s := range p.Kept() {
			sum += s.State.Weight()
		}
		return sum
	}
	const most = 5_000
	for commit := range uint64(60) {
		edit := m.Edit()
		if err := edit.Put(state.Leaf{Key: fmt.Appendf(nil, "k%02d", commit), Seq: commit + 1, Created: commit + 1, N: 1, Live: true}); err != nil {
			t.Fatal(err)
		}
		m = edit.Map()
		p.Keep(ledger.PastState{Commit: commit + 1, State: m}, most)
		if got := weigh(); got > most || len(p.Kept()) > ledger.MaxPast {
			t.Fatalf("%d states of %d bytes are kept", len(p.Kept()), got)
		}
		if fits := m.Weight() <= most; fits != (p.Before(commit+1).Commit == commit+1) {
			t.Fatalf("the state of commit %d has %d bytes, and the newest kept is of %d", commit+1, m.Weight(), p.Before(commit+1).Commit)
		}
	}
	if m.Weight() <= most {
		t.Errorf("%d bytes: this test tests nothing", m.Weight())
	}
}
