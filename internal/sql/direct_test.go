package sql

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestDirect asks simple queries without the engine and with it, which must say the same.
func TestDirect(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, n int, b bigint, s varchar(9), p numeric(6,2), d date, r real, x text NOT NULL);
		CREATE INDEX ON a (n, s); CREATE INDEX ON a (s); CREATE UNIQUE INDEX ON a (b, id); CREATE INDEX ON a (p); CREATE INDEX ON a (x, d)`)
	g := rand.New(rand.NewPCG(tally.Seed(1), 2))
	values := map[string][]string{
		"id": {"5", "$1", "17", "200", "5.0", "'9'"}, "n": {"3", "$1", "7", "NULL", "2 + 1", "3000000000"}, "b": {"4", "$1", "4::smallint"}, "s": {"'a'", "'b'", "'bb'", "''", "'a'::text"},
		"p": {"1.5", "2", "1.50", "$1"}, "d": {"'2026-01-03'", "'2026-01-02'::date + 1"}, "r": {"1.5", "0.1", "0.1::real"}, "x": {"'q'", "'r'"},
	}
	columns := []string{"id", "n", "b", "s", "p", "d", "r", "x"}
	one := func(list ...string) string { return list[g.IntN(len(list))] }
	for i := range 120 {
		k.must(fmt.Sprintf(`INSERT INTO a VALUES (%d, %s, %d, %s, %s, %s, %s, %s)`, i, one("1", "3", "7", "NULL"), i%9, one("'a'", "'b'", "'bb'", "''", "NULL"), one("1.5", "2", "NULL", "-3.25"),
			one("'2026-01-03'", "'2026-01-01'", "NULL"), one("1.5", "0.1", "NULL"), one("'q'", "'r'")))
	}
	taken, queries := 0, tally.Cases(600, 3000, 3000)
	for range queries {
		q := "SELECT " + one("*", "a.*", "id, s", "s AS n, id", "x, x, a.p") + " FROM a"
		var tests []string
		for range g.IntN(4) {
			c := one(columns...)
			v := one(values[c]...)
			switch g.IntN(6) {
			case 0:
				tests = append(tests, c+" BETWEEN "+v+" AND "+one(values[c]...))
			case 1:
				tests = append(tests, v+one(" = ", " < ", " >= ")+c)
			default:
				tests = append(tests, c+one(" = ", " = ", " < ", " <= ", " > ", " >= ")+v)
			}
		}
		if tests != nil {
			q += " WHERE " + strings.Join(tests, " AND ")
		}
		unordered := true
		if g.IntN(3) > 0 { // the last one makes it whole
			var order []string
			for range g.IntN(3) {
				order = append(order, one(columns...)+one("", " DESC", " ASC", " NULLS LAST", " DESC NULLS FIRST"))
			}
			q += " ORDER BY " + strings.Join(append(order, "a.id"+one("", " DESC")), ", ")
			if unordered = false; g.IntN(3) == 0 {
				q += one(" LIMIT 5", " LIMIT 0", " LIMIT 7 OFFSET 3", " OFFSET 2", " LIMIT NULL")
			}
		}
		var args []string
		if strings.Contains(q, "$1") {
			args = []string{one("3", "7")}
		}
		p := k.prepared(q)
		direct := p != nil && p.direct != nil
		rows, _, err := run(k.Session, q, args...)
		k.indirect = true
		want, _, wantErr := run(k.Session, q, args...)
		k.indirect = false
		if direct {
			taken++
		}
		if unordered {
			slices.Sort(rows)
			slices.Sort(want)
		}
		if codeOf(err) != codeOf(wantErr) || !slices.Equal(rows, want) {
			t.Fatalf("%s %q:\n%q %v\nthe engine:\n%q %v", q, args, rows, err, want, wantErr)
		}
	}
	if taken < queries/6 {
		t.Errorf("%d of %d queries went without the engine", taken, queries)
	}
}

func (k *kit) prepared(text string) *Prepared {
	list, err := Parse(text)
	if err != nil {
		return nil
	}
	p, err := k.Prepare(list[0], nil)
	if err != nil {
		return nil
	}
	k.t.Cleanup(func() { _ = p.Close() })
	return p
}
