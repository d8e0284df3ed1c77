package audit

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/state"
	"graven/internal/storage/statestore"
)

// factStore has the newest version of each retention fact and each key of time stamps, on pages in the folder facts. Older
// versions are found through the log, so a marker that is written again and again stays one leaf. A round writes only the
// pages that have changed.
//
// A leaf's Digest is the id of the fact's value, and not that of its op line as in the vault's state. The store is
// separate from the replayed state, which the depth [Transitions] does not have.
type factStore struct {
	pages  *statestore.Store
	state  state.Map
	stored uint64 // the position of the newest pages
}

func isDamagedFacts(err error) bool {
	return errors.Is(err, statestore.ErrDamaged) || errors.Is(err, state.ErrPage)
}

// openFacts moves the watch to the newest pages, or to the rule's first record if there are none.
func (r *round) openFacts() error {
	w := &r.retention
	id := sha256.Sum256([]byte(factsFolder + " " + r.URL))
	pages, _, err := statestore.Open(r.folder.Sub(factsFolder), record.VaultID(id[:]), statestore.Options{Cache: r.pages})
	if err != nil {
		return err
	}
	w.facts, w.size = &factStore{pages: pages, stored: w.Since}, w.Since
	set, ok := pages.Before(r.Size)
	if !ok || set.Position <= w.Since {
		return nil
	}
	if w.facts.state, err = pages.Map(set); err != nil {
		return r.resetFacts()
	}
	w.size, w.facts.stored = set.Position, set.Position
	return nil
}

// resetFacts forgets all facts, and moves the watch back to the rule's first record.
func (r *round) resetFacts() error {
	w := &r.retention
	w.facts.state, w.facts.stored, w.size, w.classes = state.Map{}, w.Since, w.Since, nil
	return w.facts.pages.Reset()
}

// writeFacts makes the facts durable, which also frees their memory.
func (r *round) writeFacts() error {
	w := &r.retention
	if w.facts == nil || w.facts.stored == w.size {
		return nil
	}
	m, _, err := w.facts.pages.Write(w.facts.state, w.size)
	if isDamagedFacts(err) {
		return r.giveUpFacts(err)
	}
	if err == nil {
		w.facts.state, w.facts.stored = m, w.size
	}
	return err
}

// giveUpFacts discards damaged facts, and returns the error that ends the round. A round whose watch has gone back must
// not continue, or it would pass records that nobody has judged.
func (r *round) giveUpFacts(why error) error {
	return errors.Join(fmt.Errorf("%s is damaged, and the next round will rebuild it: %v", r.path(factsFolder), why), r.resetFacts())
}

func (r *round) closeFacts() error {
	f := r.retention.facts
	if f == nil {
		return nil
	}
	defer f.pages.Close()
	return f.pages.Finish(f.stored)
}

// storedFact returns the key of a fact as the state has it.
func storedFact(key string) []byte { return append([]byte{record.SpaceSystem}, key...) }

func factOf(l state.Leaf) retain.Fact {
	return retain.Fact{Key: string(l.Key[1:]), Seq: l.Seq, Live: l.Live, Value: record.ID(l.Digest)}
}

// apply adds the facts of a transaction. After an error the store is as it was.
func (f *factStore) apply(seq uint64, ops []record.Op) error {
	if !slices.ContainsFunc(ops, func(op record.Op) bool { return retain.IsInput(&op) }) {
		return nil
	}
	edit := f.state.Edit()
	for i := range ops {
		op := &ops[i]
		if !retain.IsInput(op) {
			continue
		}
		leaf := state.Leaf{Key: op.StoredKey(), Digest: merkle.Hash(op.Value), Seq: seq, N: 1, Created: seq, Live: op.Kind == record.OpPut}
		if err := edit.Put(leaf); err != nil {
			return err
		}
	}
	f.state = edit.Map()
	return nil
}
