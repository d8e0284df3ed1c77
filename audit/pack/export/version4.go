package export

import (
	"errors"
	"slices"

	"graven"
	"graven/audit/pack/internal/batch"
	"graven/audit/pack/internal/layout"
	"graven/record"
)

// allowsVersion4 reports whether the recipient knows version 4 of the format.
func (o *Options) allowsVersion4() bool {
	return !o.PreferVersion1 && !o.PreferVersion2 && !o.PreferVersion3
}

// seeksVersion4 reports whether the survey still looks for a name or a cell that earlier versions get wrong.
func (s *survey) seeksVersion4() bool {
	return !s.misspelled && s.plan.Version < 4 && s.options.allowsVersion4()
}

// noteSpelling looks at the cells of an entry in trail.csv, and at the name of its file.
func (s *survey) noteSpelling(r *layout.Record, op *record.Op, selected *layout.Selected) {
	if !s.seeksVersion4() || selected.Kind == "" || selected.Omitted != "" {
		return
	}
	key, remarks := string(op.Key), s.remarksOf(r.Seq, op, selected)
	cells := []string{r.Tx().Actor, layout.KeyText(op.Key), op.Type, selected.Class, remarks.Author, remarks.Lane, remarks.Reason}
	label := key
	if selected.Table != nil {
		label = selected.Table.Name
		cells = append(cells, label)
	}
	s.misspelled = slices.ContainsFunc(cells, layout.IsMisread)
	if !s.misspelled && op.HasValue() && (layout.LosesLetters(label) || keptExtension(op, selected) != "") {
		where, _ := s.view.LocateOp(r.Seq, op) // the read of the value reports that error
		s.misspelled = !where.Gone()
	}
}

// remarksOf returns what one op says about its record. A value that cannot be read says nothing here, and fails later.
func (s *survey) remarksOf(seq uint64, op *record.Op, selected *layout.Selected) (remarks layout.Remarks) {
	if !selected.Explains(op) {
		return remarks
	}
	value, err := s.view.ValueAt(seq, op)
	if err != nil {
		return remarks
	}
	if text, err := value.Bytes(); err == nil {
		s.plan.Explain(&remarks, op, selected, text)
	}
	return remarks
}

// keptExtension returns the extension that only version 4 gives the file of an op, or "".
func keptExtension(op *record.Op, selected *layout.Selected) string {
	if selected.Kind != layout.KindKey || isCompressedBatch(op) {
		return ""
	}
	return layout.KeptExtension(string(op.Key), op.Type)
}

var errMisread = errors.New("a row needs version 4")

// noteTables looks at the CSV files of the tables. It reads their rows up to the first that needs version 4, because the
// version decides which files come first.
func (s *survey) noteTables() error {
	if !s.seeksVersion4() {
		return nil
	}
	if s.misspelled = slices.ContainsFunc(s.plan.Tables, (*layout.Table).IsMisspelled); s.misspelled {
		return nil
	}
	err := batch.Run(s.ctx, readMemory, func(q *queue) error {
		for _, t := range s.plan.Tables {
			look := func(_ *step, view *graven.View, e graven.Entry) error {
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
	if s.misspelled = errors.Is(err, errMisread); s.misspelled {
		return nil
	}
	return err
}
