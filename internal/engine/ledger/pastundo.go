package ledger

import (
	"cmp"
	"errors"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/index"
)

// The shape of the state tree follows from the order in which keys were first written. A new version of a key only
// replaces its leaf, and can be undone. The first version may rotate the tree, which cannot.

// errCannotUndo says that an earlier state does not follow from a later one.
var errCannotUndo = errors.New("the later state cannot be taken back to this commit")

// stateAfter returns the nearest state after a commit that is in pages, or else the view's own.
func (w *View) stateAfter(commit uint64) PastState {
	best := PastState{w.head.Size - 1, w.state}
	for _, set := range w.ledger.Pages.Sets() {
		if set.Position <= commit+1 || set.Position > best.Commit {
			continue
		}
		if m, err := w.ledger.Pages.Map(set); err == nil {
			best = PastState{set.Position - 1, m}
		}
	}
	return best
}

// undoTo returns the state of a commit by undoing the versions between it and a later state. The result is compared
// with the commit line. The error is errCannotUndo if a key was first written in between.
func (w *View) undoTo(later PastState, commit uint64) (state.Map, error) {
	items, err := w.replacedAfter(commit, later.Commit)
	if err != nil {
		return state.Map{}, err
	}
	slices.SortFunc(items, func(a, b index.Item) int { return cmp.Compare(a.Version.Seq, b.Version.Seq) })
	edit := later.State.Edit()
	var lines [][]byte
	for i, it := range items {
		v := it.Version
		if i == 0 || v.Seq != items[i-1].Version.Seq {
			if lines, err = w.OpLines(v.Seq); err != nil {
				return state.Map{}, err
			}
		}
		leaf, ok, err := edit.Get(it.Key)
		if err != nil || !ok || int(v.Op) >= len(lines) {
			return state.Map{}, cmp.Or(err, errCannotUndo)
		}
		leaf.Seq, leaf.N, leaf.Live, leaf.Digest = v.Seq, v.N, v.Live, record.OpDigest(lines[v.Op])
		if err := edit.Put(leaf); err != nil {
			return state.Map{}, err
		}
	}
	m := edit.Map()
	c, _, err := w.CommitLine(commit)
	if err != nil || c.State != m.Root() {
		return state.Map{}, cmp.Or(err, errCannotUndo)
	}
	return m, nil
}

// replacedAfter returns the versions that were the newest at a commit and were replaced before the record until.
func (w *View) replacedAfter(commit, until uint64) (items []index.Item, err error) {
	for seq := commit + 1; seq < until; seq++ {
		ops, _, err := w.opsAt(seq)
		if err != nil {
			return nil, err
		}
		for i := range ops {
			switch op := &ops[i]; {
			case !op.Kind.WritesKey() || op.Prev > commit:
			case op.N == 1:
				return nil, errCannotUndo
			default:
				items = append(items, index.Item{Key: op.StoredKey()})
			}
		}
	}
	for i := range items {
		v, ok, err := w.ledger.Index.At(items[i].Key, commit)
		if err != nil || !ok {
			return nil, cmp.Or(err, errCannotUndo)
		}
		items[i].Version = v
	}
	return items, nil
}
