package export

import (
	"errors"
	"fmt"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
	"graven/internal/sql/proven"
)

// writeTable writes the rows that a table has at the position, in the order of their keys.
func (w *writer) writeTable(t *layout.Table) error {
	f, err := w.create(t.File(w.plan.Version))
	if err != nil {
		return err
	}
	if _, err := f.Write(t.Header(w.plan.Version)); err != nil {
		return err
	}
	write := func(s *step, view *ledger.View, e ledger.Entry) error { return w.writeRow(s, f, view, t, e) }
	listed := func(keys int) { w.effort.spend(keyCost * uint64(keys)) }
	if err := batch.Run(w.ctx, readMemory, func(q *queue) error { return w.addRows(q, t, write, listed) }); err != nil {
		return err
	}
	w.report.Tables++
	return f.close(w.sums)
}

// addRows adds a task for each row of a table, and calls listed after each page of keys.
func (w *writer) addRows(q *queue, t *layout.Table, task func(*step, *ledger.View, ledger.Entry) error, listed func(keys int)) error {
	view, prefix := w.then.In(record.SpaceSQL), proven.RowPrefix(t.Number)
	for page, err := range w.pages(view, layout.Range{Space: record.SpaceSQL, From: prefix, To: proven.After(prefix)}) {
		if err != nil {
			return err
		}
		for _, e := range page.entries {
			if !e.Live {
				continue
			}
			if err := q.Add(entryBytes+2*int64(e.Size), func(s *step) error { return task(s, view, e) }); err != nil {
				return err
			}
		}
		listed(len(page.entries))
	}
	return nil
}

func (w *writer) writeRow(s *step, f *file, view *ledger.View, t *layout.Table, e ledger.Entry) error {
	doc, err := rowDocument(view, e)
	if erased, is := errors.AsType[*retention.ErasedError](err); is {
		return w.log.covers(erased) // the trail lists it as erased
	}
	var line []byte
	if err == nil {
		line, err = t.Line(w.plan.Version, doc)
	}
	if err != nil {
		return fmt.Errorf("the row in record %d: %w", e.Seq, err)
	}
	s.Then(func() error {
		w.report.Rows++
		_, err := f.Write(line)
		return err
	})
	return nil
}

func rowDocument(view *ledger.View, e ledger.Entry) ([]byte, error) {
	value, err := view.Value(e)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}
