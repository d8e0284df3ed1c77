package ledger

import (
	"fmt"
	"slices"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/index"
)

// Tip is what the next record builds on: the newest state in memory, durable
// or on its way. Only the committer touches it.
//
// It is a value: assigning it copies the tree's frontier too.
//
// Invariants: tree holds exactly next leaves; outside a group the record
// next-1 is a commit line whose leaf hash is prev.
type Tip struct {
	logscan.Position
	State  state.Map     // after the newest commit
	Policy *rules.Policy // in force for the next record

	Authority *rules.Authority // likewise, and for the next checkpoint
	Witnesses *rules.Witnesses // of the next checkpoint; nil: there never were any

	Tables    *ProtectedTables // the append-only SQL tables before the next record; nil: not read yet
	Retention *Retention       // the retention facts before the next record; nil: not read yet

	Run      run    // that the next record belongs to
	Versions uint64 // of keys, since genesis
}

// Newest is the newest version of a stored key at a position, as the index has it. The
// committer's state, which is bound by the roots of the log, must say the same before
// anything is signed on it: an edit is what it is held against, nil that it is not. Of a
// key that the state never had the index is not asked: that is certain, and would take a
// look at every segment.
func (l *Ledger) Newest(edit *state.Edit, key []byte, pos uint64) (index.Version, state.Leaf, bool, error) {
	var leaf state.Leaf
	if edit != nil {
		var there bool
		var err error
		if leaf, there, err = edit.Get(key); !there {
			return index.Version{}, leaf, false, err
		}
	}
	last, ok, err := l.Index.At(key, pos)
	if err != nil || edit == nil {
		return last, leaf, ok, err
	}
	if !ok || leaf.Seq != last.Seq || leaf.N != last.N || leaf.Live != last.Live {
		err = l.Index.Contradicted(max(last.Seq, leaf.Seq), fmt.Sprintf("version %d of key %q at seq %d, live %v, as in the state", leaf.N, key, leaf.Seq, leaf.Live),
			fmt.Sprintf("version %d at seq %d, live %v", last.N, last.Seq, last.Live))
	}
	return last, leaf, ok, err
}

// Links are the links of the versions that record seq makes. What does not write
// a key has none. For edit see newest. The keys of the ops that unwritten marks are not looked up.
func (led *Ledger) Links(ops []record.Op, seq uint64, edit *state.Edit, unwritten []bool) ([]rules.Link, error) {
	chain := make([]rules.Link, len(ops))
	gaps := newGapFinder(edit, ops)
	var key []byte
	for i := range ops {
		if !ops[i].Kind.WritesKey() {
			continue
		}
		if i < len(unwritten) && unwritten[i] || gaps.unwritten(&ops[i]) {
			chain[i] = rules.Link{N: 1}
			continue
		}
		key = append(append(slices.Grow(key[:0], 1+len(ops[i].Key)), ops[i].Space), ops[i].Key...)
		l, err := led.LinkOf(key, seq, edit)
		if err != nil {
			return nil, led.Damaged(err)
		}
		chain[i] = l
	}
	return chain, nil
}

// LinkOf is the link of the version of a stored key that record seq makes. The
// skew-binary rule needs two older versions at most: if the last two jumps were
// equally wide, the next is as wide as both together.
func (led *Ledger) LinkOf(key []byte, seq uint64, edit *state.Edit) (rules.Link, error) {
	last, leaf, ok, err := led.Newest(edit, key, seq-1)
	if err != nil || !ok {
		return rules.Link{N: 1}, err
	}
	l := rules.Link{Prev: last.Seq, N: last.N + 1, Created: leaf.Created}
	switch record.J(l.N) {
	case 0:
	case last.N:
		l.Skip = last.Seq
	default: // j(j(last)), which stands in the version that last skips to
		older, ok, err := led.Index.At(key, last.Skip)
		if err != nil {
			return rules.Link{}, err
		}
		if !ok || older.Seq != last.Skip {
			return rules.Link{}, fmt.Errorf("%w: key %q has no version at seq %d, although the version at seq %d skips to one", base.ErrDamaged, key, last.Skip, last.Seq)
		}
		l.Skip = older.Skip
	}
	return l, nil
}

