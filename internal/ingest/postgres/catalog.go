package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/ingest"
)

// catalogFacts is what the source's catalog says about a table, and the ledger does not keep.
type catalogFacts struct {
	Partitioned bool
	Tree        []uint32    // the OIDs of the table and its partitions
	Ancestors   [][2]string // the schemas and names of the tables of which it is a partition
	Filter      string
	Identity    string             // pg_class.relreplident
	PartialKey  bool               // only a part of the key is published
	Generated   []string           // columns that the stream leaves out
	Implicit    bool               // it is published with its schema or database, and so not while it is unlogged
	Misfit      string             // a partition whose changes would not identify their rows in this table
	Collations  map[int]uint32     // by number: the OID of a column's collation, or 0
	Dropped     map[int]uint32     // by number: the transaction that dropped a column
	Missing     map[string]*string // by column: its value in rows that are older than it
}

// publishedTables reads the tables of publication $1, or only the one with OID $2.
//
// The stream says nothing when rows appear, vanish or get another text without being written. "shape" changes with all such
// events except a rewrite: a change of the publication or of the table's entry in it, of a schema that decides whether it is
// published, of the partitions, or of an enum or a composite type at any depth of a column's type.
const publishedTables = `
SELECT json_build_object(
	'oid', c.oid::int8, 'schema', n.nspname, 'name', c.relname, 'file', c.relfilenode::int8, 'last_number', c.relnatts,
	'columns', (SELECT json_agg(json_build_object('name', attname, 'number', attnum, 'source_type', atttypid::int8, 'source_modifier', atttypmod,
			'version', xmin::text) ORDER BY attnum)
		FROM pg_attribute WHERE attrelid = c.oid AND attname = ANY (p.attnames) AND (attgenerated = '' OR v.generated)),
	'key', k.names,
	'attributes', (SELECT md5(string_agg(xmin::text, ' ' ORDER BY attnum)) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
	'shape', md5(concat_ws('/', b.oid, b.xmin,
		(SELECT string_agg(oid::text, ' ' ORDER BY oid) FROM pg_publication_rel WHERE prpubid = b.oid
			AND prrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid)))),
		(SELECT oid FROM pg_publication_namespace WHERE pnpubid = b.oid AND pnnspid = n.oid),
		(SELECT string_agg(xmin::text, ' ' ORDER BY inhseqno) FROM pg_inherits WHERE inhrelid = c.oid),
		(SELECT string_agg(l.relfilenode || ':' || h.xmin, ' ' ORDER BY l.oid) FROM pg_partition_tree(c.oid) t, pg_class l, pg_inherits h
			WHERE l.oid = t.relid AND h.inhrelid = l.oid AND t.level > 0),
		(SELECT string_agg(d.xmin::text, ' ' ORDER BY d.objid) FROM pg_depend d
			WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_namespace'::regclass
			AND d.objid IN (SELECT c.oid UNION SELECT relid::oid FROM pg_partition_ancestors(c.oid))
			AND EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = b.oid)),
		(WITH RECURSIVE used (oid) AS (
			SELECT atttypid FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0
			UNION SELECT part.oid FROM used JOIN pg_type t USING (oid), LATERAL (VALUES (t.typelem), (t.typbasetype)
				UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0
				UNION ALL SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid)) part (oid))
		SELECT string_agg(version, ' ' ORDER BY version) FROM used JOIN pg_type t USING (oid), LATERAL (
			SELECT e.oid || ':' || e.xmin FROM pg_enum e WHERE e.enumtypid = t.oid
			UNION ALL SELECT concat_ws(':', attrelid, attnum, attisdropped) FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0) part (version))))
), json_build_object(
	'Partitioned', c.relkind = 'p', 'Filter', p.rowfilter, 'Identity', c.relreplident, 'Tree', tree.oids::int8[],
	'Ancestors', (SELECT json_agg(ARRAY[s.nspname, a.relname]) FROM pg_class a JOIN pg_namespace s ON s.oid = a.relnamespace
		WHERE c.relispartition AND a.oid = ANY (ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid))) AND a.oid <> c.oid),
	'Generated', (SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped
		AND NOT (v.generated AND attname = ANY (p.attnames))),
	'Implicit', NOT EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = b.oid AND prrelid = c.oid),
	'Misfit', (SELECT min(l.oid::regclass::text) FROM pg_partition_tree(c.oid) t JOIN pg_class l ON l.oid = t.relid
		JOIN pg_index i ON i.indrelid = l.oid AND CASE l.relreplident WHEN 'i' THEN i.indisreplident WHEN 'd' THEN i.indisprimary END
		WHERE t.isleaf AND t.level > 0 AND (k.names IS NULL OR NOT k.names <@
			(SELECT array_agg(attname) FROM pg_attribute WHERE attrelid = l.oid AND attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])))),
	'Collations', (SELECT json_object_agg(attnum, attcollation::int8) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
	'Dropped', (SELECT json_object_agg(attnum, xmin::text::int8) FROM pg_attribute WHERE attrelid = c.oid AND attisdropped),
	'Missing', (SELECT json_object_agg(attname, array_to_string(attmissingval, '')) FROM pg_attribute WHERE attrelid = ANY (tree.oids) AND atthasmissing AND NOT attisdropped))
FROM pg_publication_tables p JOIN pg_publication b USING (pubname)
JOIN pg_namespace n ON n.nspname = p.schemaname JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = p.tablename,
LATERAL (SELECT array_agg(a.attname ORDER BY k.n) FROM pg_index i, unnest(i.indkey::int2[]) WITH ORDINALITY k (attnum, n), pg_attribute a
	WHERE i.indrelid = c.oid AND i.indimmediate AND i.indisvalid AND CASE c.relreplident WHEN 'i' THEN i.indisreplident ELSE i.indisprimary END
	AND k.n <= i.indnkeyatts AND a.attrelid = c.oid AND a.attnum = k.attnum) k (names),
LATERAL (SELECT c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid))) tree (oids),
(SELECT current_setting('server_version_num')::int >= 180000) v (generated) -- earlier releases list generated columns, but never send them
WHERE p.pubname = $1 AND $2::oid IN (0, c.oid) ORDER BY n.nspname, c.relname`

