package prove

import (
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/index"
)

// History makes the proof of all versions of a key, deletions too, up to the
// newest of the view.
func History(w *ledger.View, key []byte) ([]byte, error) {
	if w.IsNewest() {
		return proveChain(w, key, 0, true)
	}
	return provePast(w, key, true)
}

// provePast makes a proof of a key as it was in an older view.
func provePast(w *ledger.View, key []byte, whole bool) ([]byte, error) {
	if w.Seq() == 0 {
		return nil, fmt.Errorf("key %s at seq 0: %w: no key exists before record 1", base.KeyText(key), base.ErrNotFound)
	}
	return proveChain(w, key, w.Seq(), whole)
}

// proveChain makes the proof of a key's history if whole is true, or else of its
// newest version; up to a position above 0 or the time that the view was asked for;
// from what the newest state says of it.
func proveChain(w *ledger.View, key []byte, at uint64, whole bool) ([]byte, error) {
	k, err := keyProof(w, key)
	if err != nil {
		return nil, err
	}
	p := proof.ChainProof{Space: k.Space, Key: k.Key, At: at, Whole: whole, Op: k.Op, State: k.State, Commit: k.Commit, Checkpoint: k.Checkpoint}
	if !w.AskedTime().IsZero() {
		p.At, p.Time = 0, w.AskedTime()
		if p.Around, err = around(w); err != nil {
			return nil, err
		}
	}
	seqs := []uint64{w.Head().Size - 1}
	older, err := wayBack(w, w.Stored(key), at, whole)
	if err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	size := 0
	for _, ver := range older {
		e, err := evidence(w, ver.Seq, uint64(ver.Op))
		if err != nil {
			return nil, err
		}
		if size += len(e.Record) + len(e.Op); size > proof.MaxFile {
			return nil, historyTooLong(size)
		}
		p.Older = append(p.Older, e)
		seqs = append(seqs, ver.Seq)
	}
	if p.Path, err = together(w, seqs...); err != nil {
		return nil, err
	}
	file, err := p.Encode()
	if len(file) > proof.MaxFile {
		return nil, historyTooLong(len(file))
	}
	return file, err
}

// historyTooLong refuses a proof that no verifier would read.
func historyTooLong(size int) error {
	return &base.LimitError{Field: "bytes in the proof of a history (prove single versions, or list them with graven history KEY)", Value: uint64(size), Limit: proof.MaxFile}
}

// wayBack are the older versions that a proof shows, from the newest on: those on
// the way to a position above 0, and if whole is true all behind it.
func wayBack(w *ledger.View, stored []byte, at uint64, whole bool) (older []index.Version, err error) {
	leaf, ok, err := w.State().Get(stored)
	if err != nil || !ok || at > 0 && leaf.Created > at {
		return nil, err // there was none yet
	}
	v, ok, err := w.Ledger().Index.At(stored, w.Head().Size-1)
	if err != nil || !ok {
		return nil, err
	}
	for behind := at > 0 && v.Seq > at; behind || whole && v.N > 1; behind = at > 0 && v.Seq > at {
		seq := v.Prev
		if behind && v.Skip > at {
			seq = v.Skip
		}
		next, ok, err := w.Ledger().Index.At(stored, seq)
		if err != nil {
			return nil, err
		}
		if !ok || next.Seq != seq {
			return nil, fmt.Errorf("%w: key %q has no version at seq %d, although the version at seq %d refers to one", base.ErrDamaged, stored, seq, v.Seq)
		}
		v = next
		older = append(older, v)
	}
	return older, nil
}

// evidence reads a transaction, and of a wide one the op with a number.
func evidence(w *ledger.View, seq, number uint64) (e proof.Evidence, err error) {
	line, tx, err := w.Transaction(seq)
	if err != nil {
		return e, err
	}
	e.Record = line
	if tx.Wide == nil {
		return e, nil
	}
	lines, err := w.OpLines(seq)
	if err != nil {
		return e, err
	}
	if number >= uint64(len(lines)) {
		return e, fmt.Errorf("%w: record %d has %d ops, the index names op %d", base.ErrDamaged, seq, len(lines), number)
	}
	e.Op, e.Number = lines[number], number
	e.Siblings, err = merkle.InclusionProof(e.Number, uint64(len(lines)), leafHashes(merkle.LeafHashes(lines)))
	return e, err
}

// leafHashes reads the nodes of a small tree from its leaves.
type leafHashes []merkle.Hash

// ReadHashes implements [merkle.HashReader].
func (l leafHashes) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, len(ids))
	for i, id := range ids {
		hashes[i] = merkle.RootOf(l[id.Index<<id.Level : (id.Index+1)<<id.Level])
	}
	return hashes, nil
}

// around reads the record that was the newest at the time that the view was asked
// for, and the one behind it; neither if it was asked for by position.
func around(w *ledger.View) (a proof.Around, err error) {
	if w.AskedTime().IsZero() {
		return a, nil
	}
	if a.Then, err = w.Record(w.Seq()); err != nil {
		return a, err
	}
	a.After, err = w.Record(w.Seq() + 1)
	return a, err
}

// together proves that records are in the log; of a view that was asked for by time
// also the two around it. One that is named twice is one record.
func together(w *ledger.View, seqs ...uint64) ([]merkle.Hash, error) {
	if !w.AskedTime().IsZero() {
		seqs = append(seqs, w.Seq(), w.Seq()+1)
	}
	slices.Sort(seqs)
	path, err := merkle.MultiProof(slices.Compact(seqs), w.Head().Size, ledger.TreeHashes{W: w})
	return path, w.Ledger().Damaged(err)
}
