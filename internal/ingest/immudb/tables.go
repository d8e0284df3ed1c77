package immudb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/vault"
	"graven/internal/ingest"
	"graven/internal/maintenance/filing"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

const (
	defaultSchema = "public"
	// stateTable has two rows for each prefix: the cursor, and the catalog.
	stateTable = "public.graven_immudb"
	// maxRowBytes bounds the values that are in memory for one commit. In the vault they and their evidence take
	// several times as much.
	maxRowBytes = vault.MaxInline / 4
)

// tableWriter commits the entries of the SQL space.
type tableWriter struct {
	db       *ingest.DB
	source   *Source
	prefix   string
	position string   // of the stored cursor; empty if there is none
	catalog  *catalog // as of the cursor
	surveyed *catalog // as of the transaction that the first pass has reached
	// copies has the definitions that immudb wrote again before a truncation, by their hashes. They stand in for
	// the originals that it removed.
	copies map[Hash][]byte

	bindings filing.Rules
	erased   map[uint32]*sql.ErasedRows // for the present commit; nil for a table that is not encrypted
}

func openTables(ctx context.Context, source *Source, o Options) (*tableWriter, *cursor, error) {
	w := &tableWriter{db: o.Tables, source: source, prefix: o.Prefix, copies: map[Hash][]byte{}}
	w.catalog = &catalog{cursorVersion, cmp.Or(o.Schema, defaultSchema), map[uint32]*table{}}
	c := &cursor{}
	err := w.db.Query(ctx, func(row []*string) error {
		var into any = w.catalog
		if *row[0] == "cursor" {
			into, w.position = c, *row[1]
		}
		return decodeStored(fmt.Sprintf("the %s in table %s", *row[0], stateTable), []byte(*row[2]), into)
	}, "SELECT name, position, document FROM "+stateTable+" WHERE prefix = $1", &w.prefix)
	if err != nil && sqlstate.Of(err) != sqlstate.UndefinedTable {
		return nil, nil, fmt.Errorf("reading table %s: %w", stateTable, err)
	}
	if o.Schema != "" && o.Schema != w.catalog.Schema {
		return nil, nil, fmt.Errorf("%w: the tables of prefix %q are in schema %q; omit --schema, or choose another --prefix", ErrOccupied, o.Prefix, w.catalog.Schema)
	}
	w.surveyed = w.catalog.clone()
	return w, c, nil
}

// survey follows the definitions during the first pass.
func (w *tableWriter) survey(t *transaction) {
	for i := range t.Entries {
		e := &t.Entries[i]
		if k := parseSQLKey(e.Key); e.Key[0] == spaceSQL && k.kind != kindRow {
			w.surveyed.apply(k, e)
			if t.Header.Metadata.TruncatedTo > 0 && e.loaded() {
				w.copies[Hash(e.Digest)] = e.Value
			}
		}
	}
}

// checkNames makes sure that the vault has none of the tables that are still to be created.
func (w *tableWriter) checkNames(ctx context.Context) error {
	own := w.catalog.names()
	for _, t := range w.surveyed.Tables {
		if !t.usable() || slices.Contains(own, w.catalog.Schema+"."+t.Name) {
			continue
		}
		rows, err := w.db.Rows(ctx, "SELECT 1 FROM information_schema.tables WHERE table_schema = $1 AND table_name = $2", &w.catalog.Schema, &t.Name)
		if err != nil {
			return err
		}
		if len(rows) > 0 {
			return w.nameTaken(ctx, fmt.Sprintf("table %s exists already", w.catalog.qualified(t.Name)))
		}
	}
	return nil
}

// nameTaken explains a table that is in the way, unless a concurrent run has just created it.
func (w *tableWriter) nameTaken(ctx context.Context, what string) error {
	if now, _, err := openTables(ctx, w.source, Options{Tables: w.db, Prefix: w.prefix}); err == nil && now.position != w.position {
		return errOvertaken
	}
	if w.position != "" {
		return fmt.Errorf("%w: %s; rename it, and run the command again", ErrOccupied, what)
	}
	return fmt.Errorf("%w: %s; rename it, or choose another --schema", ErrOccupied, what)
}

