package disposal

import (
	"context"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// plan is what a disposal does, as judged on one view. A dry run reports it. Otherwise [run.execute] takes out what it
// could not do, and the rest is reported in the same way.
type plan struct {
	*survey
	hidings []*hiding   // before their values go
	free    []*surveyed // some may still be open
	markers []*hiding   // after the blocks, because the versions under a delete marker are due only while S3 shows it
	lapsed  []lapse     // after all else, so that their markers make nothing due in this run
}

func (d *run) plan(ctx context.Context) (*plan, error) {
	s, err := d.begin()
	if err != nil {
		return nil, err
	}
	s.search = s.view.Search(ctx)
	s.appraiser.Foresee(s.search)
	d.search = s.search
	if len(d.assumed) > 0 {
		if s.deletable, err = deletableTables(s.view); err != nil {
			return nil, err
		}
	}
	f, earlier := newFinder(ctx, s), d.recall(s)
	if err := f.findAll(earlier); err != nil {
		return nil, err
	}
	if err := s.readBlocks(ctx, f.hides); err != nil {
		return nil, err
	}
	d.saveMemo = d.remember(f, earlier)
	p, err := d.choose(ctx, s)
	if err == nil && f.lapses {
		p.lapsed, err = s.lapses(ctx)
	}
	return p, err
}

// choose makes the plan for the blocks and the objects of a survey.
func (d *run) choose(ctx context.Context, s *survey) (_ *plan, err error) {
	slices.SortFunc(s.blocks, inLogOrder)
	if len(d.assumed) > 0 {
		if err := s.foreseeShred(); err != nil {
			return nil, err
		}
	}
	p := &plan{survey: s}
	if p.free, err = s.sort(); err != nil {
		return nil, err
	}
	if err := d.planMoves(ctx, p); err != nil {
		return nil, err
	}
	if err := p.measureSpace(); err != nil {
		return nil, err
	}
	for _, b := range p.free {
		for _, v := range b.shown { // whatever its class
			v.selected = true
		}
	}
	for _, h := range s.objects {
		h.versions = slices.DeleteFunc(h.versions, func(v *shownVersion) bool { return !v.selected })
		if len(h.versions) > 0 {
			p.hidings = append(p.hidings, h)
		}
		if h.marker != nil {
			p.markers = append(p.markers, h.marker)
		}
	}
	return p, nil
}

// describe adds the plan to a report.
func (p *plan) describe(r *retention.DisposeReport) {
	r.Now, r.Deleted = p.now, uint64(len(p.lapsed))
	for _, b := range p.kept {
		r.Kept = append(r.Kept, b.report)
	}
	for _, h := range slices.Concat(p.hidings, p.markers) {
		r.Expired += uint64(len(h.versions))
	}
	destroyed := places.Counts(r.Places)
	for _, b := range p.free {
		r.Disposed = append(r.Disposed, b.report)
		r.Current += b.places.Current()
		destroyed.Add(b.places...)
	}
	var deleted places.Counts
	for _, l := range p.lapsed {
		deleted.Add(retention.PlaceCount{Kind: "prefix", Name: l.prefix, Values: 1, Current: 1})
	}
	r.Places, r.DeletedIn = destroyed, deleted
}

// foreseeShred gives a dry run's survey what the shred would have written before it: a note in the default class.
func (s *survey) foreseeShred() error {
	l := s.view.Ledger()
	known, err := l.Blocks.Mentioned(l.Genesis.Class, s.note)
	tail, _, _ := l.Blocks.Tail(l.Genesis.Class)
	if b := s.byPlace[place{class: l.Genesis.Class, number: tail}]; b != nil && b.wanted && !known {
		b.shared, b.foreseen = true, true
		b.survivors.add(s.note)
		b.report.Values++
		b.report.Bytes += s.noteSize
		s.extend(b, s.noteSize)
	}
	return l.Damaged(err)
}

// deletableTables returns the numbers of the tables from which a shred deletes the rows that it erases.
func deletableTables(w *ledger.View) (map[int64]bool, error) {
	tables, err := places.LiveTables(w)
	numbers := map[int64]bool{}
	for _, d := range tables {
		numbers[d.Number] = !d.AppendOnly && !w.Policy().Closed()
	}
	return numbers, err
}

// beforeSeal lets the rule judge open blocks too. They have no id and no table yet.
type beforeSeal struct{ retain.VaultLog }

// Moves implements [retain.Moving].
func (l beforeSeal) Moves() bool { return l.VaultLog.(retain.Moving).Moves() }

// Table implements [retain.Tables].
func (l beforeSeal) Table(b record.Block) ([]record.ID, record.ID, error) {
	if b.ID == (record.ID{}) {
		return nil, record.ID{}, nil
	}
	return l.VaultLog.Table(b)
}
