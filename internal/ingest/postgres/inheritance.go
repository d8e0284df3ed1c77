package postgres

import (
	"context"

	"graven/internal/ingest"
)

// hiddenRows finds a published table of which a query shows rows that the stream does not send under its name.
const hiddenRows = `
WITH published AS (SELECT relid::regclass AS name FROM pg_get_publication_tables($1))
SELECT name, 'child', l.oid::regclass FROM published JOIN pg_inherits ON inhparent = name JOIN pg_class l ON l.oid = inhrelid WHERE NOT l.relispartition
UNION ALL SELECT name, l.relkind::text, l.oid FROM published, pg_class l
	WHERE l.oid = ANY (name::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(name))) AND (l.relkind = 'f' OR l.relkind = 'r' AND l.relpersistence <> 'p')
ORDER BY 1, 3 LIMIT 1`

// checkRelatives refuses a table whose copy would lack the rows of a child table or of a partition.
func (s *source) checkRelatives(ctx context.Context) error {
	row, err := s.row(ctx, hiddenRows, s.publication)
	if row == nil {
		return err
	}
	table, other := row[0], row[2]
	hint := "Leave the table out of the publication: ALTER PUBLICATION " + ingest.Quote(s.publication) + " DROP TABLE ONLY " + table + ". A publication of all tables or of a schema must name its tables instead."
	switch row[1] {
	case "child":
		err = ingest.Errorf(nil, hint, "table %s would lack the rows of its child table %s, because PostgreSQL publishes them only under that name", table, other)
	case "f":
		err = ingest.Errorf(nil, hint, "PostgreSQL does not publish all changes of table %s, because %s is a foreign table", table, other)
	default:
		err = ingest.Errorf(nil, "Run: ALTER TABLE "+other+" SET LOGGED", "PostgreSQL does not publish all changes of table %s, because %s is unlogged", table, other)
	}
	return loss(gapPublication, err)
}
