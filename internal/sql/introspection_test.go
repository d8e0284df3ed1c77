package sql

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/types"
	"graven/internal/testkit/tally"
)

// statements reads those of a file.
func statements(t *testing.T, name string) (list []string) {
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range strings.Split(string(text), ";\n") {
		if one = strings.TrimSpace(one); one != "" {
			list = append(list, one)
		}
	}
	return list
}

// TestIntrospection runs what Grafana, Metabase and others send, in both. Here nothing may be refused, and the columns
// must have the same names and types too.
func TestIntrospection(t *testing.T) {
	tally.FromCI(t)
	k, o := newKit(t), newOracle(t)
	var err error
	// The database and who asks have the names that they have in PostgreSQL.
	if k.db, err = Open(Vault{k.vault}, Options{Rand: rand.Reader, Now: time.Now, Name: "postgres"}); err != nil {
		t.Fatal(err)
	}
	k.Session = k.session("postgres")
	if err := k.Configure(listHistory, "off"); err != nil { // PostgreSQL has no such schema
		t.Fatal(err)
	}
	list := statements(t, "introspection.sql")
	for _, one := range list {
		ours, err := answer(k.Session, one)
		theirs, theirErr := o.answer(one)
		if !wholeOrder.MatchString(one) {
			slices.Sort(ours)
			slices.Sort(theirs)
		}
		if theirErr != nil {
			t.Errorf("%s\n  PostgreSQL refuses it: %v", one, theirErr)
		} else if err != nil || !slices.Equal(ours, theirs) {
			t.Errorf("%s\n  ours:   %s\n  theirs: %s", one, show(ours, err), show(theirs, nil))
		}
	}
	if len(list) < 100 {
		t.Errorf("only %d statements were there", len(list))
	}

	// JDBC sends values beside the statement, and says what type they have: a long is a bigint, and a text may be anything.
	const long, number, text = 20, 23, 1043
	for _, x := range []struct {
		text string
		args []string
		oids []uint32
	}{
		{"SELECT quote_ident($1)", []string{"a b"}, []uint32{text}},
		{"SELECT table_name FROM information_schema.tables WHERE table_schema = $1 AND table_type IN ('BASE TABLE', 'VIEW') ORDER BY table_name", []string{"public"}, []uint32{0}},
		{"SELECT column_name, is_generated = $1 AS g FROM information_schema.columns c WHERE c.table_schema IN ($2, $3) AND c.table_name IN ($4) ORDER BY ordinal_position", []string{"ALWAYS", "public", "x", "orders"}, []uint32{text, text, text, text}},
		{"SELECT c.relname FROM pg_catalog.pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = COALESCE($1, current_schema()) AND c.relname = $2", []string{"public", "orders"}, []uint32{text, text}},
		{"SELECT c.relname FROM pg_catalog.pg_class c WHERE c.relnamespace=$1 AND c.relkind not in ('i','I','c')", []string{"1"}, []uint32{long}},
		{"SELECT a.attname FROM pg_catalog.pg_attribute a WHERE a.attrelid=$1 ORDER BY a.attnum", []string{"1"}, []uint32{long}},
		{"select pg_catalog.pg_get_indexdef($1, $2, true)", []string{"1", "1"}, []uint32{long, number}},
		{"SELECT pg_catalog.pg_get_constraintdef($1)", []string{"1"}, []uint32{long}},
		{"SELECT datname FROM pg_catalog.pg_database db WHERE datname=$1", []string{"postgres"}, []uint32{text}},
		{"SELECT id FROM orders WHERE placed >= $1 AND placed < $2 ORDER BY id", []string{"2026-01-05 00:00:00+00", "2026-03-01 00:00:00+00"}, []uint32{0, 0}},
		{"SELECT id FROM orders WHERE CAST(placed AS date) = $1 OR shipped BETWEEN $2 AND $3 ORDER BY id", []string{"2026-02-11", "2026-01-01", "2026-01-31 23:59:59"}, []uint32{0, 0, 0}},
		{"SELECT id FROM orders WHERE LOWER(state) LIKE $1 AND total > $2 AND id <> $3 AND weight < $4 ORDER BY id", []string{"%se%", "5.5", "9", "7"}, []uint32{text, 1700, long, 701}},
		{"SELECT substring(name FROM $1), split_part(name, $2, $3), (notes#>> (array[$4]::text[]))::text FROM customers ORDER BY id", []string{"[aeiou].", "a", "1", "city"}, []uint32{text, text, number, text}},
		{"SELECT timezone($1, placed), date_trunc('month', placed + (INTERVAL '1 day')) FROM orders ORDER BY id LIMIT $2", []string{"Asia/Tokyo", "2"}, []uint32{text, number}},
	} {
		ours, err := answerWith(k.Session, x.text, x.args, x.oids)
		theirs, theirErr := o.answerWith(x.text, x.args, x.oids)
		if err != nil || theirErr != nil || !slices.Equal(ours, theirs) {
			t.Errorf("%s %q\n  ours:   %s\n  theirs: %s", x.text, x.args, show(ours, err), show(theirs, theirErr))
		}
	}

	// The functions that are there for such programs, at their edges.
	for _, one := range statements(t, "introspection-functions.sql") {
		if d := differs(k, o, one); d != "" {
			t.Error(d)
		}
	}

	// Programs read columns of catalogues by name, and expect all of them.
	for name, table := range pgcatalog.Tables() {
		all := "SELECT * FROM " + table.Schema + "." + name + " LIMIT 0"
		ours, err := answer(k.Session, all)
		if err != nil {
			t.Errorf("%s: %v", all, err)
			continue
		}
		theirs, err := o.answer(all)
		if err != nil {
			t.Errorf("%s: PostgreSQL: %v", all, err)
			continue
		}
		there := map[string]bool{}
		for _, column := range strings.Split(ours[0][1:], "|") {
			there[strings.Split(column, ":")[0]] = true
		}
		for _, column := range strings.Split(theirs[0][1:], "|") {
			if !there[strings.Split(column, ":")[0]] {
				t.Errorf("%s.%s has no column %s", table.Schema, name, column)
			}
		}
	}
}

