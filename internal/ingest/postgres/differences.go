package postgres

// A column that does not compare as in the source has a comment that says in what it differs. Graven's SQL refuses each
// query whose answer could depend on that.

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// The words of [column.Differs], in their order.
const (
	differsInValue = "value"
	differsInOrder = "order"
	differsInCase  = "case"
	// The first column of a table has these, for the default collation of its source.
	computedOrder = "computed-order"
	computedCase  = "computed-case"
)

// defaultCollation is the OID that stands for the database's locale.
const defaultCollation = 100

// collation is how the source compares text.
type collation struct {
	equalBytes, orderedBytes bool
	locale                   string // the lc_ctype of Graven with the same letter case; empty: there is none
}

// collationFacts reads the provider and the locale of a collation. The columns differ between releases.
const collationFacts = `SELECT coalesce(d ->> 'datlocprovider', c ->> 'collprovider'), c ->> 'collisdeterministic', getdatabaseencoding(),
	coalesce(d ->> 'datcollate', c ->> 'collcollate'), coalesce(d ->> 'datctype', c ->> 'collctype'), coalesce(d ->> 'datlocale', c ->> 'colllocale')
FROM (SELECT to_json(c), (SELECT to_json(d) FROM pg_database d WHERE datname = current_database() AND c.collprovider = 'd') FROM pg_collation c WHERE oid = $1) r (c, d)`

var (
	asciiLocale = regexp.MustCompile(`^(C|POSIX)$`)
	utf8Locale  = regexp.MustCompile(`(?i)^C\.UTF-?8$`)
	// In these languages, the C library does not pair I with i.
	dottedLocale = regexp.MustCompile(`^(tr|az|crh|ku|tt)_|^Turkish|^tr-`)
)

func collationOf(provider, deterministic, encoding, collate, ctype, builtin string) (c collation) {
	if c.equalBytes = deterministic != "false"; provider == "b" {
		collate, ctype = "C", builtin
	} else if provider != "c" { // ICU maps whole words, as ß to SS
		return c
	}
	byCodePoint := slices.Contains([]string{"UTF8", "LATIN1", "SQL_ASCII"}, encoding)
	c.orderedBytes = byCodePoint && (asciiLocale.MatchString(collate) || utf8Locale.MatchString(collate))
	switch {
	case asciiLocale.MatchString(ctype):
		c.locale = "C"
	case encoding == "UTF8" && !dottedLocale.MatchString(ctype) && (provider == "c" || utf8Locale.MatchString(ctype)):
		c.locale = "C.UTF-8"
	}
	return c
}

func (s *source) collation(ctx context.Context, oid uint32) (collation, error) {
	if c, known := s.collations[oid]; known {
		return c, nil
	}
	row, err := s.row(ctx, collationFacts, *number(oid))
	if row == nil { // it may have been dropped since
		return collation{}, err
	}
	s.collations[oid] = collationOf(row[0], row[1], row[2], row[3], row[4], row[5])
	return s.collations[oid], nil
}

// noteDifferences adds those of the collations to the differences of a source table's types.
func (s *source) noteDifferences(ctx context.Context, t *table) error {
	for i := range t.Columns {
		c := &t.Columns[i]
		if own := c.Type.sql(); !own.Elem().IsText() && own.Kind != types.JSON && own.Kind != types.JSONB || s.types[c.SourceType].enum != 0 {
			continue
		}
		rule, err := s.collation(ctx, cmp.Or(t.catalog.Collations[c.Number], defaultCollation))
		if err != nil {
			return err
		}
		var words []string
		if c.opaque() || !rule.equalBytes {
			words = append(words, differsInValue)
		}
		if !rule.orderedBytes {
			words = append(words, differsInOrder)
		}
		if rule.locale != s.vaultLocale {
			words = append(words, differsInCase)
		}
		c.Differs = strings.Join(words, ",")
	}
	rule, err := s.collation(ctx, defaultCollation)
	if err != nil || len(t.Columns) == 0 {
		return err
	}
	if !rule.orderedBytes {
		t.Columns[0].addDifference(computedOrder)
	}
	if rule.locale != s.vaultLocale {
		t.Columns[0].addDifference(computedCase)
	}
	return nil
}