// ApplyOps puts the versions that a transaction made into the index and the
// state. The live path, which wants to know the keys touched, and every replay go
// through here. A replay passes over what segments hold already, and has no edit
// where the state's pages hold it.
func (l *Ledger) ApplyOps(edit *state.Edit, seq uint64, ops []record.Op, digests []merkle.Hash, chain []rules.Link, touched *[][]byte) error {
	bulk := bulkApplier{ledger: l, edit: edit, seq: seq, touched: touched}
	if touched != nil {
		*touched = slices.Grow(*touched, len(ops))
	}
	var keys [][]byte // made when the first op is not part of a bulk
	for i, counted := 0, 0; i < len(ops); i++ {
		if i >= counted {
			n := newKeys(ops[i:], chain[i:])
			if counted = i + n; n >= MinBulk {
				if err := bulk.apply(i, ops[i:counted], digests[i:counted]); err != nil {
					return err
				}
				i = counted - 1
				continue
			}
		}
		op := &ops[i]
		if !op.Kind.WritesKey() {
			continue
		}
		if keys == nil {
			keys = storedKeys(ops)
		}
		key := keys[i]
		if seq >= l.Startup.indexed {
			if err := l.Index.Add(key, versionOf(op, i, seq, chain[i])); err != nil {
				return fmt.Errorf("%w: %w", base.ErrDamaged, err)
			}
			l.Tip.Versions++
			if touched != nil {
				*touched = append(*touched, key)
			}
		}
		if edit == nil {
			continue
		}
		if err := putVersion(edit, key, op, seq, chain[i], digests[i]); err != nil {
			return l.putFailed(seq, i, err)
		}
	}
	return nil
}

// Conditions checks what a transaction demands of the vault as it was before
// its record, seq. The committer asks, and every check again. For edit see newest.
func (l *Ledger) Conditions(ops []record.Op, seq uint64, edit *state.Edit) error {
	gaps := newGapFinder(edit, ops)
	for i := range ops {
		op := &ops[i]
		if op.Kind == record.OpIf && op.If == nil {
			from, to := rangeOf(op)
			changed, err := l.Index.Changed(from, to, op.Since, seq-1)
			if err != nil {
				return l.Damaged(err)
			}
			if changed != 0 {
				return &base.ConflictError{
					Key: rangeText(op), Op: i,
					Wanted: fmt.Sprintf("no change after seq %d", op.Since), Found: fmt.Sprintf("one at seq %d", changed),
				}
			}
			continue
		}
		if op.If == nil || op.If.Kind == record.Absent && gaps.unwritten(op) {
			continue
		}
		last, _, ok, err := l.Newest(edit, op.StoredKey(), seq-1)
		if err != nil {
			return l.Damaged(err)
		}
		if c := holds(op, last, ok); c != nil {
			c.Op = i
			return c
		}
	}
	return nil
}

// holds checks the condition of one op against the key's newest version.
func holds(op *record.Op, last index.Version, ok bool) *base.ConflictError {
	found := "no version"
	if ok {
		found = "a deleted key, seq " + strconv.FormatUint(last.Seq, 10)
		if last.Live {
			found = fmt.Sprintf("value %v, seq %d", last.Value, last.Seq)
		}
	}
	conflict := func(wanted string) *base.ConflictError {
		return &base.ConflictError{Key: base.KeyText(op.Key), Wanted: wanted, Found: found}
	}
	live := ok && last.Live
	switch c := op.If; c.Kind {
	case record.Absent:
		if live {
			return conflict("an absent key")
		}
	case record.Present:
		if !live {
			return conflict("a present key")
		}
	case record.AtSeq:
		if last.Seq != c.Seq { // the zero Version has seq 0: never written
			return conflict("seq " + strconv.FormatUint(c.Seq, 10))
		}
	case record.HasValue:
		if !live || last.Value != c.Value {
			return conflict("value " + c.Value.String())
		}
	}
	return nil
}

// rangeText names the range of a condition.
func rangeText(op *record.Op) string {
	if len(op.To) == 0 {
		return fmt.Sprintf("%q to the end", op.From)
	}
	return fmt.Sprintf("%q to %q", op.From, op.To)
}

// rangeOf is the stored-key interval of a range condition.
func rangeOf(op *record.Op) (from, to []byte) {
	from = append([]byte{op.Space}, op.From...)
	if len(op.To) > 0 {
		return from, append([]byte{op.Space}, op.To...)
	}
	return from, SpaceEnd(op.Space)
}

// SpaceEnd is the least stored key after all of a space; nil after the last space.
func SpaceEnd(space byte) []byte {
	if space == 0xFF {
		return nil
	}
	return []byte{space + 1}
}
