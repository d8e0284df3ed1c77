package export

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
)

// A part ends when it has this many entries, or its proof about this many bytes. An inline transaction is not split.
const (
	partEntries = 1000
	partBytes   = 2 << 20
)

// trail walks the log once, and writes the parts. It has three stages, each with a decision that needs the order of the log:
//
//  1. Tasks load records. Then addRecord selects among their ops.
//  2. Tasks read the selected values. Then addOp assigns them to parts, whose size depends on what is erased.
//  3. Tasks write the values and the parts. Then their lines are appended to the trail and to SHA256SUMS.
type trail struct {
	*writer
	csv, jsonl    *file
	omitted       *file
	changes       *file    // nil without tables
	changed       []byte   // the lines of the last entry for it
	matches       *file    // nil unless the package is for a search
	possible      *file    // as matches
	reads, writes *queue   // the second and the third stage
	shown         []uint64 // the ops of the present record that the part must disclose
	erasures      erasures
	entries       []uint64 // of each part that is written
	part          *part
	unstamped     bool // a record had no time stamp, so no later one has
}

// part is the part that is being written.
type part struct {
	number  uint64
	main    []*layout.Record
	support *support
	entries uint64
	size    int
	sums    bytes.Buffer    // the lines of its files, which follow that of its proof
	listed  []*layout.Entry // the omitted ones too
}

func (p *part) full() bool { return p.entries >= partEntries || p.size+p.support.size >= partBytes }

// writeTrail writes the trail with its proofs, values and pages, and returns the number of entries in each part.
func (w *writer) writeTrail(wanted *seqSet) (entries []uint64, err error) {
	t := &trail{writer: w, erasures: erasures{log: w.log}, part: &part{number: 1, support: newSupport(w.log)}}
	if t.csv, err = w.create(layout.TrailCSV); err != nil {
		return nil, err
	}
	if t.jsonl, err = w.create(layout.TrailJSONL); err != nil {
		return nil, err
	}
	if t.omitted, err = w.create(layout.Omitted); err != nil {
		return nil, err
	}
	if w.plan.HasChanges() {
		if t.changes, err = w.create(layout.ChangesFile); err == nil {
			err = t.changes.append([]byte(layout.ChangesHeader))
		}
		if err != nil {
			return nil, err
		}
	}
	if w.report.Selection.Events != nil {
		if t.matches, err = w.create(layout.Matches); err != nil {
			return nil, err
		}
		if t.possible, err = w.create(layout.Possible); err != nil {
			return nil, err
		}
	}
	if _, err := t.csv.Write(layout.Header(layout.AllColumns)); err != nil {
		return nil, err
	}
	for i := range w.basis {
		if v := &w.basis[i]; w.plan.IsRule(&v.Op) && !w.plan.Tracks(&v.Op) {
			if err := t.part.support.addFact(v.Seq, string(v.Op.Key)); err != nil {
				return nil, err
			}
		}
	}
	if err := t.walk(wanted); err != nil {
		return nil, err
	}
	if err := w.plan.CheckMet(); err != nil {
		return nil, eventlog.Classify(err)
	}
	w.report.Possible = w.plan.Tally.Possible
	for _, f := range []*file{t.csv, t.jsonl, t.omitted, t.changes, t.matches, t.possible} {
		if f == nil {
			continue
		}
		if err := f.close(w.sums); err != nil {
			return nil, err
		}
	}
	return t.entries, nil
}

func (t *trail) walk(wanted *seqSet) error {
	return batch.Run(t.ctx, writeMemory, func(writes *queue) error {
		err := batch.Run(t.ctx, readMemory, func(reads *queue) error {
			t.reads, t.writes = reads, writes
			return t.log.each(t.ctx, wanted, t.report.Commit, t.log.open, t.addRecord)
		})
		if err != nil {
			return err
		}
		return t.endPart()
	})
}

// choice is what the plan says of an op, and the markers that it needed for that.
type choice struct {
	layout.Selected
	markers []marker
	shares  *shares // nil unless it needed those of a shared batch
}

// choose selects among all ops of a record, because its last ones have the remarks for the first.
func (t *trail) choose(r *layout.Record) (choices []choice, remarks layout.Remarks, err error) {
	choices = make([]choice, len(r.Ops))
	facts := &markers{log: t.log, seq: r.Seq}
	for i := 0; i < len(r.Ops) && r.Seq <= t.report.Position; i++ {
		c, op := &choices[i], &r.Ops[i].Op
		if c.Selected, err = t.plan.Select(r, op, facts); err != nil {
			return nil, remarks, err
		}
		c.shares, facts.shares = facts.shares, nil
		if c.markers, facts.used = facts.used, nil; !c.Explains(op) {
			continue
		}
		var text []byte
		value, err := t.view.ValueAt(r.Seq, op)
		if err == nil {
			text, err = value.Bytes()
		}
		if err == nil {
			t.plan.Explain(&remarks, op, &c.Selected, text)
		} else if !errors.Is(err, retention.ErrErased) {
			return nil, remarks, fmt.Errorf("record %d, op %d: %w", r.Seq, i, err)
		}
	}
	return choices, remarks, nil
}

