package disposal

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

func reportOf(v *vault.Vault, r retention.DisposeRequest, makePlan func(*run) (*plan, error)) (*retention.DisposeReport, error) {
	d := &run{vault: v, request: r, report: &retention.DisposeReport{Shred: &retention.Report{}}}
	defer d.closeSearch()
	p, err := makePlan(d)
	if err == nil {
		p.describe(d.report)
	}
	if d.saveMemo != nil {
		d.saveMemo()
	}
	return d.report, err
}

// Plan returns the report of the plan that a disposal would carry out.
func Plan(ctx context.Context, v *vault.Vault, r retention.DisposeRequest) (*retention.DisposeReport, error) {
	return reportOf(v, r, func(d *run) (*plan, error) { return d.plan(ctx) })
}

// PlanByScan is [Plan] from every record of the log, and with no memory.
func PlanByScan(ctx context.Context, v *vault.Vault, r retention.DisposeRequest) (*retention.DisposeReport, error) {
	return reportOf(v, r, func(d *run) (*plan, error) {
		s, err := d.begin()
		if err != nil {
			return nil, err
		}
		s.search = s.view.Search(ctx)
		d.search = s.search
		if err := s.scan(ctx); err != nil {
			return nil, err
		}
		p, err := d.choose(ctx, s)
		if err == nil {
			p.lapsed, err = s.lapses(ctx)
		}
		return p, err
	})
}

func (s *survey) scan(ctx context.Context) error {
	if err := s.addObjects(ctx); err != nil {
		return err
	}
	for seq, err := range s.view.OfKind(record.KindBlock) {
		if err != nil {
			return err
		}
		rec, _, err := s.view.Ledger().RecordAt(seq)
		if err != nil {
			return err
		}
		if sealed := rec.Body.(*record.Block); sealed.Number != nil {
			b, err := s.numbered(sealed.Class, *sealed.Number)
			if err != nil {
				return err
			}
			b.Record, b.Block, b.report.Block = seq, *sealed, sealed.ID.String()
		}
	}
	f := newFinder(ctx, s)
	for u, err := range retain.Values(s.view.Facts(), s.view.Ledger().Genesis.Class, nil, 1, s.view.Seq()) {
		if err != nil {
			return err
		}
		b, offset, err := s.blockOf(u)
		if b != nil && f.asksFor(u.Class) {
			s.want(b, u.Seq)
			err = s.addValue(b, offset, u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Reads returns how many records a disposal judges to find its blocks, and how many of those blocks it then reads.
func Reads(ctx context.Context, v *vault.Vault) (records, blocks int, err error) {
	d := &run{vault: v}
	s, err := d.begin()
	if err != nil {
		return 0, 0, err
	}
	s.search = s.view.Search(ctx)
	defer s.search.Close()
	f := newFinder(ctx, s)
	err = f.findAll(d.recall(s))
	for _, b := range s.blocks {
		if !b.outlook.known || b.outlook.stale {
			blocks++
		}
	}
	return f.proposed.Len(), blocks, err
}
