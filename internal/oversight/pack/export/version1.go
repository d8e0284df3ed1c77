package export

// Each version of the format but the first proves all bindings of the vault, which may name other customers. So a package
// that is the same without them has version 1.

import (
	"errors"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
)

// planWithoutRules returns the plan of version 1 and its basis. The plan is nil if it would withhold no rule, or if that
// version lacks the selection.
func (w *writer) planWithoutRules() (*layout.Plan, layout.Basis, error) {
	basis := slices.DeleteFunc(slices.Clone(w.basis), func(v layout.Version) bool { return w.plan.IsRule(&v.Op) })
	if len(basis) == len(w.basis) || layout.NeedsVersion4(w.report.Selection) != nil {
		return nil, nil, nil
	}
	plan, err := layout.NewPlan(1, w.report.Selection, basis)
	if errors.Is(err, layout.ErrVersion1) {
		return nil, nil, nil
	}
	return plan, basis, err
}

// opFitsVersion1 reports whether that version selects an op alike, spells it alike, and can say what became of its value.
func (s *survey) opFitsVersion1(r *layout.Record, op *record.Op, facts *markers, selected *layout.Selected) (bool, error) {
	first, err := s.first.Select(r, op, facts)
	if err != nil || first.Kind != selected.Kind || first.Class != selected.Class {
		return false, err
	}
	if selected.Kind == "" {
		return true, nil
	}
	label := string(op.Key)
	if selected.Table != nil {
		label = selected.Table.Name
	}
	cells := []string{r.Tx().Actor, layout.KeyText(op.Key), label, op.Type, selected.Class}
	if selected.Omitted == "" && slices.ContainsFunc(cells, layout.IsMisread) {
		return false, nil
	}
	if !op.HasValue() {
		return true, nil
	}
	if where, _ := s.view.LocateOp(r.Seq, op); where.Gone() { // the read of the value reports that error
		return s.erasureFitsVersion1(r.Seq, op), nil
	}
	return selected.Omitted != "" || !layout.LosesLetters(label) && keptExtension(op, selected) == "", nil
}

// erasureFitsVersion1 is false for a write-off, and for a disposal of version 2.
func (s *survey) erasureFitsVersion1(seq uint64, op *record.Op) bool {
	id, _ := encryption.ParseName(op.Enc) // another name has no write-off
	for _, loss := range []retention.Loss{retention.LostKey, retention.LostShred} {
		if _, err := s.view.In(record.SpaceSystem).Get([]byte(retain.GoneKey(loss, id.String()))); !errors.Is(err, base.ErrNotFound) {
			return false
		}
	}
	if s.erasures == nil {
		s.erasures = &erasures{log: s.log}
		_ = s.erasures.readDisposals() // that fails again if the package needs a disposal
	}
	_, err := s.view.ValueAt(seq, op)
	by, erased := errors.AsType[*retention.ErasedError](err)
	return !erased || !slices.ContainsFunc(s.erasures.disposals[by.Seq], func(d *disposalRecord) bool { return d.Version() > 1 })
}

// keptExtension returns the extension that the file of an op has from version 4 on, or "".
func keptExtension(op *record.Op, selected *layout.Selected) string {
	if selected.Kind != layout.KindKey || isCompressedBatch(op) {
		return ""
	}
	return layout.KeptExtension(string(op.Key), op.Type)
}

var errMisread = errors.New("a spreadsheet would misread a row in version 1")

// tablesFitVersion1 looks at the CSV files of the tables. It reads their rows up to the first that does not fit, because the
// version decides which files come first.
func (s *survey) tablesFitVersion1() (bool, error) {
	if slices.ContainsFunc(s.plan.Tables, (*layout.Table).IsMisspelled) {
		return false, nil
	}
	err := batch.Run(s.ctx, readMemory, func(q *queue) error {
		for _, t := range s.plan.Tables {
			look := func(_ *step, view *ledger.View, e ledger.Entry) error {
				if doc, err := rowDocument(view, e); err == nil && t.IsMisread(doc) { // writeTable reports errors
					return errMisread
				}
				return nil
			}
			if err := s.addRows(q, t, look, func(int) {}); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, errMisread) {
		return false, nil
	}
	return err == nil, err
}
