package verify

import (
	"bytes"

	"graven/internal/format/retain"
	"graven/internal/oversight/pack/layout"
)

// entry is an entry as the proofs give it, and the line that the package has for it.
type entry struct {
	*layout.Entry
	part *part
	line textLine
	row  []byte // the content of its file, if it is a row
}

// heldBytes estimates the memory that the check of an entry holds. A value that is only hashed counts too, up to a
// limit, so that large ones are spread over the cores.
func (t *trail) heldBytes(op *layout.Op, s layout.Selected, line []byte) int64 {
	const perEntry, maxHashed = 768, entryMemory / 16
	size := min(op.Size, maxHashed)
	if s.Kind == layout.KindRow || s.Explains(&op.Op) || t.report.Selection.Events != nil {
		size = 2 * min(op.Size, maxRow)
	}
	if layout.IsShared(&op.Op) { // its key, its plaintext and both encrypted forms
		size = 6 * min(op.Size, maxRow)
	}
	return perEntry + 2*int64(len(line)) + int64(size)
}

// readEntry is the task that checks an entry and its files.
func (t *trail) readEntry(s *step, r *layout.Record, op *layout.Op, e *entry) error {
	claimed, err := parseClaims(e.line.text)
	if err != nil || claimed.Record != e.Record || claimed.Op != e.Place.Op {
		return wrong(e.line.file, "line %d is %.200q, but the proofs give op %d of record %d", e.line.number, e.line.text, e.Place.Op, e.Record)
	}
	e.Latest, e.Remarks = e.Tracked && claimed.Latest, claimed.Remarks
	if e.Omitted == "" {
		s.Then(func() error { return t.claimRemarks(e) })
	}
	if op.HasValue() && e.Omitted == "" {
		if err := t.accountFor(s, e, r.Use(op, e.part.support.defaultClass), &claimed); err != nil {
			return err
		}
	}
	if e.File == "" {
		s.Then(func() error { return t.search(e, nil) })
	}
	lines := &s.Scratch
	lines.csv, lines.jsonl = e.AppendLines(lines.csv[:0], lines.jsonl[:0], t.columns)
	csv, differs, versions := bytes.Clone(lines.csv), e.line.expect(lines.jsonl), t.tallyOf(r, op, e.Latest)
	s.Then(func() error {
		t.versions.merge(versions)
		return t.endEntry(e, csv, differs)
	})
	return nil
}

// claimRemarks takes the remarks of a record from its first entry.
func (t *trail) claimRemarks(e *entry) error {
	if t.remarked == e.Record {
		return nil
	}
	err := t.checkRemarks()
	t.remarked, t.claimed, t.proven = e.Record, e.Remarks, layout.Remarks{}
	return err
}

// accountFor requires the files of a value, or the proof that it is gone.
func (t *trail) accountFor(s *step, e *entry, use retain.Use, claimed *claims) error {
	switch {
	case claimed.Lost != 0:
		e.Lost = claimed.Lost
		if t.columns < layout.LossColumns || !e.part.support.writesOff(e.Lost, use) {
			return wrong(layout.TrailJSONL, "line %d says that record %d wrote off the value's key, which %s and %s do not show", e.line.number, e.Lost, e.part.name, layout.TrailCSV)
		}
	case claimed.Erased == 0:
		return t.readValue(s, e, claimed)
	case e.part.support.erases(claimed.Erased, use):
		e.Erased = claimed.Erased
	default:
		return wrong(layout.TrailJSONL, "line %d says that record %d erased the value, which %s does not prove", e.line.number, claimed.Erased, e.part.name)
	}
	return nil
}

// endEntry judges the lines of an entry. The task has made csv, and compared the other line, with the entry's own remarks.
func (t *trail) endEntry(e *entry, csv []byte, differs error) error {
	if e.Remarks != t.claimed {
		var jsonl []byte
		e.Remarks = t.claimed
		csv, jsonl = e.Lines(t.columns)
		differs = e.line.expect(jsonl)
	}
	t.plan.Count(e.Entry, &t.counts)
	if differs == nil && e.Omitted == "" {
		differs = t.csv.expect(csv)
	}
	if differs != nil || !t.plan.ListsChanges(&e.Selected) {
		return differs
	}
	return t.expectChanges(e)
}

func (t *trail) expectChanges(e *entry) (err error) {
	if t.changed, err = t.plan.AppendChanges(t.changed[:0], e.Entry, e.row); err != nil {
		return wrong(e.File, "%v", err)
	}
	for line := range bytes.Lines(t.changed) {
		if err := t.changes.expect(line); err != nil {
			return err
		}
	}
	return nil
}
