package sql

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
)

// placedCatalog is a catalogue with the position at which it was read.
type placedCatalog struct {
	*tables.Catalog
	position uint64
}

// catalog returns the permanent definitions at a view of the ledger alone. seq is the record that changed them last.
func (db *DB) catalog(w tables.View, seq uint64) (c *tables.Catalog, err error) {
	db.mu.Lock()
	c, latest := db.catalogs[seq], db.latest
	db.mu.Unlock()
	if c != nil {
		return c, nil
	}
	if latest.Catalog != nil && db.fast.Take(fastpath.DerivedCatalog) {
		c = latest.Advanced(latest.position, w)
	}
	if c == nil {
		if c, err = tables.ReadCatalog(&tables.Reader{View: w}); err != nil {
			return nil, err
		}
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	if len(db.catalogs) > 64 {
		clear(db.catalogs)
	}
	db.catalogs[seq] = c
	if w.Seq() >= db.latest.position {
		db.latest = placedCatalog{c, w.Seq()}
	}
	return c, nil
}

// catalogWithWrites returns the catalogue at a reader's position, with the definitions that it has written.
func (s *Session) catalogWithWrites(r *tables.Reader) (*tables.Catalog, error) {
	c, err := s.catalogAt(r.View)
	if err != nil {
		return nil, err
	}
	return c.Updated(r, r.Own(tables.CatalogKeys()))
}

// refresh brings the transaction's catalogue up to date with its writes and its position.
func (s *Session) refresh() error {
	t := s.txn
	if t == nil {
		return nil
	}
	c, keys := t.catalog, t.reader.Redefined()
	t.catalog = nil
	if !t.reader.Wrote(tables.CatalogKeys()) {
		t.base = nil
		return s.skipReserved()
	}
	first, err := s.catalogAt(t.reader.View)
	if err != nil {
		return err
	}
	if c == nil || first != t.base {
		t.base, c, keys = first, first, t.reader.Own(tables.CatalogKeys())
	}
	if t.catalog, err = c.Updated(t.reader, keys); err != nil {
		if t.reader.Overtaken() {
			return tables.LedgerError(fmt.Errorf("%w: another transaction has changed a definition", base.ErrConflict))
		}
		return err
	}
	return s.skipReserved()
}
