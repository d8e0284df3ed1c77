package verify

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
)

// trail walks the parts, makes every line of the trail again, and compares it. Tasks verify the proofs of the parts.
// Then walkPart selects among their ops in order, and gives each entry its line. Further tasks check the entries.
type trail struct {
	*checker
	csv, jsonl *lineFile
	columns    int                    // of csv
	omitted    *lineFile              // nil in version 1
	changes    *lineFile              // nil unless the plan has that file
	changed    []byte                 // the lines of the last entry for it
	current    map[*layout.Table]bool // the tables that have a CSV file
	// Of what a search has found so far.
	matches, possible hash.Hash
	// The next op that may come is op of record seq. op is 0 after the last op of a record.
	seq, op uint64

	// Of the record of the last entry. Its first entry claims the remarks, which its companions must then prove.
	remarked        uint64
	claimed, proven layout.Remarks

	checks *queue // of the entries
}

// part is the verified proof of a part.
type part struct {
	number     uint64
	name       string
	size       int64 // in memory
	records    []*layout.Record
	support    *support
	supporting []*layout.Record
	lines      [][]byte // of trail.jsonl; the checks of the entries compare them with the proof
}

func (c *checker) readTrail() (err error) {
	t := &trail{checker: c, current: map[*layout.Table]bool{}, matches: sha256.New(), possible: sha256.New()}
	for _, table := range c.plan.Tables {
		t.current[table] = true
	}
	if t.csv, err = c.files.lineFile(layout.TrailCSV); err != nil {
		return err
	}
	defer t.csv.file.Close()
	if t.jsonl, err = c.files.lineFile(layout.TrailJSONL); err != nil {
		return err
	}
	defer t.jsonl.file.Close()
	files := []*lineFile{t.csv, t.jsonl}
	if c.plan.Version > 1 {
		if t.omitted, err = c.files.lineFile(layout.Omitted); err != nil {
			return err
		}
		defer t.omitted.file.Close()
		files = append(files, t.omitted)
	}
	if c.plan.HasChanges() {
		if t.changes, err = c.files.lineFile(layout.ChangesFile); err != nil {
			return err
		}
		defer t.changes.file.Close()
		files = append(files, t.changes)
		if err := t.changes.expect([]byte(layout.ChangesHeader)); err != nil {
			return err
		}
	}
	t.columns = layout.BasicColumns
	for _, width := range []int{layout.RemarkColumns, layout.LossColumns} {
		first, _ := t.csv.lines.Peek(len(layout.Header(width))) // expect reports an error
		if c.plan.Version > 1 && bytes.Equal(first, layout.Header(width)) {
			t.columns = width
		}
	}
	if c.plan.Version >= 6 {
		t.columns = layout.AllColumns
	}
	if err := t.csv.expect(layout.Header(t.columns)); err != nil {
		return err
	}
	if err := t.readParts(); err != nil {
		return err
	}
	for _, f := range files {
		if err := c.files.finish(f); err != nil {
			return err
		}
	}
	if err := t.readMatches(); err != nil {
		return err
	}
	switch v := &c.versions; {
	case c.plan.WholeLog && t.seq != c.report.Commit+1:
		return wrong(layout.TrailJSONL, "the trail is incomplete: the proofs end before record %d, expected every record up to %d", t.seq, c.report.Commit)
	case !v.balanced():
		return wrong(layout.TrailJSONL, "the trail is incomplete or was changed: its %d versions are not the %d that the lists and the later versions name", v.added, v.removed)
	case slices.Contains(slices.Collect(maps.Values(c.basis)), false):
		return wrong(layout.BasisFile, "it has a version that is not in the trail")
	}
	return t.checkRemarks()
}

