package export

import (
	"cmp"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/spelling"
	"graven/internal/oversight/pack/layout"
)

// attacher finds what a matter's holds keep or what own dates select, and version 2 of the format does not select.
type attacher struct {
	*writer
	scopes    *layout.Plan // of version 2
	relations *ledger.Relations
	records   *seqSet                  // that it decides; the package discloses only those with an attached op
	subjects  bool                     // some hold is on a data subject
	found     map[layout.Digest]uint64 // with their records
	selected  []layout.Digest          // the file metadata that is an entry anyway
	respelled map[string]bool          // the keys that look like those of a hold
	streams   map[string]bool          // of which a hold names some hours
}

// attach returns those ops, and adds their records to the package.
func (w *writer) attach() (named layout.Named, err error) {
	named = layout.Named{}
	if !w.attaches() {
		return named, nil
	}
	a := &attacher{writer: w, found: map[layout.Digest]uint64{}, respelled: map[string]bool{}, streams: map[string]bool{}}
	if a.scopes, err = layout.NewPlan(2, w.report.Selection, w.basis); err != nil {
		return nil, err
	}
	if a.relations, err = w.then.Relations(); err != nil {
		return nil, err
	}
	a.records = w.wanted.clone()
	if err := cmp.Or(a.findRespelled(), a.findStreams()); err != nil {
		return nil, err
	}
	a.subjects = w.report.Selection.Hold != "" && a.scopes.ByPerson()
	if a.subjects {
		a.records = &seqSet{all: true} // no marker leads to a version without a subject
	}
	for seq := range a.records.upTo(w.report.Position) {
		if err := a.record(seq); err != nil {
			return nil, err
		}
	}
	for _, digest := range a.selected {
		delete(a.found, digest)
	}
	for digest, seq := range a.found {
		named[digest] = true
		w.wanted.add(seq)
	}
	return named, nil
}

func (w *writer) attaches() bool { return w.report.Selection.OwnDates || w.report.Selection.Hold != "" }

func (a *attacher) record(seq uint64) error {
	r, err := a.log.record(seq)
	if err = cmp.Or(err, a.ctx.Err()); err != nil {
		return err
	}
	facts := &markers{log: a.log, seq: seq}
	for i := range r.Ops {
		op := &r.Ops[i].Op
		isEntry, err := a.decide(r.Record, op, facts)
		if err == nil && isEntry && op.Kind == record.OpPut && a.report.Selection.Hold != "" {
			err = a.relations.Describing(seq, op, a.add)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *attacher) add(seq uint64, op *record.Op) { a.found[layout.AttachedDigest(op)] = seq }

// decide reports whether an op is an entry. It attaches a version of a held subject from before its binding, one that
// has a name in another spelling, and one whose own date fits.
func (a *attacher) decide(r *layout.Record, op *record.Op, facts layout.Facts) (bool, error) {
	s, err := a.scopes.Select(r, op, facts)
	isEntry := s.Kind != "" && s.Omitted == ""
	if isEntry && retain.IsFileMeta(op) {
		a.selected = append(a.selected, layout.AttachedDigest(op))
	}
	if err == nil && (!isEntry || s.Persons != nil) && retain.KindOf(op) == retain.KeyVersion && op.Kind.WritesKey() {
		isEntry, err = a.decideFile(r, op, s, facts)
	}
	if err == nil && !isEntry && layout.IsShared(op) { // its lines have subjects, so it has no owners
		return a.attachLines(r, op, s, facts)
	}
	if err != nil || isEntry || !a.subjects || !a.scopes.Within(r, op) {
		return isEntry, err
	}
	owners, err := a.relations.Owners(r.Seq, op)
	held := slices.ContainsFunc(owners, func(pseudonym string) bool { return a.scopes.HoldsFor(r, op, pseudonym) })
	if held {
		a.add(r.Seq, op)
	}
	return held, err
}

// decideFile attaches a version of a key that the selection leaves out only for the date of its record, its spelling or its hour.
func (a *attacher) decideFile(r *layout.Record, op *record.Op, s layout.Selected, facts layout.Facts) (fits bool, err error) {
	isUntimely, isRespelled, isStray := s.Omitted == layout.OtherDate || s.Persons != nil, a.respelled[string(op.Key)], a.streams[events.StreamOf(op.Key)]
	if !isUntimely && !isRespelled && !isStray {
		return false, nil
	}
	var own []retention.Dates
	if a.scopes.Dated() || isStray {
		if own, err = a.relations.OwnDates(r.Seq, op); err != nil {
			return false, err
		}
	}
	if isUntimely && len(own) > 0 {
		fits, err = a.scopes.FitsByOwnDate(r, op, own, facts)
	}
	if !fits && isRespelled {
		fits = a.scopes.HoldsRespelled(r, op, own)
		a.hasRespelled = a.hasRespelled || fits
	}
	if fits = fits || isStray && a.scopes.HoldsStrayEvents(r, op, own); fits {
		a.add(r.Seq, op)
	}
	return fits, err
}

// findRespelled finds the keys that look like those of a hold, and adds their records to those that are decided.
func (a *attacher) findRespelled() error {
	begins := func(prefix string) (bool, error) {
		for _, err := range a.then.List(ledger.Query{Prefix: []byte(prefix), Deleted: true, Limit: 1}) {
			return true, err
		}
		return false, nil
	}
	for _, name := range a.heldNames() {
		others, err := spelling.Others(name, begins)
		for i := 0; err == nil && i < len(others); i++ {
			err = a.addRespelled(others[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *attacher) addRespelled(prefix string) error {
	for e, err := range a.then.List(ledger.Query{Prefix: []byte(prefix), Deleted: true}) {
		if err = cmp.Or(err, a.ctx.Err()); err == nil {
			err = a.records.addHistory(a.then, e.Key)
		}
		if err != nil {
			return err
		}
		a.respelled[string(e.Key)] = true
	}
	return nil
}

// findStreams finds the streams of which a hold names some hours, and adds their records to those that are decided.
func (a *attacher) findStreams() error {
	for _, name := range a.heldNames() {
		stream, _, ok := events.HoursOf(name)
		if !ok || a.streams[stream] {
			continue
		}
		a.streams[stream] = true
		for e, err := range a.then.List(ledger.Query{Prefix: []byte(events.KeyPrefix(stream))}) {
			if err = cmp.Or(err, a.ctx.Err()); err != nil {
				return err
			}
			a.records.add(e.Seq)
		}
	}
	return nil
}