func (c *column) addDifference(word string) {
	if !strings.Contains(c.Differs, word) {
		c.Differs = strings.TrimPrefix(c.Differs+","+word, ",")
	}
}

// opaque reports whether the ledger has only the text of the column's values.
func (c column) opaque() bool { return c.AsText || strings.HasPrefix(c.Differs, differsInValue) }

// withValue adds differsInValue to the words of a column.
func withValue(differs string) string {
	if strings.HasPrefix(differs, differsInValue) {
		return differs
	}
	return strings.TrimSuffix(differsInValue+","+differs, ",")
}

// comment returns the one that the column has in the ledger (docs/format.md, section 42), or nil.
func (c column) comment() *string {
	if c.AsText {
		c.Differs = withValue(c.Differs)
	}
	if c.Differs == "" {
		return nil
	}
	return new("graven:differs=" + c.Differs)
}

// markColumns plans the comments of a table whose definition was old so far. old may be nil.
func (p *plan) markColumns(old, t *table) {
	if old == nil {
		old = &table{}
	}
	if slices.EqualFunc(old.Columns, t.Columns, func(a, b column) bool {
		return a.Name == b.Name && a.Number == b.Number && a.AsText == b.AsText && a.Differs == b.Differs
	}) {
		return
	}
	for _, c := range t.Columns {
		if c.comment() != nil || slices.ContainsFunc(old.Columns, func(o column) bool { return (o.Name == c.Name || o.Number == c.Number) && o.comment() != nil }) {
			p.marks = append(p.marks, markedColumn{t.OID, c.Name})
		}
	}
}

// markedColumn is a column whose comment a plan writes.
type markedColumn struct {
	oid    uint32
	column string
}

// comments returns the statements for the marks. They follow all others, so the tables have their last names.
func (p *plan) comments() (tx ingest.Transaction) {
	for _, m := range p.marks {
		if t := p.tables[m.oid]; t != nil && !t.Left && t.column(m.column) >= 0 {
			tx = append(tx, ingest.Statement{SQL: "COMMENT ON COLUMN " + t.sqlName() + "." + ingest.Quote(m.column) + " IS " + ingest.Literal(t.Columns[t.column(m.column)].comment())})
		}
	}
	return tx
}

// untyped reports whether a column is text, and would get a better type in a first copy. now is the source's column.
func (in *ingester) untyped(c, now column) bool {
	return c.Type != now.Type || c.Enum == "" && in.src.types[c.SourceType].enum != 0
}

// marked returns a table with the differences that its columns have from those of the source.
func (in *ingester) marked(t, source *table) *table {
	t = t.clone()
	for i, c := range t.Columns {
		if now := source.numbered(c.Number); c.SourceType == now.SourceType && c.SourceModifier == now.SourceModifier {
			if t.Columns[i].Differs = now.Differs; c.AsText || in.untyped(c, now) && c.sqlType().Elem().IsText() {
				t.Columns[i].Differs = withValue(now.Differs)
			}
		}
	}
	return t
}

func (in *ingester) loadLocale(ctx context.Context) error {
	return in.db.Query(ctx, func(row []*string) error { in.src.vaultLocale = *row[0]; return nil }, "SELECT current_setting('lc_ctype')")
}

// adoptLocale gives the vault the letter case of the source, unless it has tables whose answers would change.
func (in *ingester) adoptLocale(ctx context.Context) error {
	rule, err := in.src.collation(ctx, defaultCollation)
	if err != nil || rule.locale == "" || rule.locale == in.src.vaultLocale {
		return err
	}
	rows, err := in.db.Rows(ctx, `SELECT current_database() WHERE NOT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'v') AND nspname NOT IN ('pg_catalog', 'information_schema', 'graven') AND relname <> ALL (string_to_array($1, ' ')))`, new(strings.Join(ownTables, " ")))
	if err != nil || len(rows) == 0 {
		return err
	}
	p := in.state.plan(stepDefinition)
	p.add("ALTER DATABASE " + ingest.Quote(*rows[0][0]) + " SET lc_ctype = " + ingest.Literal(&rule.locale))
	// Under a grant on single tables, the columns are marked instead.
	if err := in.commit(ctx, p); err != nil && !errors.Is(err, base.ErrDenied) && sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
		return err
	}
	return in.loadLocale(ctx)
}