// answer gives the columns of a statement, with the numbers of their types, and its rows.
func answer(s *Session, text string) ([]string, error) {
	list, err := Parse(text)
	if err != nil {
		return nil, err
	}
	p, err := s.Prepare(list[0], nil)
	if err != nil {
		return nil, err
	}
	var head []string
	for _, c := range p.Columns() {
		head = append(head, fmt.Sprintf("%s:%d", c.Name, c.Type.OID()))
	}
	if err := p.Close(); err != nil {
		return nil, err
	}
	rows, _, err := run(s, text)
	return append([]string{heading(head)}, rows...), err
}

// heading comes before all rows when they are sorted. SHOW names its column as the setting is written in PostgreSQL's
// code, so case does not count.
func heading(names []string) string { return " " + strings.ToLower(strings.Join(names, "|")) }

// answerWith gives the rows of a statement with parameters, whose types are given as far as they are not 0.
func answerWith(s *Session, text string, args []string, oids []uint32) (rows []string, err error) {
	list, err := Parse(text)
	if err != nil {
		return nil, err
	}
	var given []types.Type
	for _, oid := range oids {
		t, _ := types.ByOID(oid)
		given = append(given, t)
	}
	p, err := s.Prepare(list[0], given)
	if err != nil {
		return nil, err
	}
	in := make([]any, len(args))
	for i, a := range args {
		if in[i], err = types.Parse(p.Params()[i], a); err != nil {
			return nil, err
		}
	}
	_, err = p.Run(s.ctx, in, func(row []any) error {
		var parts []string
		for i, v := range row {
			if v == nil {
				parts = append(parts, `\N`)
				continue
			}
			parts = append(parts, types.Format(p.Columns()[i].Type, v))
		}
		rows = append(rows, strings.Join(parts, "|"))
		return nil
	})
	return rows, errors.Join(err, p.Close())
}

func (o *oracle) answerWith(text string, args []string, oids []uint32) (rows []string, err error) {
	var in [][]byte
	for _, a := range args {
		in = append(in, []byte(a))
	}
	r := o.conn.ExecParams(context.Background(), text, in, oids, nil, nil).Read()
	for _, row := range r.Rows {
		var parts []string
		for _, v := range row {
			if v == nil {
				v = []byte(`\N`)
			}
			parts = append(parts, string(v))
		}
		rows = append(rows, strings.Join(parts, "|"))
	}
	return rows, r.Err
}

func (o *oracle) answer(text string) ([]string, error) {
	all := o.conn.Exec(context.Background(), text)
	var head, rows []string
	if all.NextResult() {
		r := all.ResultReader()
		for _, f := range r.FieldDescriptions() {
			head = append(head, fmt.Sprintf("%s:%d", f.Name, f.DataTypeOID))
		}
		for r.NextRow() {
			var parts []string
			for _, v := range r.Values() {
				if v == nil {
					v = []byte(`\N`)
				}
				parts = append(parts, string(v))
			}
			rows = append(rows, strings.Join(parts, "|"))
		}
	}
	return append([]string{heading(head)}, rows...), all.Close()
}