// addRecord adds the entries of a record, and the record itself if the proofs need it.
func (t *trail) addRecord(r *loaded) error {
	choices, remarks, err := t.choose(r.Record)
	if err != nil {
		return err
	}
	for i := range r.Ops {
		op, c := &r.Ops[i], &choices[i]
		switch {
		case c.Kind != "":
			err = t.reads.Add(heldBytes(&op.Op), func(s *step) error {
				e, err := t.readEntry(r.Record, op, c.Selected, remarks)
				if err == nil {
					s.Then(func() error { return t.addOp(r, op, c, e) })
				}
				return e.explain(err)
			})
		// After the position, the versions up to the commit lead from the lists back to the trail.
		case t.plan.WholeLog || t.plan.Tracks(&op.Op):
			err = t.reads.Then(entryBytes, func() error { return t.addOp(r, op, c, nil) })
		}
		if err != nil {
			return err
		}
	}
	return t.reads.Then(recordBytes(r.Line), func() error { return t.endRecord(r, choices) })
}

// addOp adds an op to the part. e is nil unless the op is selected.
func (t *trail) addOp(r *loaded, op *layout.Op, c *choice, e *entry) error {
	t.shown = append(t.shown, op.Number)
	if e != nil {
		if err := t.addEntry(r.Record, op, e); err != nil {
			return e.explain(err)
		}
	}
	if r.Wide() == nil {
		return nil
	}
	if err := t.addMarkers(*c); err != nil { // only the disclosed ops need their markers
		return err
	}
	t.part.size += len(op.Line)
	if t.part.full() {
		return t.show(r)
	}
	return nil
}

func (t *trail) endRecord(r *loaded, choices []choice) error {
	alwaysShown := t.plan.WholeLog && r.Wide() == nil
	if len(t.shown) == 0 && !alwaysShown {
		return nil
	}
	if r.Wide() == nil {
		for i := range choices {
			if choices[i].Kind == "" {
				t.plan.DiscloseOp(&r.Ops[i].Op)
			}
		}
		if err := t.addMarkers(choices...); err != nil {
			return err
		}
	}
	return t.show(r)
}

func (t *trail) addMarkers(choices ...choice) error {
	for _, c := range choices {
		for _, m := range c.markers {
			if err := t.part.support.addFact(m.seq, m.Marker()); err != nil {
				return err
			}
		}
		if c.shares != nil {
			if err := t.part.support.addShares(c.shares); err != nil {
				return err
			}
		}
	}
	return nil
}

// show adds a record to the proof of the part, and ends the part if it is full.
func (t *trail) show(r *loaded) error {
	shown, err := r.disclose(t.shown)
	if err != nil {
		return err
	}
	t.shown = t.shown[:0]
	t.part.main, t.part.size = append(t.part.main, shown), t.part.size+len(r.Line)
	if t.part.full() {
		return t.endPart()
	}
	return nil
}

func (t *trail) endPart() (err error) {
	p := t.part
	if len(p.main) == 0 {
		return nil
	}
	proven := &layout.Part{Main: layout.Set{Records: p.main}, Disposals: p.support.disposals, Lines: p.support.lines}
	if proven.Main.Hashes, err = t.view.RecordsPath(proven.Main.Seqs()); err != nil {
		return err
	}
	if proven.Support, err = p.support.set(); err != nil {
		return err
	}
	for _, r := range proven.Support.Records {
		for i := range r.Ops {
			t.plan.DiscloseSupport(&r.Ops[i].Op)
		}
	}
	t.report.Parts, t.entries = p.number, append(t.entries, p.entries)
	t.part = &part{number: p.number + 1, support: newSupport(t.log)}
	size := 2*(p.size+p.support.size) + 3*p.trailBytes()
	if err := t.writes.Add(int64(size), func(s *step) error { return t.writePart(s, p, proven) }); err != nil {
		return err
	}
	return t.writes.EndStep() // a file system creates only one file at a time in the folder of a part
}

// trailBytes estimates the size of the part's lines in trail.jsonl.
func (p *part) trailBytes() (size int) {
	for _, e := range p.listed {
		size += 256 + len(e.Op.Key) + len(e.File) + len(e.Reason)
	}
	return size
}

// writePart is the task that writes the proof of a part, its page and its lines of the trail.
func (t *trail) writePart(s *step, p *part, proven *layout.Part) error {
	file := proven.Encode()
	if err := t.putIn(s, t.sums, layout.PartFile(p.number), file, record.IDOf(file)); err != nil {
		return err
	}
	var omitted []byte
	csv, jsonl := make([]byte, 0, p.trailBytes()), make([]byte, 0, p.trailBytes())
	for _, e := range p.listed {
		if e.Omitted == "" {
			csv, jsonl = e.AppendLines(csv, jsonl, layout.AllColumns)
		} else {
			_, omitted = e.AppendLines(nil, omitted, 0)
		}
	}
	s.Then(func() error {
		return cmp.Or(t.sums.append(p.sums.Bytes()), t.csv.append(csv), t.jsonl.append(jsonl), t.omitted.append(omitted))
	})
	script := layout.PageScript(p.number, slices.Collect(bytes.Lines(jsonl)))
	return t.putIn(s, t.sums, layout.PageFile(p.number), script, record.IDOf(script))
}