// search applies the package's search to an entry, if that is a batch. value is nil if the entry has no file.
func (t *trail) search(e *entry, value []byte) error {
	if !t.plan.Searches(e.Entry) {
		return nil
	}
	err := t.plan.Search(t.ctx, e.Entry, value, layout.Results{Matches: t.matches, Possible: t.possible})
	if ended := t.ctx.Err(); ended != nil {
		return ended
	}
	if errors.Is(err, events.ErrVersion) {
		return fmt.Errorf("%w: %w", proof.ErrUnknownVersion, err)
	}
	if err != nil {
		return wrong(e.part.name, "record %d: %v", e.Record, err)
	}
	return nil
}

func (t *trail) readMatches() error {
	if t.report.Selection.Events == nil {
		return nil
	}
	found := &t.plan.Tally
	t.result.Events, t.counts.Possible = found, found.Possible
	if t.plan.Version < layout.SearchVersion {
		t.result.Guesses = &t.plan.Guesses
	}
	err := t.readResult(layout.Matches, t.matches, found.Matches-found.Possible)
	if err != nil || t.plan.Version < layout.SearchVersion {
		return err
	}
	return t.readResult(layout.Possible, t.possible, found.Possible)
}

func (t *trail) readResult(name string, expected hash.Hash, lines uint64) error {
	id, _, err := t.files.copy(name, io.Discard)
	if err == nil && id != record.ID(expected.Sum(nil)) {
		return wrong(name, "it is not the result of the search, which finds %d such events in the batches", lines)
	}
	return err
}

func (t *trail) checkRemarks() error {
	if t.claimed != t.proven {
		return wrong(layout.TrailJSONL, "record %d has the author, lane, reason and claimed actor %.200q, but the proofs give %.200q", t.remarked, t.claimed, t.proven)
	}
	return nil
}

