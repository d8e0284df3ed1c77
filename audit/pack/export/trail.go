package export

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"graven"
	"graven/audit/pack"
	"graven/audit/pack/internal/layout"
	"graven/internal/service/eventlog"
	"graven/record"
	"graven/record/events"
	"graven/record/retention"
	"graven/record/stamping"
)

// A part ends when it has this many entries, or its proof about this many bytes. An inline transaction is not split.
const (
	partEntries = 1000
	partBytes   = 2 << 20
)

// trail walks the log once, and writes the parts.
type trail struct {
	*writer
	csv, jsonl *file
	omitted    *file // nil in version 1
	matches    *file // nil unless the package is for a search
	erasures   erasures
	entries    []uint64 // of each part that is written
	part       *part
	unstamped  bool // a record had no time stamp, so no later one has
}

// part is the part that is being written.
type part struct {
	number  uint64
	main    []*layout.Record
	support *support
	entries uint64
	size    int
	sums    bytes.Buffer // the lines of its files, which follow that of its proof
	page    layout.PageScript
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
	if w.plan.Version > 1 {
		if t.omitted, err = w.create(layout.Omitted); err != nil {
			return nil, err
		}
	}
	if w.report.Selection.Events != nil {
		if t.matches, err = w.create(layout.Matches); err != nil {
			return nil, err
		}
	}
	if _, err := t.csv.Write(layout.Header(w.columns)); err != nil {
		return nil, err
	}
	for seq := range wanted.upTo(w.report.Commit) {
		if err := t.addRecord(seq); err != nil {
			return nil, err
		}
	}
	if err := t.endPart(); err != nil {
		return nil, err
	}
	for _, f := range []*file{t.csv, t.jsonl, t.omitted, t.matches} {
		if f == nil {
			continue
		}
		if err := f.close(w.sums); err != nil {
			return nil, err
		}
	}
	return t.entries, nil
}

// choice is what the plan says of an op, and the markers that it needed for that.
type choice struct {
	layout.Selected
	markers []marker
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
		} else if !errors.Is(err, graven.ErrErased) {
			return nil, remarks, fmt.Errorf("record %d, op %d: %w", r.Seq, i, err)
		}
	}
	return choices, remarks, nil
}

// addRecord adds the entries of a record, and the record itself if the proofs need it.
func (t *trail) addRecord(seq uint64) error {
	if err := t.ctx.Err(); err != nil {
		return err
	}
	r, err := t.log.record(seq)
	if err != nil {
		return err
	}
	choices, remarks, err := t.choose(r.Record)
	if err != nil {
		return err
	}
	var shown []uint64 // the ops that the part must disclose
	for i := range r.Ops {
		op, s := &r.Ops[i], choices[i].Selected
		// After the position, the versions up to the commit lead from the lists back to the trail.
		if s.Kind == "" && !t.plan.WholeLog && !t.plan.Tracks(&op.Op) {
			continue
		}
		shown = append(shown, op.Number)
		if s.Kind != "" {
			if err := t.addEntry(r.Record, op, s, remarks); err != nil {
				return fmt.Errorf("record %d, key %q: %w", seq, op.Key, err)
			}
		}
		if r.Wide() == nil {
			continue
		}
		if err := t.addMarkers(choices[i]); err != nil { // only the disclosed ops need their markers
			return err
		}
		if t.part.size += len(op.Line); t.part.full() {
			if err := t.show(r, shown); err != nil {
				return err
			}
			shown = nil
		}
	}
	if len(shown) == 0 && (!t.plan.WholeLog || r.Wide() != nil) {
		return nil
	}
	if r.Wide() == nil {
		if err := t.addMarkers(choices...); err != nil {
			return err
		}
	}
	return t.show(r, shown)
}

func (t *trail) addMarkers(choices ...choice) error {
	for _, c := range choices {
		for _, m := range c.markers {
			if err := t.part.support.addFact(m.seq, m.Marker()); err != nil {
				return err
			}
		}
	}
	return nil
}

// show adds a record to the proof of the part, and ends the part if it is full.
func (t *trail) show(r *loaded, ops []uint64) error {
	shown, err := r.disclose(ops)
	if err != nil {
		return err
	}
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
	proof := layout.Part{Main: layout.Set{Records: p.main}, Disposals: p.support.disposals}
	if proof.Main.Hashes, err = t.view.RecordsPath(proof.Main.Seqs()); err != nil {
		return err
	}
	if proof.Support, err = p.support.set(); err != nil {
		return err
	}
	if err := t.put(t.sums, layout.PartFile(p.number), proof.Encode()); err != nil {
		return err
	}
	if _, err := p.sums.WriteTo(t.sums); err != nil {
		return err
	}
	t.report.Parts, t.entries = p.number, append(t.entries, p.entries)
	t.part = &part{number: p.number + 1, support: newSupport(t.log)}
	return t.put(t.sums, layout.PageFile(p.number), p.page.Bytes(p.number))
}

