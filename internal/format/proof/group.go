package proof

import (
	"bytes"
	"errors"
	"fmt"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// GroupKeys returns the stored keys that the transactions of a group write, in their order:
// what [state.Map.Partial] wants for a [TransitionProof]. Errors are those that Verify would
// give of these records.
func GroupKeys(group []GroupRecord) ([][]byte, error) {
	var g groupReader
	for _, r := range group {
		if err := g.record(r); err != nil {
			return nil, err
		}
	}
	return g.keys, nil
}

// groupReader reads the records of a group.
type groupReader struct {
	txs    []groupTx
	keys   [][]byte       // stored keys that they write
	last   record.Frame   // of the newest record
	commit *record.Commit // that it is; nil: another one
	// strange is the first record whose meaning this program does not know: a feature
	// of the log, maybe, that changes the state.
	strange error
}

type groupTx struct {
	seq     uint64
	ops     []record.Op
	digests []merkle.Hash // of their lines
}

// record takes the next record, which is in the log: what is wrong with it is the log's fault.
func (g *groupReader) record(r GroupRecord) error {
	rec, err := record.Parse(r.Line)
	if err != nil {
		return fmt.Errorf("%w, %s: %w", ErrDamaged, clip(r.Line), err)
	}
	g.last, g.commit = rec.Frame(), nil
	switch b := rec.Body.(type) {
	case *record.Commit:
		g.commit = b
	case *record.Tx:
		ops, lines, digests, err := opsOf(r.Line, rec.Seq, b, r.Ops)
		if err != nil {
			return err
		}
		if err := b.VerifyReq(lines); err != nil {
			return fmt.Errorf("%w %d: %w", ErrDamaged, rec.Seq, err)
		}
		g.txs = append(g.txs, groupTx{rec.Seq, ops, digests})
		for i := range ops {
			if ops[i].Kind.WritesKey() {
				g.keys = append(g.keys, ops[i].StoredKey())
			}
		}
		return nil
	case *record.Unknown:
		if rec.Kind == record.KindCommit {
			return fmt.Errorf("%w: %w", ErrUnknownVersion, record.Unsupported(rec))
		}
		if g.strange == nil {
			g.strange = record.Unsupported(rec)
		}
	}
	if len(r.Ops) > 0 {
		return fmt.Errorf("%w proof file: op lines are given for record %d, which is not a wide transaction", ErrFormat, rec.Seq)
	}
	return nil
}

func (v *Verifier) verifyTransition(file []byte) (*Result, error) {
	p, err := parseTransition(file)
	if err != nil {
		return nil, err
	}
	r, err := v.open(p.Checkpoint)
	if err != nil {
		return nil, err
	}
	tree, err := p.bind(r.checkpoint)
	if err != nil {
		return nil, err
	}
	g, from, err := p.chained(tree)
	if err != nil {
		return nil, err
	}
	if err := p.follow(&g, from); err != nil {
		return nil, err
	}
	r.commit = Commit{Seq: g.last.Seq, Time: g.last.Time, Epoch: g.commit.Epoch, Height: g.commit.Height, State: g.commit.State}
	r.hasCommit = true
	r.claim = Transition{
		Size: p.Size, Records: uint64(len(p.Group)), Versions: uint64(len(g.keys)), From: from,
		Before: p.Before, Line: p.Group[len(p.Group)-1].Line,
	}
	return &r, nil
}

// bind checks that the records are in the log, and returns the right edge of the tree before
// the first of them.
func (p *TransitionProof) bind(c Checkpoint) (merkle.Tree, error) {
	first := p.Size
	var leaves []merkle.Hash
	if p.Before != nil {
		first--
		leaves = append(leaves, merkle.LeafHash(p.Before))
	}
	for _, r := range p.Group {
		leaves = append(leaves, merkle.LeafHash(r.Line))
	}
	indices := make([]uint64, len(leaves))
	for i := range indices {
		indices[i] = first + uint64(i)
	}
	root, _, err := merkle.MultiRoot(indices, c.Size, leaves, p.Path)
	if err != nil {
		return merkle.Tree{}, fmt.Errorf("%w: records %d to %d: %w", ErrProof, first, indices[len(indices)-1], err)
	}
	if root != c.Root {
		return merkle.Tree{}, fmt.Errorf("%w: records %d to %d are not in the log with root %s at size %d", ErrProof, first, indices[len(indices)-1], c.Root, c.Size)
	}
	return merkle.TreeBefore(indices, c.Size, p.Path)
}

// chained reads the records and holds them against each other: places, times, the chain of
// commits, the hashes and roots that these say. tree is that before the first record. It
// returns the state root before the group too.
func (p *TransitionProof) chained(tree merkle.Tree) (g groupReader, from merkle.Hash, err error) {
	var chain record.Chain
	from = state.Map{}.Root()
	if p.Before != nil {
		if err := g.record(GroupRecord{Line: p.Before}); err != nil {
			return g, from, err
		}
		leaf := merkle.LeafHash(p.Before)
		switch {
		case g.commit == nil:
			return g, from, fmt.Errorf("%w: record %d is a %s, but a group can only begin after a commit", ErrProof, p.Size-1, g.last.Kind)
		case g.last.Seq != p.Size-1:
			return g, from, fmt.Errorf("%w %d: it claims to be record %d", ErrDamaged, p.Size-1, g.last.Seq)
		case g.commit.Root != tree.Root():
			return g, from, fmt.Errorf("%w %d: the preceding records have root %v, but it declares %v", ErrDamaged, p.Size-1, tree.Root(), g.commit.Root)
		}
		chain = record.Chain{Height: g.commit.Height + 1, Epoch: g.commit.Epoch, Prev: leaf}
		from = g.commit.State
		tree.Append(leaf)
	}
	for i, r := range p.Group {
		before, seq := g.last, p.Size+uint64(i)
		if err := g.record(r); err != nil {
			return g, from, err
		}
		if g.last.Seq != seq || (seq == 0) != (g.last.Kind == record.KindGenesis) {
			return g, from, fmt.Errorf("%w %d: it claims to be record %d, a %s; expected its own seq, and genesis only at record 0", ErrDamaged, seq, g.last.Seq, g.last.Kind)
		}
		if seq > 0 {
			if err := g.last.Follows(before); err != nil {
				return g, from, fmt.Errorf("%w %d: %w", ErrDamaged, seq, err)
			}
		}
		if ends := i == len(p.Group)-1; ends != (g.commit != nil) {
			return g, from, fmt.Errorf("%w: record %d, a %s, is number %d of %d in its group: a group must end with its only commit", ErrProof, seq, g.last.Kind, i+1, len(p.Group))
		}
		leaf := merkle.LeafHash(r.Line)
		if g.commit == nil {
			chain.Line(r.Line)
		} else if err := chain.Commit(g.commit, leaf, tree.Root()); err != nil {
			return g, from, fmt.Errorf("%w %d: %w", ErrDamaged, seq, err)
		}
		tree.Append(leaf)
	}
	return g, from, nil
}

// follow computes the state behind the group from the one before it.
func (p *TransitionProof) follow(g *groupReader, from merkle.Hash) error {
	m, err := p.State.Open(g.keys, from)
	if err != nil {
		return fmt.Errorf("%w: the state before the group: %w", ErrProof, err)
	}
	if _, err = g.apply(m, m.Edit()); err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrUnknownVersion) {
		return fmt.Errorf("%w: %w", ErrProof, err)
	}
	return err
}

