package sql

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

const (
	spreadNames     = "var_pop var_samp variance stddev_pop stddev_samp stddev"
	regressionNames = "corr covar_pop covar_samp regr_avgx regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy regr_syy"
	windowTable     = "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, i bigint, n numeric, f float8, r real, d interval);"
)

// overWindow calls each function with each list of arguments, over the window w.
func overWindow(functions string, arguments ...string) string {
	var calls []string
	for name := range strings.FieldsSeq(functions) {
		for _, a := range arguments {
			calls = append(calls, name+"("+a+") OVER w")
		}
	}
	return strings.Join(calls, ", ")
}

func TestLinearWindows(t *testing.T) {
	tally.FromCI(t)
	const sliding = "ROWS HALF PRECEDING"
	others := overWindow("count sum avg min max", "id", "i", "n", "d") + ", " + overWindow("bool_and bool_or every", "i > 3")
	for name, c := range map[string]struct{ calls, frame string }{
		"exact":          {overWindow(spreadNames, "i", "n"), ""},
		"floats":         {overWindow(spreadNames+" sum avg", "f", "r"), ""},
		"regressions":    {overWindow(regressionNames, "f, n"), ""},
		"bits":           {overWindow("bit_and bit_or bit_xor", "i"), ""},
		"others":         {others, ""},
		"no exclusion":   {overWindow("sum", "i"), "ROWS UNBOUNDED PRECEDING EXCLUDE NO OTHERS"},
		"whole":          {overWindow("stddev", "n", "f"), "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING"},
		"rest":           {overWindow("stddev", "n"), "ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING"},
		"sliding exact":  {overWindow("stddev var_pop", "i", "n"), sliding},
		"sliding others": {others, sliding},
	} {
		t.Run(name, func(t *testing.T) {
			requireLinear(t, 50, func(k *kit, size int) []string {
				k.must(windowTable + "INSERT INTO t SELECT g, g % 17, g % 13 * 0.25, g / 7.0, g, g * interval '1 s' FROM generate_series(1, " + strconv.Itoa(size) + ") g")
				return []string{"SELECT " + c.calls + " FROM t WINDOW w AS (ORDER BY id " + strings.ReplaceAll(c.frame, "HALF", strconv.Itoa(size/2)) + ")"}
			})
		})
	}
}

func TestStatisticsOverWindows(t *testing.T) {
	tally.FromCI(t)
	k, o, g := newKit(t), newOracle(t), rand.New(rand.NewPCG(3, 4))
	for round := range 4 {
		value := func(text string, special bool) string {
			switch n := g.IntN(40); {
			case n < 3 && special:
				return []string{"'NaN'", "'Infinity'", "'-Infinity'"}[n]
			case n > 33:
				return "NULL"
			}
			return "'" + text + "'"
		}
		number := func() string {
			return value(strconv.FormatFloat(g.NormFloat64()*100, 'f', g.IntN(14), 64), round%2 == 1)
		}
		var rows []string
		for id := range 40 {
			whole, span := fmt.Sprint(int64(g.Uint64())>>g.IntN(64)), fmt.Sprintf("%d days %d s", g.IntN(9)-4, g.IntN(99))
			rows = append(rows, fmt.Sprintf("(%d, %s, %s, %s, %s, %s)", id, value(whole, false), number(), number(), number(), value(span, false)))
		}
		if d := differs(k, o, windowTable+"INSERT INTO t VALUES "+strings.Join(rows, ",")); d != "" {
			t.Fatal(d)
		}
		for _, calls := range []string{
			overWindow(spreadNames, "id", "i", "n", "f", "r"), overWindow(regressionNames, "f, n", "id, r"),
			overWindow("bit_and bit_or bit_xor array_agg jsonb_agg", "i"), overWindow("sum avg", "d", "n", "f"),
			"stddev(n) FILTER (WHERE i > 0) OVER w, corr(f, r) FILTER (WHERE i > 0) OVER w",
		} {
			for _, frame := range []string{
				"", "ROWS 3 PRECEDING", "RANGE BETWEEN 2 FOLLOWING AND 5 FOLLOWING", "GROUPS BETWEEN 4 PRECEDING AND 2 PRECEDING", "ROWS CURRENT ROW",
				"ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING", "ROWS 4 PRECEDING EXCLUDE CURRENT ROW", "ROWS 4 PRECEDING EXCLUDE NO OTHERS",
				"ROWS BETWEEN 1 PRECEDING AND 3 PRECEDING", "RANGE BETWEEN 3 FOLLOWING AND 1 FOLLOWING",
			} {
				k.agrees(o, "SELECT "+calls+" FROM t WINDOW w AS (PARTITION BY id / 25 ORDER BY id "+frame+") ORDER BY id")
			}
			for _, rest := range []string{"", "WHERE id < 0", "WHERE id = 1"} {
				k.agrees(o, "SELECT "+strings.ReplaceAll(calls, " OVER w", "")+", variance(DISTINCT id / 3), bit_xor(DISTINCT id / 4) FROM t "+rest)
			}
		}
	}
}

// PostgreSQL 15 has no infinite intervals.
func TestInfiniteIntervalLeavesAFrame(t *testing.T) {
	newKit(t).wants("1 day\ninfinity\ninfinity\n5 days", `SELECT sum(d::interval) OVER (ORDER BY id ROWS 1 PRECEDING)
		FROM (VALUES (1, '1 day'), (2, 'infinity'), (3, '2 days'), (4, '3 days')) v (id, d) ORDER BY id`)
}
