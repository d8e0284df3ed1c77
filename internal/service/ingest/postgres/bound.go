package postgres

import (
	"context"

	"graven"
	"graven/internal/service/ingest"
)

// checkSubjects refuses to copy a table whose binding would refuse a row.
func (s *snapshot) checkSubjects(ctx context.Context, t *table, b graven.Bound) error {
	if !b.NeedsSubject() {
		return nil
	}
	if t.column(b.SubjectColumn) < 0 {
		return ingest.Errorf(graven.ErrDenied, "Bind the table with --subject-column and one of its published columns.", "%v, but table %s has no such column", b.Binding, t)
	}
	if err := s.pin(ctx, t); err != nil {
		return err
	}
	rows, err := query(ctx, s.conn, "SELECT 1 FROM ("+t.sourceQuery()+") t WHERE coalesce("+ingest.Quote(b.SubjectColumn)+"::text, '') = '' LIMIT 1")
	if err == nil && len(rows) > 0 {
		err = ingest.Errorf(graven.ErrDenied, "Give every row a data subject in the source, or publish only those that have one.",
			"%v, but that column is NULL or empty in a row of table %s", b.Binding, t)
	}
	return err
}

func provisionalName() string { return "graven_ingest_copy_" + randomSuffix() }

// hideStaged gives provisional names to the new tables that were created under their own. They keep their bindings.
func (in *ingester) hideStaged(ctx context.Context, sources []*table) error {
	p := in.state.plan()
	for _, source := range sources {
		if t := p.tables[source.OID]; t.Staged && t.sameName(source) {
			hidden := t.clone()
			hidden.Name = provisionalName()
			p.rename(t, hidden)
		}
	}
	if p.empty() {
		return nil
	}
	return in.commit(ctx, p)
}
