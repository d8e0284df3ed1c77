package sql

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"graven/internal/sql/fastpath"
	"graven/internal/testkit/tally"
)

func TestLinearSubscripts(t *testing.T) {
	tally.FromCI(t)
	for name, query := range map[string]string{
		"stored":       "SELECT sum(a[i]) FROM t, generate_subscripts(a, 1) i",
		"series":       "SELECT sum(a[i]) FROM t, generate_series(1, array_length(a, 1)) i",
		"fixed series": "SELECT sum(a[i]) FROM t, generate_series(1, SIZE) i",
		"series first": "SELECT sum(a[i]) FROM generate_series(1, SIZE) i, t",
		"side by side": "SELECT sum(a[i] * b[i]), max(a[i] - a[i-1]) FROM t, generate_subscripts(a, 1) i",
		"slices":       "SELECT a[i:i+2], cardinality(a) - i, array_length(b, 1) FROM t, generate_subscripts(a, 1) i",
		"select list":  "SELECT a[i] FROM (SELECT a, generate_subscripts(a, 1) AS i FROM t) s",
		"correlated":   "SELECT (SELECT sum(a[i]) FROM generate_subscripts(a, 1) i) FROM t",
		"grouped":      "SELECT id % 2, sum(a[i]) FROM t, generate_subscripts(a, 1) i GROUP BY 1",
		"with":         "WITH w AS (SELECT array_agg(n) AS a FROM generate_series(1, SIZE) n) SELECT sum(a[i]) FROM w, generate_subscripts(a, 1) i",
		"history":      "SELECT sum(a[i]) FROM t_history, generate_subscripts(a, 1) i",
		"constant":     "SELECT sum(('{LIST}'::int[])[i]) FROM generate_series(1, SIZE) i",
		"parameter":    "EXECUTE picked('{LIST}')",
		"function":     "SELECT max((string_to_array(replace(s, ',', ';'), ';'))[i]) FROM t, generate_subscripts(a, 1) i",
		"subquery":     "SELECT sum(p[i]) FROM (SELECT string_to_array(s, ',')::int[] AS p FROM t) q, generate_subscripts(p, 1) i",
		"jsonb":        "SELECT j -> i, j ->> i, jsonb_array_length(j) FROM t, generate_series(0, jsonb_array_length(j) - 1) i",
	} {
		t.Run(name, func(t *testing.T) {
			requireLinear(t, 100, func(k *kit, size int) []string {
				fill := strings.NewReplacer("SIZE", strconv.Itoa(size), "LIST", strings.Repeat("1234,", size-1)+"1").Replace
				k.must(fill(`CREATE TABLE t (id int PRIMARY KEY, a int[], b numeric[], s text, j jsonb);
					INSERT INTO t SELECT id, array_agg(n + id), array_agg(n + 0.5), string_agg(n::text, ','), jsonb_agg(n + id)
					FROM generate_series(1, 2) id, generate_series(1001, 1000 + SIZE) n GROUP BY id`))
				k.must("PREPARE picked(int[]) AS SELECT sum($1[i]) FROM generate_subscripts($1, 1) i")
				return []string{fill(query)}
			})
		})
	}
}

// TestSubscriptLoops has arrays that differ in one element at most from one row to the next.
func TestSubscriptLoops(t *testing.T) {
	tally.FromCI(t)
	o, g := newOracle(t), rand.New(rand.NewPCG(1, 2))
	for typ, values := range map[string][]string{
		"int": {"1000001", "1000002"}, "numeric": {"10000.50", "10000.5"}, "float8": {"0", "-0", "NaN", "0.123456789012"},
		"text": {`"a, b c"`, `"a, b d"`, `""`}, "interval": {`"1 day"`, `"24 hours"`}, "bytea": {"abcdef", "abcdeg"},
	} {
		values = append(values, "NULL")
		list := make([]string, 60)
		for i := range list {
			list[i] = values[g.IntN(len(values))]
		}
		setup := "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, a " + typ + "[]); INSERT INTO t VALUES (-1, NULL), (-2, '{}')"
		for id := range 6 {
			list[g.IntN(len(list))] = values[g.IntN(len(values))]
			setup += fmt.Sprintf(", (%d, '{%s}')", id, strings.Join(list, ","))
		}
		if _, err := o.run(setup); err != nil {
			t.Fatal(err)
		}
		for _, off := range []bool{false, true} {
			k := newKit(t)
			k.db.fast = &fastpath.Switches{Eager: true}
			k.db.fast.Off[fastpath.ParsedArguments] = off
			k.must(setup)
			for _, query := range []string{
				"SELECT id, i, a[i], a[i-1:i+1], cardinality(a), (a || a[i])[61], ARRAY[a[i]] FROM t LEFT JOIN generate_subscripts(a, 1) i ON true",
				"SELECT t.id, i, t.a[i], u.a[i] FROM generate_series(0, 61) i, t LEFT JOIN t u ON u.id = t.id + 1",
				"SELECT id % 2, count(a[i]), array_agg(a[60 / i] ORDER BY id, i) FILTER (WHERE i > 0) FROM t, generate_series(0, 9) i GROUP BY ROLLUP (1)",
				"SELECT DISTINCT id, array_agg(DISTINCT a[i]::text ORDER BY t.a[i]::text), sum(count(a[i])) OVER () FROM t, generate_subscripts(a, 1) i GROUP BY id",
				"SELECT id, i, p[i] FROM (SELECT id, a[id:]::text[] AS p FROM t) s, generate_subscripts(p, 1) i",
				"SELECT id, i, j -> i, j ->> i, j -> 0 -> i FROM (SELECT id, to_jsonb(a::text[]) AS j FROM t) s, generate_series(-62, 62, 2) i",
			} {
				k.agrees(o, query+" ORDER BY 1, 2")
			}
			if !off && k.db.fast.Taken(fastpath.ParsedArguments) == 0 {
				t.Error("no argument was reused")
			}
		}
	}
}