// PrepareReplay does the part of [TransitionProof.Replay] that needs no state: it parses and hashes the records. The
// function that it returns does the rest, and reports the errors of both parts. So several groups can be prepared
// concurrently, and then applied in order.
func (p *TransitionProof) PrepareReplay(tree merkle.Tree) func(state.Map) (state.Map, error) {
	g, from, err := p.chained(tree)
	if len(p.Group) == 0 {
		err = fmt.Errorf("%w: a group without records, expected at least its commit", ErrInvalid)
	}
	size := p.Size
	return func(m state.Map) (state.Map, error) {
		if err != nil {
			return m, err
		}
		if m.Root() != from {
			return m, fmt.Errorf("%w: the state has root %v, but after %d records the log has %v", ErrProof, m.Root(), size, from)
		}
		edit := m.Edit()
		edit.Fetch(g.keys)
		return g.apply(m, edit)
	}
}

// apply puts the versions of a whole group into an edit of the state before it, and compares with its commit.
func (g *groupReader) apply(m state.Map, edit *state.Edit) (next state.Map, err error) {
	for _, tx := range g.txs {
		if err = applyDigests(edit, tx.seq, tx.ops, tx.digests); err != nil {
			break
		}
	}
	if next = edit.Map(); err == nil && next.Root() != g.commit.State {
		err = fmt.Errorf("%w %d: its group changes the state root from %v to %v, but it declares %v", ErrDamaged, g.last.Seq, m.Root(), next.Root(), g.commit.State)
	}
	if errors.Is(err, ErrDamaged) && g.strange != nil {
		err = fmt.Errorf("%w: %w; this version of Graven cannot determine its effect on the state", ErrUnknownVersion, g.strange)
	}
	return next, err
}

// NextCommit is for who follows a log group by group: last is the line of the commit that he
// has come to, nil at the beginning, and the result is that of the group behind it. He gets
// the line of its commit, and needs to keep nothing else: that line binds all records before
// it. An error that wraps ErrSubject says that the proof is of another group or no group, one
// that wraps ErrProof that the log has shown two histories: keep both checkpoints.
func (r *Result) NextCommit(last []byte) ([]byte, error) {
	t, ok := r.claim.(Transition)
	if !ok {
		return nil, fmt.Errorf("%w: the proof about %q is not a transition proof", ErrSubject, r.Subject())
	}
	var size uint64
	if last != nil {
		f, err := record.ParseFrame(last)
		if err != nil {
			return nil, fmt.Errorf("%w: the saved commit line: %w", ErrInvalid, err)
		}
		size = f.Seq + 1
	}
	if size != t.Size {
		return nil, fmt.Errorf("%w: the proof is about the group after %d records, expected the group after %d", ErrSubject, t.Size, size)
	}
	if !bytes.Equal(last, t.Before) {
		return nil, fmt.Errorf("%w: the log has two commits at record %d, %s and %s: the log has shown two histories", ErrProof, size-1, last, t.Before)
	}
	return bytes.Clone(t.Line), nil
}
