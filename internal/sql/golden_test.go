package sql

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

var update = flag.Bool("update", false, "write the golden files")

const vectors = "../../testdata/format/sql"

// goldenKey is a value as it stands in a key.
type goldenKey struct {
	Type  string  `json:"type"`
	Value *string `json:"value"` // as rows have it; null: NULL
	Key   string  `json:"key"`
}

// goldenTables is all that the space of SQL has, and what it means.
type goldenTables struct {
	Statements []string      `json:"statements"`
	Entries    []goldenEntry `json:"entries"`
	Tables     []goldenTable `json:"tables"`
}

type goldenEntry struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

type goldenTable struct {
	Name    string      `json:"name"`
	Columns []string    `json:"columns"` // names and types
	Rows    [][]*string `json:"rows"`
}

// goldenRows is a file of rows with their proof, and what a reader must make of it.
type goldenRows struct {
	What string      `json:"what"`
	File string      `json:"file"`
	Rows [][]*string `json:"rows"` // null: it is refused
}

func typeOf(t *testing.T, name string) types.Type {
	t.Helper()
	x, err := syntax.ParseExpr("null::" + name)
	if err != nil {
		t.Fatal(err)
	}
	return x.(*syntax.Cast).Type
}

func readGolden(t *testing.T, name string, into any) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(vectors, name))
	if err == nil {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func writeGolden(t *testing.T, name string, what any) {
	t.Helper()
	var b bytes.Buffer
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false)
	out.SetIndent("", "\t")
	err := out.Encode(what)
	if err == nil {
		err = os.WriteFile(filepath.Join(vectors, name), b.Bytes(), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestGoldenKeys: each value has one spelling in keys.
func TestGoldenKeys(t *testing.T) {
	var list []goldenKey
	if *update {
		for _, x := range []struct{ typ, values string }{
			{"integer", "0,1,9,10,42,-1,-9,-10,-42,-100,2147483647"},
			{"bigint", "9223372036854775807,-9223372036854775808"},
			{"numeric", "0,0.00,1,10,12.50,100.5,0.05,0.001,-0.001,-0.05,-1,-10,-12.5,-99.9,12345678901234567890.123"},
			{"real", "0.1,-0.1,1e+20"},
			{"double precision", "0,-0,1,1.5,-2.25,0.1,1e+20,Infinity,-Infinity"},
			{"text", ",a,a b,a!,\x01!\x22,é,~,'"},
			{"character varying(3)", "abc"},
			{"bytea", `\x,\x00ff`},
			{"uuid", "0189d5a0-1111-7222-8333-444455556666"},
			{"date", "2026-01-02,0001-01-01,9999-12-31"},
			{"timestamp without time zone", "2026-01-02 03:04:05.25,2026-01-02 03:04:00,0099-12-31 23:59:59.999999"},
			{"timestamp with time zone", "2026-01-02 03:04:05.25+00"},
			{"time without time zone", "00:00:00,03:04:05.5,24:00:00"},
			{"boolean", "t,f"},
			// Version 3 adds these.
			{"numeric", "-Infinity,Infinity,NaN"},
			{"real", "NaN"},
			{"double precision", "NaN"},
			{"interval", "-infinity,infinity"},
			{"date", "-infinity,4714-11-24 BC,0044-03-15 BC,10000-01-01,5874897-12-31,infinity"},
			{"timestamp without time zone", "-infinity,0001-12-31 23:00:00.5 BC,294276-12-31 00:00:00"},
			{"timestamp with time zone", "0044-03-15 12:00:00+00 BC,10000-01-01 00:00:00+00,infinity"},
		} {
			for _, value := range strings.Split(x.values, ",") {
				list = append(list, goldenKey{Type: x.typ, Value: &value})
			}
		}
		list = append(list, goldenKey{Type: "text"}, goldenKey{Type: "integer"})
	} else {
		readGolden(t, "keys.json", &list)
	}
	if len(list) < 50 {
		t.Fatalf("there are %d vectors", len(list))
	}
	for i, x := range list {
		typ := typeOf(t, x.Type)
		var v any
		if x.Value != nil {
			var err error
			if v, err = types.Parse(typ, *x.Value); err != nil {
				t.Fatal(err)
			}
			if text := types.Format(typ, v); text != *x.Value {
				t.Errorf("%s %q is shown as %q", x.Type, *x.Value, text)
			}
		}
		key, err := types.AppendKey(nil, typ, v)
		if err != nil {
			t.Fatal(err)
		}
		if list[i].Key = string(key); !*update && string(key) != x.Key {
			t.Errorf("%s %v is spelled %q, wanted %q", x.Type, v, key, x.Key)
		}
	}
	if *update {
		writeGolden(t, "keys.json", list)
	}
}

// steady gives the same bytes each time.
type steady byte

func (s *steady) Read(p []byte) (int, error) {
	for i := range p {
		*s = *s*5 + 1
		p[i] = byte(*s)
	}
	return len(p), nil
}

func (k *kit) space() (list []goldenEntry) {
	r := tables.NewReader(tables.Stored(k.vault.View()), false)
	for it, err := range r.Scan(nil, nil, false) {
		if err != nil {
			k.t.Fatal(err)
		}
		text, err := r.Text(it)
		if err != nil {
			k.t.Fatal(err)
		}
		list = append(list, goldenEntry{string(it.Key), string(text)})
	}
	return list
}

func (k *kit) tables(t *testing.T) (list []goldenTable) {
	for _, name := range k.must(`SELECT oid::regclass::text FROM pg_class WHERE relkind = 'r' AND relnamespace::regnamespace::text IN ('public', 'books') ORDER BY 1`) {
		one := goldenTable{Name: name}
		parsed, err := Parse("SELECT * FROM " + name)
		if err != nil {
			t.Fatal(err)
		}
		p, err := k.Prepare(parsed[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range p.Columns() {
			one.Columns = append(one.Columns, c.Name+" "+c.Type.String())
		}
		if _, err := p.Run(t.Context(), nil, func(row []any) error {
			out := make([]*string, len(row))
			for i, v := range row {
				if v != nil {
					text := types.Format(p.Columns()[i].Type, v)
					out[i] = &text
				}
			}
			one.Rows = append(one.Rows, out)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
		list = append(list, one)
	}
	return list
}

// goldenStatements2 use what version 2 of the format adds.
var goldenStatements2 = []string{
	`CREATE SCHEMA books`,
	`COMMENT ON SCHEMA books IS 'accounts'`,
	`CREATE EXTENSION pgcrypto`,
	`CREATE TYPE books.side AS ENUM ('debit', 'credit')`,
	`CREATE DOMAIN cents AS bigint NOT NULL DEFAULT 0 CHECK (VALUE >= 0)`,
	`CREATE TABLE books.entry (id serial PRIMARY KEY, side books.side DEFAULT 'debit'::books.side, amount cents, memo text, doc jsonb) WITH (fillfactor = 90)`,
	`CREATE UNIQUE INDEX ON books.entry (lower(memo)) WHERE amount > 0`,
	`CREATE INDEX ON books.entry (side DESC, memo text_pattern_ops) INCLUDE (amount)`,
	`CREATE INDEX ON books.entry USING gin (doc)`,
	`COMMENT ON COLUMN books.entry.memo IS 'why'`,
	`INSERT INTO books.entry (side, amount, memo) VALUES ('credit', 5, 'Rent'), (DEFAULT, DEFAULT, 'Rent')`,
	`CREATE TABLE visits (ip inet PRIMARY KEY, net cidr, stay interval UNIQUE, grid int[], m text)`,
	`INSERT INTO visits VALUES ('10.0.0.9', NULL, NULL, NULL, NULL)`,
	`TRUNCATE visits`,
	`INSERT INTO visits VALUES ('10.0.0.1/8', '10.0.0.0/8', '1 day 00:00:01.5', '{{1,2},{3,4}}', '007'), ('::1', NULL, NULL, NULL, NULL)`,
	`ALTER TABLE visits ALTER m TYPE int USING m::int`,
	`ALTER TABLE visits ADD COLUMN entry int REFERENCES books.entry`,
	`UPDATE visits SET entry = 1 WHERE m = 7`,
}

var goldenDefaults = []string{
	`CREATE TABLE payments (id int PRIMARY KEY)`,
	`INSERT INTO payments VALUES (1)`,
	`ALTER TABLE payments ADD approved boolean DEFAULT true`,
	`CREATE TABLE later (id int PRIMARY KEY)`,
}

// TestGoldenTables: these statements make these keys and values, and they mean these tables.
func TestGoldenTables(t *testing.T) {
	t.Run("version 1", func(t *testing.T) {
		// The vector is what release 0.1.0 wrote. A rewrite now leaves a mark in the definition, so only the statements before
		// the first one are run, and they must still write what the vector has.
		var want goldenTables
		readGolden(t, "tables.json", &want)
		if len(want.Entries) < 30 || len(want.Tables) != 3 {
			t.Fatalf("there are %d entries and %d tables", len(want.Entries), len(want.Tables))
		}
		readsGolden(t, want)
		view := &want.Entries[slices.IndexFunc(want.Entries, func(e goldenEntry) bool { return e.Key == "/view 'tall " })]
		view.Value = strings.TrimSuffix(view.Value, "}") + sourcesOfTall + "}"
		want.Entries[0].Value = strings.TrimSuffix(want.Entries[0].Value, "}") + `,"numberedDefaults":true}`
		const lastTable = "a6 " // the one that is rewritten
		rest := func(list []goldenEntry) string {
			return fmt.Sprint(slices.DeleteFunc(list, func(e goldenEntry) bool {
				return strings.HasPrefix(e.Key, lastTable+"a0 ") || e.Key == "/table 'items " || e.Key == "/table 'things "
			}))
		}
		if got, want := rest(writesGolden(t, want.Statements[:len(want.Statements)-2]).Entries), rest(want.Entries); got != want {
			t.Errorf("written are\n%s\nwanted\n%s", got, want)
		}
	})
	t.Run("rows that were replaced in version 1", func(t *testing.T) { // frozen, because no statement writes that
		var want goldenTables
		if readGolden(t, "replaced.json", &want); len(want.Tables) != 2 {
			t.Fatalf("there are %d tables", len(want.Tables))
		}
		readsGolden(t, want)
	})
	for file, statements := range map[string][]string{"tables2.json": goldenStatements2, "tables3.json": goldenStatements3, "defaults.json": goldenDefaults} {
		t.Run(file, func(t *testing.T) {
			now := writesGolden(t, statements)
			if *update {
				writeGolden(t, file, now)
			}
			var want goldenTables
			readGolden(t, file, &want)
			if got, want := fmt.Sprint(now.Entries), fmt.Sprint(want.Entries); got != want || len(now.Tables) != 2 {
				t.Errorf("written are\n%s\nwanted\n%s", got, want)
			}
			readsGolden(t, want)
		})
	}
}

// writesGolden runs statements in the locale C, with a fixed clock and fixed randomness.
func writesGolden(t *testing.T, statements []string) goldenTables {
	k := newKitInC(t)
	k.db.opts.Rand, k.db.opts.Now = new(steady), func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) }
	for _, text := range statements {
		k.must(text)
	}
	return goldenTables{statements, k.space(), k.tables(t)}
}

// readsGolden requires that the entries of a vector alone give its tables.
func readsGolden(t *testing.T, want goldenTables) {
	other := newKit(t) // who reads them alone
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	for _, e := range want.Entries {
		tx.Put([]byte(e.Key), vault.Bytes([]byte(e.Value)), vault.PutOptions{})
	}
	if _, err := other.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	got, err1 := json.Marshal(other.tables(t))
	wanted, err2 := json.Marshal(want.Tables)
	if err1 != nil || err2 != nil || !bytes.Equal(got, wanted) {
		t.Errorf("read are\n%s\nwanted\n%s", got, wanted)
	}
}

// TestGoldenRows: a file that proves rows, and what was done to it.
func TestGoldenRows(t *testing.T) {
	var list struct {
		VKey  string       `json:"vkey"`
		Files []goldenRows `json:"files"`
	}
	if *update {
		k := newKit(t)
		k.must(`CREATE TABLE orders (id int PRIMARY KEY, name text, price numeric(6,2)); INSERT INTO orders VALUES (1, 'pears', 3.20), (2, NULL, 4), (3, 'figs', 9.99), (7, 'plums', 0)`)
		list.VKey = k.vault.VKeys()[0]
		ask := func(query string) string { return k.must("SELECT graven_prove($1)", query)[0] }
		file := ask("SELECT * FROM orders WHERE id BETWEEN 2 AND 6")
		add := func(what, file string) { list.Files = append(list.Files, goldenRows{What: what, File: file}) }
		add("a range", file)
		add("no row", ask("SELECT * FROM orders WHERE id = 5"))
		add("all rows", ask("SELECT * FROM orders"))
		then := k.vault.View().Seq()
		k.must(`ALTER TABLE orders RENAME name TO what; DELETE FROM orders WHERE id = 3`)
		add("the past", ask(fmt.Sprintf("SELECT * FROM orders AS OF SYSTEM TIME %d WHERE id > 1", then)))
		later := ask("SELECT * FROM orders WHERE id BETWEEN 2 AND 6")
		row2, row3 := "row {\"id\":\"2\",\"price\":\"4.00\"}\n", "row {\"id\":\"3\",\"name\":\"figs\",\"price\":\"9.99\"}\n"
		for _, x := range [][3]string{
			{"a row is missing", row2, ""},
			{"a row is there twice", row2, row2 + row2},
			{"the rows change places", row2 + row3, row3 + row2},
			{"another price", "9.99", "9.98"},
			{"a value in place of NULL", `"price":"4.00"`, `"name":"","price":"4.00"`},
			{"a column has another name", `"name":"price"`, `"name":"cost"`},
			{"a column has another type", `numeric(6,2)`, `integer`},
			{"the table has another name", `"name":"orders"`, `"name":"debts"`},
			{"a row of another range", row3, row3 + "row {\"id\":\"7\",\"name\":\"plums\",\"price\":\"0.00\"}\n"},
			{"another version", "graven-rows 1", "graven-rows 2"},
			{"no rows at all", row2 + row3, ""},
		} {
			lie := strings.Replace(file, x[1], x[2], 1)
			if lie == file {
				t.Fatalf("%s: %q is not in the file", x[0], x[1])
			}
			add(x[0], lie)
		}
		add("the table of one moment, the rows of another", file[:strings.Index(file, "\nrows ")]+later[strings.Index(later, "\nrows "):])
		add("more stands behind the end", file+"\n")
	} else {
		readGolden(t, "rows.json", &list)
	}
	v, err := proof.NewVerifier(list.VKey)
	if err != nil {
		t.Fatal(err)
	}
	right := 0
	for i, x := range list.Files {
		r, err := proven.Verify(v, []byte(x.File))
		switch {
		case *update && err == nil:
			if list.Files[i].Rows = r.Rows; r.Rows == nil {
				list.Files[i].Rows = [][]*string{}
			}
		case err == nil && x.Rows == nil:
			t.Errorf("%s: it is believed", x.What)
		case err != nil && x.Rows != nil:
			t.Errorf("%s: %v", x.What, err)
		case err == nil:
			if got, want := fmt.Sprint(lines(r.Rows)), fmt.Sprint(lines(x.Rows)); got != want {
				t.Errorf("%s: %s, wanted %s", x.What, got, want)
			}
		}
		if err == nil {
			right++
		}
	}
	if right != 4 || len(list.Files) < 15 {
		t.Errorf("%d files, %d of them right", len(list.Files), right)
	}
	if *update {
		writeGolden(t, "rows.json", list)
	}
}

func lines(rows [][]*string) (out [][]string) {
	for _, row := range rows {
		line := make([]string, len(row))
		for i, v := range row {
			if line[i] = "NULL"; v != nil {
				line[i] = fmt.Sprintf("%q", *v)
			}
		}
		out = append(out, line)
	}
	return out
}