func (t *trail) addEntry(r *layout.Record, op *layout.Op, s layout.Selected, remarks layout.Remarks) (err error) {
	if err := t.ctx.Err(); err != nil {
		return err
	}
	e := layout.NewEntry(t.part.number, r, op, s)
	e.Remarks = remarks
	if s.Tracked && !t.plan.Retired(op.Space, op.Key) {
		if e.Latest, err = t.isLatest(&op.Op); err != nil {
			return err
		}
	}
	if op.HasValue() && s.Omitted == "" {
		value, err := t.view.ValueAt(r.Seq, &op.Op)
		if erased, is := errors.AsType[*retention.ErasedError](err); is {
			e.Erased, err = t.erasures.prove(t.part.support, r.Use(op, t.log.defaultClass), erased)
			if erased.Lost != "" {
				e.Erased, e.Lost = 0, e.Erased
			}
		} else if err == nil {
			err = t.writeValue(e, value)
		}
		if err != nil {
			return err
		}
	}
	if t.plan.Searches(e) {
		if err := t.search(e); err != nil {
			return err
		}
	}
	csv, jsonl := e.Lines(t.columns)
	e.Count(&t.report.Counts)
	if s.Omitted != "" {
		_, err = t.omitted.Write(jsonl)
		return err
	}
	t.part.entries++
	t.part.page.Add(jsonl)
	if _, err := t.csv.Write(csv); err != nil {
		return err
	}
	_, err = t.jsonl.Write(jsonl)
	return err
}

// search adds the matches of a batch. A package with a misfiled event would not verify, so that ends the export.
func (t *trail) search(e *layout.Entry) error {
	var text []byte
	if e.File != "" {
		value, err := t.view.ValueAt(e.Record, e.Op)
		if err == nil {
			text, err = value.Bytes()
		}
		if err != nil {
			return err
		}
	}
	return eventlog.Classify(t.plan.Search(t.ctx, e, text, t.matches))
}

func (t *trail) isLatest(op *record.Op) (bool, error) {
	for newest, err := range t.then.In(op.Space).History(op.Key) {
		return newest.N == op.N, err
	}
	return false, nil
}

func isCompressedBatch(op *record.Op) bool {
	if events.StreamOf(op.Key) == "" {
		return false
	}
	b, err := events.ParseBatch(op.Key, op.Type)
	return err == nil && b.Compress
}

// writeValue writes the files of an entry.
func (t *trail) writeValue(e *layout.Entry, value *graven.Value) error {
	ext := "json"
	switch e.Kind {
	case layout.KindKey, layout.KindKeyless, layout.KindCustody, layout.KindReason, layout.KindObjectDelete:
		ext = layout.Extension(string(e.Op.Key), e.Op.Type, beginsLikeText(value))
	}
	if isCompressedBatch(e.Op) {
		ext, t.hasGzip = "gz", true
	}
	e.File = e.Place.File(e.Label(), ext)
	if err := t.copy(&t.part.sums, e.File, value.Size(), value); err != nil {
		return err
	}
	if key := value.Key(); key != nil {
		stored, err := t.view.StoredValueAt(e.Record, e.Op)
		if err != nil {
			return err
		}
		e.ValueKey = key.Text()
		if err := t.copy(&t.part.sums, e.Stored(), stored.Size(), stored); err != nil {
			return err
		}
	}
	return t.writeEvidence(e)
}

func (t *trail) writeEvidence(e *layout.Entry) error {
	if t.unstamped {
		return nil
	}
	stamp, err := t.stamps.Covering(e.Record)
	if t.unstamped = errors.Is(err, stamping.ErrNotStamped); t.unstamped {
		return nil
	}
	if err != nil {
		return err
	}
	evidence, err := t.stamps.Value(t.ctx, e.Record, e.Op.Value)
	if err != nil {
		return err
	}
	e.Stamped = stamp.Time.UTC().Format(pack.TimeLayout)
	return t.put(&t.part.sums, e.Evidence(), evidence.Marshal())
}

// beginsLikeText reports whether a value begins with UTF-8 that has no unusual control characters. It only chooses an
// extension, so a value that cannot be read fails later.
func beginsLikeText(value *graven.Value) bool {
	var buffer [512]byte
	n, err := value.ReadAt(buffer[:], 0)
	if err != nil && err != io.EOF {
		return false
	}
	for head := buffer[:n]; len(head) > 0 && (n < len(buffer) || utf8.FullRune(head)); {
		r, size := utf8.DecodeRune(head)
		if r == utf8.RuneError && size == 1 || r < ' ' && r != '\t' && r != '\n' && r != '\r' && r != '\f' {
			return false
		}
		head = head[size:]
	}
	return true
}
