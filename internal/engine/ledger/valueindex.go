package ledger

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/valueindex"
)

// valueLog is a view as the value index reads it.
type valueLog struct{ *View }

func (v valueLog) Artifact(id record.ID) ([]byte, error) { return v.ledger.Artifact(id) }

func (v valueLog) Groups(from, to uint64, each func(first uint64, lines [][]byte) error) error {
	for g, err := range v.View.Groups(from, to) {
		if err == nil {
			err = each(g.First, g.Lines)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// IndexLog returns the view as the value index and the term index read it.
func (w *View) IndexLog() valueindex.Log { return valueLog{w} }

// newestLog returns the newest log that includes the view's. Merged files may end after an older view.
func (w *View) newestLog() valueLog {
	if now := w.ledger.View(); now != nil && now.Size() > w.Size() {
		return valueLog{now}
	}
	return valueLog{w}
}

// Find yields every put and append of a value, the oldest first. If encryptedSize is not 0, it also yields those of
// encrypted values with that stored size.
func (w *View) Find(ctx context.Context, value record.ID, encryptedSize uint64) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		defer w.ledger.replaceDamagedValues()
		q := valueindex.Query{Value: value, EncryptedSize: encryptedSize, End: w.pos + 1}
		for h, err := range w.ledger.Indexes.Values.Find(ctx, w.newestLog(), q) {
			if !yield(Hit(h), malformed(err)) {
				return
			}
		}
	}
}

// replaceDamagedValues replaces the files in which a search has met damage, so that the vault's status names them at once.
func (l *Ledger) replaceDamagedValues() {
	if l.Indexes.HasDamage() {
		l.TendValueIndex(l.Context(), ValueStep)
	}
}

// EncryptedValues counts the puts and appends of encrypted values under the view's checkpoint.
func (w *View) EncryptedValues(ctx context.Context) (uint64, error) {
	if !w.mayEncrypt() {
		return 0, nil
	}
	sum, err := w.ledger.Indexes.Values.Summarize(ctx, w.newestLog(), w.Size())
	return sum.Encrypted, malformed(err)
}

// LargestValue returns the stored size of the largest value under the view's checkpoint.
func (w *View) LargestValue(ctx context.Context) (uint64, error) {
	sum, err := w.ledger.Indexes.Values.Summarize(ctx, w.newestLog(), w.Size())
	return sum.Largest, malformed(err)
}

// malformed reports a line of the log that cannot be parsed as damage.
func malformed(err error) error {
	if errors.Is(err, record.ErrSyntax) && !errors.Is(err, base.ErrDamaged) {
		return fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	return err
}

// Limits for [Ledger.UpdateValueIndex].
var (
	// ValueStep is about a second of work. It lets other background work take turns with a long update.
	ValueStep = valueindex.Job{Work: 1 << 21}
	// ValuesAtClose leaves the widest merges, and the rest of a long update, to a later run of the process.
	ValuesAtClose = valueindex.Job{Work: 1 << 21, MaxLevel: 2}
	// AllValues has no limit, and looks at the files even if they seem complete.
	AllValues = valueindex.Job{Again: true}
)

// UpdateValueIndex makes the value index and the term index cover all runs that have index segments. It does nothing if the ledger is
// read-only. done is false if there is more to do.
func (l *Ledger) UpdateValueIndex(ctx context.Context, job valueindex.Job) (done bool, err error) {
	if l.ReadOnly.Text != "" {
		return true, nil
	}
	return l.updateValueIndex(ctx, job)
}

// BuildValueIndex writes both indexes in full, although the ledger is read-only. The caller must own the folder, as a
// restore does before the vault has its name. After each step, added receives the number of runs that it has covered.
func (l *Ledger) BuildValueIndex(ctx context.Context, added func(runs int64)) (err error) {
	step := ValueStep
	step.Again = true
	for done := false; !done; {
		before := int64(l.Indexes.Runs())
		if done, err = l.updateValueIndex(ctx, step); err != nil {
			return err
		}
		added(int64(l.Indexes.Runs()) - before)
	}
	return ctx.Err()
}

func (l *Ledger) updateValueIndex(ctx context.Context, job valueindex.Job) (done bool, err error) {
	ends := l.Index.Ends()
	w := l.View()
	for _, e := range ends {
		if e.To <= w.Size() {
			job.To = e.To
		}
	}
	if job.Replaced == nil {
		job.Replaced = func(name string, why error) {
			f := valueindex.FaultOf(name, why)
			l.owner.Repaired(base.Finding{File: f.File, Offset: f.Offset, What: f.What, Mended: true})
		}
	}
	if done, err = l.Indexes.Update(ctx, valueLog{w}, job); err != nil {
		return false, fmt.Errorf("value index: %w", malformed(err))
	}
	return done, nil
}

// TendValueIndex is [Ledger.UpdateValueIndex] for background work. A failure only makes searches slower, so it is logged. It
// reports whether there is more to do.
func (l *Ledger) TendValueIndex(ctx context.Context, job valueindex.Job) (more bool) {
	done, err := l.UpdateValueIndex(ctx, job)
	if err != nil && ctx.Err() == nil {
		l.Options.Logger.Error("the value index or the term index could not be written, so searches are slower; will retry after the next run", "vault", l.Name, "err", err)
	}
	return !done && err == nil
}

// RepairValueIndex replaces a faulty file of either index, and returns the finding to report.
func (l *Ledger) RepairValueIndex(fault valueindex.Fault) base.Finding {
	f := base.Finding{File: fault.File, Offset: fault.Offset, What: fault.What, Facts: fault.Facts}
	l.Indexes.Condemn(fault)
	if l.ReadOnly.Text != "" {
		f.What += ValueIndexAdvice
		return f
	}
	job := AllValues
	job.Replaced = func(string, error) {} // the caller reports it
	_, err := l.UpdateValueIndex(l.Context(), job)
	if err = errors.Join(err, l.DiscardMemos()); err != nil { // their searches may have missed what the index lacked
		f.NotRepaired("rebuilt", err)
	} else {
		f.Mended = l.Context().Err() == nil
	}
	return f
}

// ValueIndexAdvice ends a finding about a file of either index that was left as it is.
const ValueIndexAdvice = "; the file is derived from the log: delete it, and the next write or sync rebuilds it"