// commit takes SQL entries of t from c.First on, adds them to c, and commits them with it.
func (w *tableWriter) commit(ctx context.Context, t *transaction, c *cursor, totals Counts) error {
	entries := t.Entries[c.First:]
	if other := slices.IndexFunc(entries, func(e entry) bool { return e.Key[0] != spaceSQL }); other >= 0 {
		entries = entries[:other]
	}
	if err := w.readErased(ctx, entries); err != nil {
		return err
	}
	for {
		next, statements, err := w.translate(ctx, t, entries, c)
		if err != nil {
			return err
		}
		w.withholdValues(next, c.Entries)
		state, err := w.saveState(c, totals, next)
		if err != nil {
			return err
		}
		_, err = w.db.Commit(ctx, append(state, statements...))
		switch code := sqlstate.Of(err); {
		case err == nil:
			w.catalog, w.position = next, c.position()
			return nil
		case ingest.TooLarge(err) && len(c.Entries) > 1:
			entries = entries[:len(c.Entries)/2]
		case errors.Is(err, ingest.ErrNoRow), code == sqlstate.UniqueViolation && w.position == "":
			return errOvertaken
		case code == sqlstate.DuplicateTable:
			return w.nameTaken(ctx, fmt.Sprintf("transaction %d of the source: %v", t.Header.ID, err))
		default:
			return fmt.Errorf("importing transaction %d: %w", t.Header.ID, err)
		}
	}
}

// translate sets c.Entries to as many of the entries as fit into memory, and returns their statements and the catalog
// after them. Definitions come first, because a transaction has only the last value of each.
func (w *tableWriter) translate(ctx context.Context, t *transaction, entries []entry, c *cursor) (*catalog, ingest.Transaction, error) {
	next, dropped := w.catalog, map[uint32]bool{}
	c.Entries = make([]evidence, len(entries))
	for i := range entries {
		e := &c.Entries[i]
		e.entry = entries[i]
		k := parseSQLKey(e.Key)
		if k.kind == kindRow {
			continue
		}
		if next == w.catalog {
			next = next.clone()
		}
		if !e.loaded() {
			e.Value = w.copies[Hash(e.Digest)]
		}
		e.note(cmp.Or(next.apply(k, &e.entry), whyMissing(t, &e.entry)))
		e.what = next.describe(k, &e.entry)
		dropped[k.table] = dropped[k.table] || k.kind == kindTable && e.Metadata.Deleted
	}
	statements, size := next.changesFrom(w.catalog), 0
	for i := range c.Entries {
		e := &c.Entries[i]
		k := parseSQLKey(e.Key)
		switch {
		case k.kind != kindRow:
			continue
		case size >= maxRowBytes:
			return w.translate(ctx, t, loadedEntries(c.Entries[:i]), c)
		case dropped[k.table]:
			e.note(RowDelete)
			continue
		}
		e.what = next.describe(k, &e.entry)
		row, err := w.translateRow(ctx, next, t, k, e)
		if err != nil {
			return nil, nil, err
		}
		statements, size = append(statements, row...), size+len(e.Value)
	}
	return next, statements, nil
}

// loadedEntries returns the entries with the values that have been read for them.
func loadedEntries(list []evidence) []entry {
	entries := make([]entry, len(list))
	for i := range list {
		entries[i] = list[i].entry
	}
	return entries
}

// saveState returns the statements that store the cursor, if it is still where this run left it, and the catalog.
func (w *tableWriter) saveState(c *cursor, totals Counts, next *catalog) (ingest.Transaction, error) {
	const (
		create = "CREATE TABLE IF NOT EXISTS " + stateTable +
			" (prefix text, name text, position text NOT NULL, document json NOT NULL, PRIMARY KEY (prefix, name))"
		insert = "INSERT INTO " + stateTable + " (position, document, prefix, name) VALUES ($1, $2, $3, $4)"
		update = "UPDATE " + stateTable + " SET position = $1, document = $2 WHERE prefix = $3 AND name = $4"
	)
	text, err := c.encode(totals)
	if err != nil {
		return nil, err
	}
	write, args := insert, ingest.Texts(c.position(), string(text), w.prefix, "cursor")
	tx := ingest.Transaction{{SQL: create}, {SQL: insert, Args: args}}
	if w.position != "" {
		write = update
		tx = ingest.Transaction{{SQL: update + " AND position = $5", Args: append(args, new(w.position)), One: true}}
	}
	if next != w.catalog || w.position == "" {
		text, err = json.Marshal(next)
		tx = append(tx, ingest.Statement{SQL: write, Args: ingest.Texts(c.position(), string(text), w.prefix, "catalog")})
	}
	return tx, err
}
