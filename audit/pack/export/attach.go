package export

import (
	"cmp"
	"slices"

	"graven"
	"graven/audit/pack/internal/layout"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/retention"
)

// attacher finds what a matter's holds keep, and version 2 of the format does not select.
type attacher struct {
	*writer
	scopes    *layout.Plan // of version 2
	relations *graven.Relations
	subjects  bool                     // some hold is on a data subject
	found     map[layout.Digest]uint64 // with their records
	selected  []layout.Digest          // the file metadata that is an entry anyway
}

// attach returns those ops, and adds their records to the package.
func (w *writer) attach() (named layout.Named, err error) {
	named = layout.Named{}
	if w.report.Selection.Hold == "" || w.options.PreferVersion1 || w.options.PreferVersion2 {
		return named, nil
	}
	a := &attacher{writer: w, found: map[layout.Digest]uint64{}}
	if a.scopes, err = layout.NewPlan(2, w.report.Selection, w.basis); err != nil {
		return nil, err
	}
	if a.relations, err = w.then.Relations(); err != nil {
		return nil, err
	}
	records := w.wanted
	a.subjects = slices.ContainsFunc(a.scopes.Filters, func(s retention.Scope) bool { return s.Kind == retention.OfPseudonym })
	if a.subjects {
		records = &seqSet{all: true} // no marker leads to a version without a subject
	}
	for seq := range records.upTo(w.report.Position) {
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

func (a *attacher) record(seq uint64) error {
	r, err := a.log.record(seq)
	if err = cmp.Or(err, a.ctx.Err()); err != nil {
		return err
	}
	facts := &markers{log: a.log, seq: seq}
	for i := range r.Ops {
		op := &r.Ops[i].Op
		isEntry, err := a.decide(r.Record, op, facts)
		if err == nil && isEntry && op.Kind == record.OpPut {
			err = a.relations.Describing(seq, op, a.add)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *attacher) add(seq uint64, op *record.Op) { a.found[layout.AttachedDigest(op)] = seq }

// decide reports whether an op is an entry. It attaches a version of a held subject from before its binding.
func (a *attacher) decide(r *layout.Record, op *record.Op, facts layout.Facts) (bool, error) {
	s, err := a.scopes.Select(r, op, facts)
	isEntry := s.Kind != "" && s.Omitted == ""
	if isEntry && retain.IsFileMeta(op) {
		a.selected = append(a.selected, layout.AttachedDigest(op))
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
