package ledger

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
)

// A process that only reads cannot make again what it finds damaged. It answers
// without it where another way is short, and otherwise says what to do.

// NewestVersion is the index's newest version of a stored key at a position. If the
// index is damaged there, and the position is the view's, state and log say it.
func (w *View) NewestVersion(stored []byte, pos uint64) (index.Version, bool, error) {
	ver, ok, err := w.ledger.Index.At(stored, pos)
	if !errors.Is(err, index.ErrDamaged) || !w.newest {
		return ver, ok, err
	}
	leaf, ok, other := w.state.Get(stored)
	if other != nil || ok && leaf.Seq > pos {
		return ver, false, err
	}
	if !ok {
		return ver, false, nil // the state has every key that was ever written
	}
	line, tx, other := w.Transaction(leaf.Seq)
	if other != nil {
		return ver, false, errors.Join(err, other)
	}
	ops, lines, other := w.ledger.OpsOf(line, leaf.Seq, tx)
	if other != nil {
		return ver, false, errors.Join(err, other)
	}
	for i := range ops {
		if op := &ops[i]; op.Kind.WritesKey() && string(op.StoredKey()) == string(stored) && record.OpDigest(lines[i]) == leaf.Digest {
			return index.Version{
				Seq: leaf.Seq, N: op.N, Prev: op.Prev, Skip: op.Skip, Op: uint32(i), Live: op.Kind == record.OpPut,
				Size: op.Size, Value: op.Value, Chunks: op.Chunks, Type: op.Type,
			}, true, nil
		}
	}
	return ver, false, err
}

// gridOr0 is the journal's grid. Where a reader finds it damaged, a file is read from
// its beginning.
func (l *Ledger) gridOr0(seq uint64) (at uint64, pos journal.Pos, err error) {
	at, pos, err = l.gridPlace(seq)
	if l.ReadOnly.Text != "" && errors.Is(err, index.ErrDamaged) {
		return 0, journal.Pos{}, nil
	}
	return at, pos, err
}

// wayOut adds to an error about derived data what makes it again.
func (l *Ledger) wayOut(err error) error {
	if !base.IsDerivedDamage(err) {
		return err
	}
	way := notice.Of("the damaged file is rebuilt when the vault is next opened for writing")
	if l.ReadOnly.Text != "" {
		way = notice.Of("run ", notice.Run("graven rebuild"), " to rebuild the damaged file")
	} else if base.IsPageDamage(err) {
		way = notice.Of("stop this process; the state is rebuilt when the vault is next opened for writing")
	}
	return &derivedError{err, way}
}

// derivedError is damage in what follows from the log.
type derivedError struct {
	error
	way notice.Notice // out of it
}

func (e *derivedError) Error() string {
	return fmt.Sprintf("%v; the log and blocks are not affected: %s", e.error, e.way)
}

func (e *derivedError) Unwrap() error { return e.error }

// Suggested implements [notice.Suggester].
func (e *derivedError) Suggested() []notice.Command { return notice.Commands(e.error, e.way) }

// Is makes errors.Is(err, ErrDerived) hold.
func (e *derivedError) Is(target error) bool { return target == base.ErrDerived }
