package postgres

import (
	"context"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/ingest"
)

// checkStateClasses refuses bindings under which the ingest's own rows would expire, or could not be written.
func checkStateClasses(ctx context.Context, db *ingest.DB) error {
	all, err := db.Bindings(ctx)
	if err != nil {
		return err
	}
	return ingest.CheckState(all, ownTables...)
}

// checkPartitions refuses a partition that would escape the binding of its table, because it is published under its own name.
func (in *ingester) checkPartitions(ctx context.Context, sources ...*table) error {
	if !slices.ContainsFunc(sources, func(t *table) bool { return len(t.catalog.Ancestors) > 0 }) {
		return nil
	}
	all, err := in.db.Bindings(ctx)
	if err != nil {
		return err
	}
	for _, t := range sources {
		for _, name := range t.catalog.Ancestors {
			if all.TableBinding(name[0], name[1]).Scope.Kind == retention.OfTable && all.TableBinding(t.Schema, t.Name).Scope.Kind != retention.OfTable {
				hint := "Bind each partition too. Or run ALTER PUBLICATION " + ingest.Quote(in.Publication) + " SET (publish_via_partition_root), and then the command with --resync."
				return ingest.Errorf(base.ErrDenied, hint, "table %s.%s has a binding, but its partition %s is published as a table of its own, and has none", name[0], name[1], t)
			}
		}
	}
	return nil
}

// checkSubjects refuses to copy a table whose binding would refuse a row.
func (s *snapshot) checkSubjects(ctx context.Context, t *table, b ledger.Bound) error {
	if !b.NeedsSubject() {
		return nil
	}
	if t.column(b.SubjectColumn) < 0 {
		return ingest.Errorf(base.ErrDenied, "Bind the table with --subject-column and one of its published columns.", "%v, but table %s has no such column", b.Binding, t)
	}
	if err := s.pin(ctx, t); err != nil {
		return err
	}
	rows, err := query(ctx, s.conn, "SELECT 1 FROM ("+t.sourceQuery()+") t WHERE coalesce("+ingest.Quote(b.SubjectColumn)+"::text, '') = '' LIMIT 1")
	if err == nil && len(rows) > 0 {
		err = ingest.Errorf(base.ErrDenied, "Give every row a data subject in the source, or publish only those that have one.",
			"%v, but that column is NULL or empty in a row of table %s", b.Binding, t)
	}
	return err
}

func provisionalName() string { return "graven_ingest_copy_" + randomSuffix() }

// hideStaged gives provisional names to the new tables that were created under their own. They keep their bindings.
func (in *ingester) hideStaged(ctx context.Context, sources []*table) error {
	p := in.state.plan(stepDefinition)
	for _, source := range sources {
		if t := p.tables[source.OID]; t.Staged && t.sameName(source) {
			hidden := t.clone()
			hidden.Name = provisionalName()
			p.rename(t, hidden)
		}
	}
	return in.commitChanges(ctx, p)
}
