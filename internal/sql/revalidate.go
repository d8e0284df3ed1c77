package sql

import (
	"context"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// Stale reports whether the definitions or the search path have changed since the statement was checked.
func (p *Prepared) Stale() bool {
	s := p.session
	if p.defined == nil || s.aborted(p.parsed.Statement) != nil {
		return false
	}
	var c *tables.Catalog
	var err error
	if s.txn == nil && s.readsPresent() { // a reader would cost more than the answer
		c, err = s.catalogAt(s.view())
	} else {
		c, err = s.catalogNow()
	}
	return err != nil || c != p.catalog || p.path != s.settings["search_path"]
}

// Revalidate checks a stale statement again, and fails if its result has changed. Run does that too, but PostgreSQL
// does it when it binds the parameters, and postgres.js prepares again only after an error at that step.
func (p *Prepared) Revalidate(ctx context.Context) (err error) {
	defer p.session.planning.restore(p.session.planning.replace(ctx))
	defer caught(&err)
	described := p.columns
	if err := p.prepare(); err != nil {
		p.columns = described
		return err
	}
	return p.keepColumns(described)
}

// Refresh is [Prepared.Revalidate] for a statement whose client does not know the columns yet. They may change.
func (p *Prepared) Refresh(ctx context.Context) error {
	p.untold = true
	defer func() { p.untold = false }()
	return p.Revalidate(ctx)
}

// RunDescribing is [Prepared.Run] for a statement whose client does not know the columns yet. They may change while it
// waits for a migration. describe gets them once: before the first row, or at the end if there is no row.
func (p *Prepared) RunDescribing(ctx context.Context, args []any, describe func([]Column), give func(row []any) error) (string, error) {
	p.untold = true
	tell := func() {
		if p.untold {
			p.untold = false
			describe(p.columns)
		}
	}
	defer tell()
	return p.Run(ctx, args, func(row []any) error {
		tell()
		return give(row)
	})
}

// keepColumns refuses a statement whose result is no longer the one that its client expects.
func (p *Prepared) keepColumns(described []Column) error {
	if p.untold || sameColumns(described, p.columns) {
		return nil
	}
	p.columns, p.catalog = described, nil
	return sqlstate.New(sqlstate.FeatureNotSupported, "cached plan must not change result type").From(sqlstate.ResultChanged)
}
