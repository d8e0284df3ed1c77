package sql

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// series writes random statements about tables that it makes up itself.
type series struct {
	generator
	tables     []randomTable // as PostgreSQL has them now
	stale      bool          // they are others now
	names      int           // that were given
	savepoints []string
	text       []string // what was run
	refused    int      // statements that are not supported here
	over       bool     // the two are not in the same state any more, and are not to be

	computedKeys bool                  // some table has a unique index that is partial or on an expression
	past         map[string][]snapshot // by PostgreSQL's oid of the table
	remembered   uint64                // the record of the last snapshots
}

type randomTable struct {
	name    string
	columns []randomColumn
	keys    [][]string // columns that are unique
	indexes [][]string // columns of all indexes
	named   []string   // indexes by their names
	rules   []string   // constraints by their names
	primary string     // the name of its primary key; empty: it has none
	links   []randomLink
	rows    int
}

type randomColumn struct {
	name, kind string
	wanted     bool // it is NOT NULL, and has no default
}

// randomLink is a foreign key, and what it may refer to now.
type randomLink struct {
	columns []string
	to      string // a table
	refs    []string
	keys    [][]string
}

// statement is a random one.
type statement struct {
	text string
	many bool // several rows may be wrong, each in its way
	// Rows may give each other their keys. Whether PostgreSQL comes upon one that is still taken depends on how they
	// lie there; and so it does whether it finds the row that one of the same table refers to, or not yet.
	keys, loop bool
}

