package audit

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// classArtifact is what a block holds for one or more values. Equal bytes enter a class once.
type classArtifact struct {
	class string
	id    record.ID
}

// wholeLog is the audited log up to the round's checkpoint. A probe can read only its lines, ops and values.
type wholeLog struct {
	factLog
	class string // the vault's default
}

func (l wholeLog) Next() uint64 { return l.round.Size }

// erasedValue judges the server's claim that the stored bytes of an op are erased. Only a disposal excuses that, and only
// one that covers this value and that the retention watch has passed. A probe has no watch, so it does not count the
// value as checked.
func (r *round) erasedValue(ctx context.Context, seq uint64, tx *record.Tx, op *record.Op, claim *retention.ErasedError) error {
	w := &r.retention
	switch {
	case claim.DataKey != "":
		return found(Lost, "the value of record %d, key %q: %v, but a shred does not remove the stored bytes", seq, op.Key, claim)
	case claim.Seq >= r.Size:
		return fmt.Errorf("%w: the value of record %d was disposed of by record %d, which the next round will check", ErrAway, seq, claim.Seq)
	case w.newer != nil && claim.Seq >= w.size:
		r.Withheld++
		return nil
	}
	log, err := r.wholeLog(ctx)
	if err != nil {
		return err
	}
	value := retain.Use{Seq: seq, Op: op, Class: cmp.Or(tx.Class, log.class)}
	key := classArtifact{value.Class, value.Artifact()}
	if by := w.past.disposed.items[key]; by <= seq { // bytes that are written again need a disposal of their own
		by = 0
		if seq < claim.Seq && (r.o.Depth == Probe || w.facts != nil && w.Since <= claim.Seq) {
			by, err = log.disposed(&value, claim.Seq)
		}
		switch {
		case isDamagedFacts(err):
			return r.giveUpFacts(err)
		case err != nil:
			return fmt.Errorf("checking the disposal of record %d: %w", claim.Seq, err)
		case by == 0:
			return found(Lost, "the value of record %d, key %q: %v, but no disposal in the log covers this value", seq, op.Key, claim)
		}
		const entrySize = 128 // an estimate
		w.past.disposed.put(key, by, entrySize)
	}
	if r.o.Depth == Probe {
		r.Withheld++
	} else {
		r.Disposed++
	}
	return nil
}

func (r *round) wholeLog(ctx context.Context) (wholeLog, error) {
	log := wholeLog{factLog{r, ctx}, r.retention.Class}
	if log.class != "" {
		return log, nil
	}
	line, err := log.Line(0)
	if err != nil {
		return log, err
	}
	rec, err := record.Parse(line)
	if err != nil || rec.Kind != record.KindGenesis {
		return log, found(Unsound, "record 0 is not a genesis record")
	}
	log.class = rec.Body.(*record.Genesis).Class
	return log, nil
}

// Facts is that of the retention watch. A probe has the server prove the list instead.
func (l wholeLog) Facts(prefix string) iter.Seq2[retain.Fact, error] {
	if l.round.o.Depth != Probe {
		return l.factLog.Facts(prefix)
	}
	return func(yield func(retain.Fact, error) bool) {
		facts := record.RangeSubject{Space: record.SpaceSystem, Prefix: []byte(prefix), At: l.Next() - 1}
		for it, err := range l.round.client.List(l.ctx, facts, client.ListOptions{System: true}) {
			if !yield(retain.Fact{Key: string(it.Key), Seq: it.Seq, Live: true, Value: it.Value}, err) {
				return
			}
		}
	}
}

// disposed returns the record of a later disposal that covers a value in its class, or 0. The search begins with the
// record that the server has named. That may be the disposal of equal bytes in another class.
func (l wholeLog) disposed(value *retain.Use, named uint64) (uint64, error) {
	// A repeated value is in the block of its first record, and finding that means reading records. So that comes last.
	for _, repeated := range []bool{false, true} {
		for f, err := range l.disposals(named) {
			covers := false
			if err == nil && f.Seq > value.Seq {
				covers, err = l.covers(f, value, repeated)
			}
			if covers || err != nil {
				return f.Seq, err
			}
		}
	}
	return 0, nil
}

// disposals yields the facts that dispose of blocks, those of one record first.
func (l wholeLog) disposals(first uint64) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		for _, early := range []bool{true, false} {
			for f, err := range l.Facts(retain.DisposePrefix) {
				if (err != nil || (f.Seq == first) == early) && !yield(f, err) {
					return
				}
			}
		}
	}
}

// covers reports whether a disposal names a value, or if repeated is set, an earlier one with the same bytes.
func (l wholeLog) covers(f retain.Fact, value *retain.Use, repeated bool) (bool, error) {
	text, err := l.Value(f)
	if err != nil {
		return false, err
	}
	d, err := retain.ParseDisposal(text)
	if err != nil || value.Seq < d.From || (value.Seq > d.To) != repeated || d.Spares(value.Op.Value) {
		return false, err
	}
	t, err := retain.RecordedTarget(l, f)
	if err != nil || t.Block.Class != value.Class {
		return false, err
	}
	if !repeated {
		return t.Names(*value), nil
	}
	for u, err := range t.Values(l, l.class) {
		// The rule looks at the repetitions of a value only if it is not shredded.
		if err != nil || u.Artifact() == value.Artifact() && u.Op.Enc == value.Op.Enc {
			return err == nil, err
		}
	}
	return false, nil
}
