package lanes

import (
	"bytes"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
)

// Fork is evidence that a lane's key has signed two histories. Anyone who has that key can check it with
// [proof.ShowsFork]. It matches [base.ErrFork].
type Fork struct {
	Name, Key  string // of the lane
	Checkpoint []byte // a signed checkpoint of one history
	Proof      []byte // proves that the other history has another root at that size
}

func (f *Fork) Error() string {
	return fmt.Sprintf("lane %s has two histories, so its store was copied or restored and then written to", f.Name)
}

// Is reports whether target is [base.ErrFork].
func (f *Fork) Is(target error) bool { return target == base.ErrFork }

// forkAtCursor returns the evidence against a lane that is long enough to have the cursor's checkpoint, but lacks it.
func forkAtCursor(w Reader, lane *ledger.View, id string, at cursor) error {
	r, err := readReceipt(w, id, at.seq)
	if err != nil {
		return withoutEvidence(err)
	}
	merged, _, err := r.verify()
	if err != nil {
		return withoutEvidence(err)
	}
	file, err := prove.Consistency(lane, at.size)
	if err != nil {
		return withoutEvidence(err)
	}
	return checked(&Fork{r.Name, r.Key, merged.Note(), file})
}

// ExplainFork turns the error of a sync into a [*Fork]. mirror is home's mirror of the lane, and saved is the content of
// the file that refused names.
func ExplainFork(mirror *ledger.View, refused *base.ForkError, saved []byte) error {
	id, err := Identify(mirror)
	if err != nil {
		return refused
	}
	source, _, err := proof.ParseAnyCheckpoint(refused.Source)
	if err != nil {
		return withoutEvidence(err)
	}
	// Only the longer history can prove what it had at the size of the shorter one.
	if source.Size <= mirror.Size() {
		file, err := prove.Consistency(mirror, source.Size)
		if err != nil {
			return withoutEvidence(err)
		}
		return checked(&Fork{id.Name, id.Key, refused.Source, file})
	}
	sections := bytes.Split(saved, []byte("--------\n")) // the source's proof is between the last two rules
	return checked(&Fork{id.Name, id.Key, refused.Mirror, sections[max(0, len(sections)-2)]})
}

// checked keeps evidence that would convince nobody from being handed out.
func checked(f *Fork) error {
	key, err := proof.ParseVKey(f.Key)
	if err != nil || !proof.ShowsFork(f.Proof, f.Checkpoint, key) {
		return withoutEvidence(fmt.Errorf("the two checkpoints are not shown to contradict each other under the key %s", f.Key))
	}
	return f
}

func withoutEvidence(why error) error {
	return fmt.Errorf("%w: the lane differs from what home has received of it, but there is no proof for others: %v", base.ErrFork, why)
}
