package ledger

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// PastStates keeps the newest few states that were built again for proofs about
// the past. The zero value is empty; it is safe for concurrent use.
type PastStates struct {
	mu   sync.Mutex
	kept []PastState // the one used last is the last
}

type PastState struct {
	Commit uint64
	State  state.Map
}

// maxPast is how many states are kept. They share nothing with each other unless
// one was built from the other, and each holds files of pages.
const maxPast = 4

// Before returns the newest kept state at or before a commit; commit 0, which is
// genesis and no commit, stands for the empty state.
func (p *PastStates) Before(commit uint64) (best PastState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.kept {
		if s.Commit <= commit && s.Commit > best.Commit {
			best = s
		}
	}
	return best
}

// keep keeps a state and the last of the others that fit into so many bytes with it. What
// they share counts for each. One that is larger alone is not kept.
func (p *PastStates) keep(s PastState, most int64) {
	if s.State.Weight() > most {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := append(p.kept, s)
	from := len(kept)
	for from > 0 && len(kept)-from < maxPast && kept[from-1].State.Weight() <= most {
		from--
		most -= kept[from].State.Weight()
	}
	p.kept = slices.Clone(kept[from:])
}

// CommitAt finds the last commit at or before the view's position, and the one
// after it: 0 if the first is the newest of the view.
func (w *View) CommitAt() (commit, next uint64, err error) {
	commit, ok := w.pos, false
	for !ok {
		if ok, err = w.IsCommit(commit); err != nil {
			return 0, 0, err
		}
		if !ok {
			if commit == 0 {
				return 0, 0, fmt.Errorf("seq %d: %w: the position is before the first commit", w.pos, base.ErrNotFound)
			}
			commit--
		}
	}
	if commit == w.head.Size-1 {
		return commit, 0, nil
	}
	for next = commit + 1; next < w.head.Size; next++ {
		if ok, err := w.IsCommit(next); ok || err != nil {
			return commit, next, err
		}
	}
	return 0, 0, fmt.Errorf("%w: no commit follows record %d", base.ErrDamaged, commit)
}

func (w *View) IsCommit(seq uint64) (bool, error) {
	line, err := w.Record(seq)
	if err != nil {
		return false, err
	}
	f, err := record.ParseFrame(line)
	if err != nil {
		return false, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
	}
	return f.Kind == record.KindCommit && f.V == record.Version, nil
}

// StateAt is the state under the root of a commit: that of now, the one before, or one that
// is built again from the log, from the nearest one before it that is in memory or in
// state pages. If a later state is nearer and has the same keys, that one is taken back.
// It costs time in proportion to what stands between.
func (w *View) StateAt(commit uint64) (state.Map, error) {
	if commit == w.head.Size-1 {
		return w.state, nil
	}
	if commit == w.earlier.Commit {
		return w.earlier.State, nil
	}
	from := w.ledger.Past.Before(commit)
	if from.Commit == commit {
		return from.State, nil
	}
	m, err := state.Map{}, errNoPages
	paged, _ := w.PagedBefore(commit)
	if later := w.stateAfter(commit); later.Commit-commit < commit-max(from.Commit, paged.Commit) {
		m, err = w.undoTo(later, commit) // after any failure the way forward is still open
	}
	if err != nil && paged.Commit > from.Commit {
		m, err = w.StateFrom(paged, commit)
		_ = w.ledger.Damaged(err) // pages that are damaged are noted, and done without
	}
	if err != nil {
		m, err = w.StateFrom(from, commit)
	}
	if err == nil {
		w.KeepState(PastState{commit, m})
	}
	return m, err
}

// KeepState keeps a state for who asks for it again, or for one behind it.
func (w *View) KeepState(s PastState) {
	most := StatePressure * w.ledger.Options.StateBytes // as much as the committer's own
	if b := w.ledger.Options.Budget; b != nil {
		most = b.ForPast()
	}
	w.ledger.Past.keep(s, most)
}

// PagedBefore is the newest state at or before a commit that is in pages.
func (w *View) PagedBefore(commit uint64) (PastState, bool) {
	set, ok := w.ledger.Pages.Before(commit + 1)
	if !ok || set.Position == 0 {
		return PastState{}, false
	}
	m, err := w.ledger.Pages.Map(set)
	if err != nil {
		return PastState{}, false
	}
	return PastState{Commit: set.Position - 1, State: m}, true
}

// StateFrom is the state under the root of a commit, built on an earlier one, and held
// against the commit line.
func (w *View) StateFrom(from PastState, commit uint64) (state.Map, error) {
	edit := from.State.Edit()
	for seq := from.Commit + 1; seq < commit; seq++ {
		if err := w.replayInto(edit, seq); err != nil {
			return state.Map{}, err
		}
	}
	m := edit.Map()
	c, _, err := w.CommitLine(commit)
	if err != nil {
		return state.Map{}, err
	}
	if c.State != m.Root() {
		return state.Map{}, fmt.Errorf("%w: the records up to %d give state root %v, the commit says %v", base.ErrDamaged, commit, m.Root(), c.State)
	}
	return m, nil
}

// opsAt returns the ops of a record and their lines. A record that is no transaction has none.
func (w *View) opsAt(seq uint64) ([]record.Op, [][]byte, error) {
	rec, line, err := w.Parsed(seq)
	if err != nil {
		return nil, nil, err
	}
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil, nil, nil
	}
	return w.ledger.OpsOf(line, seq, tx)
}

// replayInto puts the versions that a record made into a state.
func (w *View) replayInto(edit *state.Edit, seq uint64) error {
	ops, lines, err := w.opsAt(seq)
	if err != nil {
		return err
	}
	for i := range ops {
		if !ops[i].Kind.WritesKey() {
			continue
		}
		if err := putVersion(edit, ops[i].StoredKey(), &ops[i], seq, rules.Link{N: ops[i].N}, record.OpDigest(lines[i])); err != nil {
			return err
		}
	}
	return nil
}

// putVersion makes what an op wrote, as version n of its key, the newest.
func putVersion(edit *state.Edit, key []byte, op *record.Op, seq uint64, at rules.Link, digest merkle.Hash) error {
	l := state.Leaf{Key: key, Digest: digest, Seq: seq, N: at.N, Created: seq, Live: op.Kind == record.OpPut}
	if at.Created > 0 {
		l.Created = at.Created
	} else if at.N > 1 {
		old, ok, err := edit.Get(l.Key)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("version %d of key %q has no earlier version", at.N, l.Key)
		}
		l.Created = old.Created
	}
	return edit.Put(l)
}

// CommitLine reads the commit line that a record is.
func (w *View) CommitLine(seq uint64) (*record.Commit, record.Frame, error) {
	rec, _, err := w.Parsed(seq)
	if err != nil {
		return nil, record.Frame{}, err
	}
	c, ok := rec.Body.(*record.Commit)
	if !ok {
		return nil, record.Frame{}, fmt.Errorf("%w: record %d is a %s, expected a commit line", base.ErrDamaged, seq, rec.Kind)
	}
	return c, rec.Frame(), nil
}

// errNoPages says that a snapshot's state is not in pages.
var errNoPages = errors.New("the snapshot has no stored state pages")