// published returns the tables of the publication as conn sees them. With an OID other than 0, it returns at most that one.
func (s *source) published(ctx context.Context, conn *pgconn.PgConn, oid uint32) ([]*table, error) {
	rows, err := query(ctx, conn, publishedTables, s.publication, strconv.FormatUint(uint64(oid), 10))
	if err != nil {
		return nil, err
	}
	var list []*table
	for _, row := range rows {
		t := &table{}
		for i, into := range []any{t, &t.catalog} {
			if err := json.Unmarshal([]byte(row[i]), into); err != nil {
				return nil, fmt.Errorf("the source's description of a table: %w", err)
			}
		}
		if err := s.chooseTypes(ctx, t); err != nil {
			return nil, err
		}
		if err := s.noteDifferences(ctx, t); err != nil {
			return nil, err
		}
		if err := t.settleKey(); err != nil {
			return nil, err
		}
		list = append(list, t)
	}
	return list, nil
}

// settleKey drops a key of which the stream would carry only a part, and refuses a table that cannot be followed.
func (t *table) settleKey() error {
	if len(t.Columns) == 0 {
		return ingest.Errorf(nil, "Remove it from the publication.", "table %s has no published columns", t)
	}
	if t.Schema == "graven" || t.Schema == "public" && slices.Contains(ownTables, t.Name) {
		return ingest.Errorf(nil, "Rename it in the source, or remove it from the publication.", "the ledger cannot have a table %s, because Graven uses that name itself", t)
	}
	for _, name := range t.Key {
		if t.column(name) >= 0 {
			continue
		}
		if slices.Contains(t.catalog.Generated, name) && t.catalog.Identity != "f" {
			return ingest.Errorf(nil, "Run: ALTER TABLE "+t.sqlName()+" REPLICA IDENTITY FULL", "the key of table %s has the generated column %q, which PostgreSQL does not publish", t, name)
		}
		t.Key, t.catalog.PartialKey = nil, true // a column list leaves it out, and PostgreSQL then allows only inserts
	}
	return nil
}

// misfitError explains why updates and deletes of a partitioned table cannot be applied.
func (t *table) misfitError() error {
	return ingest.Errorf(nil, "Run ALTER TABLE "+t.catalog.Misfit+" REPLICA IDENTITY FULL, and likewise for the other partitions. Then run the command with --resync.",
		"an update or delete of table %s may not say which row it is about, because partition %s has another replica identity", t, t.catalog.Misfit)
}