// must asks what cannot go wrong, and gives the values of the rows.
func (o *oracle) must(t *testing.T) func(text string) [][]string {
	return func(text string) (out [][]string) {
		rows, err := o.run(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range rows {
			out = append(out, strings.Split(r, "|"))
		}
		return out
	}
}

// look reads what tables there are now.
func (s *series) look(ask func(text string) [][]string) {
	s.tables, s.stale, s.computedKeys = nil, false, false
	for _, r := range ask("SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull AND NOT atthasdef FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid WHERE relnamespace IN ('public'::regnamespace, 'annex'::regnamespace) AND relkind = 'r' AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY 1, attnum") {
		if n := len(s.tables); n == 0 || s.tables[n-1].name != r[0] {
			s.tables = append(s.tables, randomTable{name: r[0]})
		}
		last := &s.tables[len(s.tables)-1]
		last.columns = append(last.columns, randomColumn{r[1], randomKind(r[2]), r[3] == "t"})
	}
	at := func(name string) *randomTable {
		return &s.tables[slices.IndexFunc(s.tables, func(t randomTable) bool { return t.name == name })]
	}
	for _, r := range ask("SELECT indrelid::regclass, indexrelid::regclass, indisunique, (SELECT string_agg(attname, ',' ORDER BY n) FROM unnest(indkey) WITH ORDINALITY AS k(c, n) JOIN pg_attribute ON attrelid = indrelid AND attnum = c), indpred IS NULL AND indexprs IS NULL, indisprimary FROM pg_index JOIN pg_class c ON c.oid = indrelid WHERE relnamespace IN ('public'::regnamespace, 'annex'::regnamespace) ORDER BY 2") {
		t, columns := at(r[0]), strings.Split(r[3], ",")
		if t.named = append(t.named, r[1]); r[4] == "f" {
			s.computedKeys = s.computedKeys || r[2] == "t"
			continue
		}
		if t.indexes = append(t.indexes, columns); r[5] == "t" {
			t.primary = r[1]
		}
		if r[2] == "t" {
			t.keys = append(t.keys, columns)
		}
	}
	for _, r := range ask("SELECT conrelid::regclass, conname FROM pg_constraint WHERE conrelid > 0 AND connamespace IN ('public'::regnamespace, 'annex'::regnamespace) ORDER BY 2") {
		at(r[0]).rules = append(at(r[0]).rules, r[1])
	}
	names := func(key string) string {
		return "(SELECT string_agg(attname, ',' ORDER BY n) FROM unnest(" + key + ") WITH ORDINALITY AS k(c, n) JOIN pg_attribute ON attrelid = " + map[string]string{"conkey": "conrelid", "confkey": "confrelid"}[key] + " AND attnum = c)"
	}
	for _, r := range ask("SELECT conrelid::regclass, confrelid::regclass, " + names("conkey") + ", " + names("confkey") + " FROM pg_constraint WHERE contype = 'f' ORDER BY conname") {
		at(r[0]).links = append(at(r[0]).links, randomLink{columns: strings.Split(r[2], ","), to: r[1], refs: strings.Split(r[3], ",")})
	}
	s.count(ask)
}

// count reads how many rows there are, and what foreign keys may name.
func (s *series) count(ask func(text string) [][]string) {
	for _, t := range s.tables {
		for i := range t.links {
			l := &t.links[i]
			l.keys = ask("SELECT quote_nullable(" + strings.Join(l.refs, "), quote_nullable(") + ") FROM " + l.to + " ORDER BY 1 LIMIT 9")
		}
	}
	for i := range s.tables {
		s.tables[i].rows, _ = strconv.Atoi(ask("SELECT count(*) FROM " + s.tables[i].name)[0][0])
	}
}

// typeErrors are the codes for a new type that a check or a foreign key stands against.
var typeErrors = []string{sqlstate.UndefinedFunction, sqlstate.DatatypeMismatch}

// both runs a statement here and there, and says how the answers differ.
func (s *series) both(k *kit, o *oracle, st statement) string {
	s.text = append(s.text, st.text)
	ours, tag, err := run(k.Session, st.text)
	if codeOf(err) == sqlstate.FeatureNotSupported {
		s.refused++
		s.text[len(s.text)-1] = "-- refused: " + st.text
		if o.conn.TxStatus() == 'I' {
			return ""
		}
		return s.both(k, o, statement{text: "ROLLBACK"})
	}
	theirs, theirTag, theirErr := o.ask(st.text)
	s.stale = s.stale || slices.Contains([]string{"ROLLBACK", "CREATE", "ALTER", "DROP"}, strings.Fields(theirTag + " -")[0])
	slices.Sort(ours)
	slices.Sort(theirs)
	code, theirCode := codeOf(err), codeOf(theirErr)
	data := func(code string) bool { return code != "" && slices.Contains([]string{"21", "22", "23"}, code[:2]) }
	switch {
	case theirCode == "55006" || err == nil && theirCode == sqlstate.DependentObjects && strings.Contains(st.text, "DROP CONSTRAINT"):
		// A foreign key rests here on any unique key over its columns, and a table may change while one waits for the COMMIT.
		s.over = true
		return ""
	case theirCode == sqlstate.UndefinedFunction && code != theirCode && strings.Count(theirErr.Error(), "[]") == 2:
		s.over = true // a documented difference: arrays with different element types can be compared here
		return ""
	case st.many && data(code) && theirCode == sqlstate.DatatypeMismatch:
		return "" // one value is too long and another has the wrong type, and each has found another one first
	case err == nil && (st.keys && theirCode == sqlstate.UniqueViolation || st.loop && theirCode == sqlstate.ForeignKeyViolation):
		k.Fail()
		return ""
	case strings.Contains(st.text, " TYPE ") && slices.Contains(typeErrors, code) && slices.Contains(typeErrors, theirCode):
		return "" // there are several reasons to refuse the new type, and each has found another one first
	case code != theirCode && !(st.many && data(code) && data(theirCode)),
		err == nil && (tag != theirTag || !slices.Equal(ours, theirs)):
		return "ours:   " + tag + " " + show(ours, err) + "\ntheirs: " + theirTag + " " + show(theirs, theirErr)
	case k.Status() != o.conn.TxStatus():
		return fmt.Sprintf("the transaction's status is %c, and there it is %c", k.Status(), o.conn.TxStatus())
	}
	return ""
}

// step runs the next statement.
func (s *series) step(t *testing.T, k *kit, o *oracle) string {
	st := s.next(k.Status())
	if k.Status() != 'E' && len(s.tables) > 1 && s.IntN(6) == 0 && !strings.HasPrefix(st.text, "SAVEPOINT") {
		st = s.migration()
	}
	st.keys = st.keys || s.computedKeys && strings.Contains(st.text, " SET ") && !strings.HasPrefix(st.text, "ALTER") && !strings.HasPrefix(st.text, "CREATE")
	alone := st.keys && k.Status() == 'I'
	if alone { // so that it can be undone where it works here alone
		if d := s.both(k, o, statement{text: "BEGIN"}); d != "" {
			return d
		}
	}
	if d := s.both(k, o, st); d != "" {
		return d
	}
	if alone && k.Status() != 'I' {
		if d := s.both(k, o, statement{text: "COMMIT"}); d != "" {
			return d
		}
	}
	if k.Status() != 'E' && s.stale {
		s.look(o.must(t))
	}
	if !s.over {
		s.remember(t, k, o)
	}
	return ""
}

// compare reads all tables, and by their indexes too.
func (s *series) compare(k *kit, o *oracle) string {
	for _, t := range s.tables {
		queries := []string{"SELECT * FROM " + t.name}
		for _, x := range t.indexes {
			i := slices.IndexFunc(t.columns, func(c randomColumn) bool { return c.name == x[0] })
			queries = append(queries, "SELECT * FROM "+t.name+" WHERE "+x[0]+s.one(" = ", " > ", " <= ")+s.value(t.columns[i].kind), "SELECT "+strings.Join(x, ", ")+" FROM "+t.name+" ORDER BY "+strings.Join(x, ", ")+", "+strings.Join(x, "::text, ")+"::text")
		}
		for _, l := range t.links {
			queries = append(queries, "SELECT c.*, p.* FROM "+t.name+" AS c "+s.one("JOIN", "LEFT JOIN", "FULL JOIN")+" "+l.to+" AS p ON (c."+strings.Join(l.columns, ", c.")+") = (p."+strings.Join(l.refs, ", p.")+")")
		}
		for _, q := range queries {
			if d := differs(k, o, q); d != "" {
				return d
			}
		}
	}
	return ""
}

// entries says where the indexes of the ledger are not what its rows make them.
func (k *kit) entries() string {
	r := tables.NewReader(tables.Stored(k.vault.View()), false)
	c, err := tables.ReadCatalog(r)
	for _, t := range c.Tables.All() {
		if err == nil {
			_, err = k.checkTable(r, c, t)
		}
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// TestRandomSchemas makes random tables and changes them, here and in PostgreSQL, and then asks for the past of
// each. GRAVEN_SEED says which series is the first one.
func TestRandomSchemas(t *testing.T) {
	tally.FromCI(t)
	n := tally.RareCases(5, 10, 40, 1000)
	first := 1 + tally.FirstSeed(uint64(n))
	if text := os.Getenv("GRAVEN_SEED"); text != "" {
		first, _ = strconv.ParseUint(text, 10, 64)
	}
	o := newOracle(t)
	all, refused, wrong := 0, 0, 0
	for seed := first; seed < first+uint64(n) && wrong < 4; seed++ {
		right := t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			if _, err := o.run("ROLLBACK; DROP SCHEMA IF EXISTS public, annex CASCADE; CREATE SCHEMA public"); err != nil {
				t.Fatal(err)
			}
			k := newKit(t)
			s := &series{generator: generator{rand.New(rand.NewPCG(seed, 6))}, past: map[string][]snapshot{}}
			for _, text := range randomSetup() {
				k.must(text)
				o.must(t)(text)
			}
			defer func() {
				if t.Failed() {
					t.Logf("after\n%s;", strings.Join(s.text, ";\n"))
				}
			}()
			defer func() { all, refused = all+len(s.text), refused+s.refused }()
			for i := range 100 {
				d := s.step(t, k, o)
				if s.over {
					break
				}
				if d == "" && i%5 == 4 && k.Status() != 'E' {
					s.count(o.must(t))
					d = s.compare(k, o)
				}
				if d == "" && i == 99 {
					d = k.entries()
				}
				if d != "" {
					t.Fatal(d)
				}
			}
			s.checkPast(t, k)
		})
		if !right {
			wrong++
		}
	}
	o.must(t)("ROLLBACK; DROP SCHEMA IF EXISTS annex CASCADE")
	t.Logf("%d statements, %d of them refused", all, refused)
	if refused > all/10 {
		t.Errorf("%d of %d statements are refused", refused, all)
	}
}