func (t *trail) readParts() error {
	return batch.Run(t.ctx, entryMemory, func(checks *queue) error {
		t.checks = checks
		return batch.Run(t.ctx, proofMemory, func(proofs *queue) error {
			for i := range t.report.Parts {
				p := &part{number: i + 1, name: layout.PartFile(i + 1)}
				p.size = t.files.proofBytes(p.name)
				if err := proofs.Add(p.size, func(s *step) error { return t.openPart(s, p) }); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// openPart is the task that verifies the proof of a part.
func (t *trail) openPart(s *step, p *part) error {
	file, listed, err := t.files.readAhead(p.name)
	if err != nil {
		return err
	}
	s.Then(func() error { return t.checks.Then(0, listed) })
	proven, err := layout.OpenPart(file, t.report.Checkpoint)
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	if len(proven.Lines) > 0 && t.report.Version < layout.SharedVersion {
		return wrong(p.name, "the data keys of a shared batch require version %d of the format", layout.SharedVersion)
	}
	if p.support, err = readSupport(proven); err != nil {
		return wrong(p.name, "%v", err)
	}
	p.records, p.supporting = proven.Main.Records, proven.Support.Records
	s.Then(func() error { return t.walkPart(p) })
	return nil
}

func (t *trail) walkPart(p *part) error {
	for _, r := range p.supporting {
		for i := range r.Ops {
			if op := &r.Ops[i]; t.plan.IsRule(&op.Op) && r.Seq <= t.report.Position {
				t.shows(r, op)
			}
			t.plan.DiscloseSupport(&r.Ops[i].Op)
		}
	}
	for _, r := range p.records {
		if err := t.advance(p, r); err != nil {
			return err
		}
		for i := range r.Ops {
			if err := t.walkOp(p, r, &r.Ops[i]); err != nil {
				return err
			}
		}
	}
	t.counts.Parts, t.entries = p.number, append(t.entries, uint64(len(p.lines)))
	return t.checks.Add(p.size, func(s *step) error {
		name, c := layout.PageFile(p.number), &comparison{rest: layout.PageScript(p.number, p.lines)}
		_, _, err := t.files.copyIn(s, name, c)
		return cmp.Or(err, c.result(name))
	})
}

// advance requires that a record follows all before it, and where the whole log is to be shown, without a gap.
func (t *trail) advance(p *part, r *layout.Record) error {
	first, end, count := uint64(0), uint64(len(r.Ops)), uint64(len(r.Ops))
	if r.Wide() != nil {
		first, end, count = r.Ops[0].Number, r.Ops[len(r.Ops)-1].Number+1, r.Wide().Count
	}
	switch {
	case r.Seq > t.report.Commit:
		return wrong(p.name, "record %d is after commit %d", r.Seq, t.report.Commit)
	case r.Seq < t.seq || r.Seq == t.seq && first < t.op:
		return wrong(p.name, "record %d is repeated or out of order", r.Seq)
	case t.plan.WholeLog && (r.Seq != t.seq || first != t.op || end-first != uint64(len(r.Ops))):
		return wrong(p.name, "the trail is incomplete: record %d is missing, or some of its ops", t.seq)
	}
	if t.seq, t.op = r.Seq, end; end == count {
		t.seq, t.op = r.Seq+1, 0
	}
	return nil
}

func (t *trail) walkOp(p *part, r *layout.Record, op *layout.Op) error {
	selected, err := t.selectOp(p, r, op)
	if err != nil {
		return err
	}
	if selected.Kind == "" {
		t.plan.DiscloseOp(&op.Op)
		t.versions.merge(t.tallyOf(r, op, false))
		return nil
	}
	file := t.jsonl
	if selected.Omitted != "" {
		file = t.omitted
	}
	text, err := file.next()
	if err != nil {
		return err
	}
	line := textLine{file.name, file.number, bytes.Clone(text)}
	if selected.Omitted == "" {
		p.lines = append(p.lines, line.text)
	}
	return t.checks.Add(t.heldBytes(op, selected, text), func(s *step) error {
		return t.readEntry(s, r, op, &entry{Entry: layout.NewEntry(t.plan.Version, p.number, r, op, selected), part: p, line: line})
	})
}

// selectOp applies the plan to an op, and requires that the plan's own files have the op if they should.
func (t *trail) selectOp(p *part, r *layout.Record, op *layout.Op) (s layout.Selected, err error) {
	if r.Seq > t.report.Position {
		return s, nil
	}
	if s, err = t.plan.Select(r, &op.Op, p.support); errors.Is(err, events.ErrVersion) {
		return s, fmt.Errorf("%w: %w", proof.ErrUnknownVersion, err)
	} else if err != nil {
		return s, wrong(p.name, "%v", err)
	}
	if t.plan.IsPointer(op.Space, op.Key) { // the basis has only some
		t.shows(r, op)
	}
	if s.First && t.report.Selection.Pseudonym != "" && !t.plan.Named[layout.DigestOf(op.StoredKey())] {
		return s, wrong(layout.NamedFile, "it lacks the key of op %d of record %d", op.Number, r.Seq)
	}
	inBasis := s.Kind == layout.KindHold || s.Kind == layout.KindTable || t.plan.IsRule(&op.Op) && t.plan.Tracks(&op.Op)
	if inBasis && !t.shows(r, op) {
		return s, wrong(layout.BasisFile, "it lacks op %d of record %d", op.Number, r.Seq)
	}
	return s, nil
}

// shows takes note that a part has an op, and reports whether that is in the basis.
func (t *trail) shows(r *layout.Record, op *layout.Op) bool {
	key := basisKey(r.Seq, op.Line)
	_, inBasis := t.basis[key]
	if inBasis {
		t.basis[key] = true
	}
	return inBasis
}

// tallyOf returns the version that an op shows, and the one before that it names. It is safe for concurrent use.
func (t *trail) tallyOf(r *layout.Record, op *layout.Op, latest bool) (versions tally) {
	if !t.plan.Tracks(&op.Op) {
		return versions
	}
	stored := op.StoredKey()
	digest := t.digestOf(version{stored, op.N, r.Seq, latest, op.Digest})
	versions.add(digest[:])
	if op.N > 1 {
		t.named(&versions, version{stored: stored, n: op.N - 1, seq: op.Prev}, r.Seq > t.report.Position)
	}
	return versions
}
