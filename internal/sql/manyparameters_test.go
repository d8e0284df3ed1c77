package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// numberedList joins a format for each number from 1 to n, and also returns the numbers.
func numberedList(n int, format string) (list string, numbers []string) {
	var items []string
	for i := 1; i <= n; i++ {
		items, numbers = append(items, strings.ReplaceAll(format, "#", itoa(i))), append(numbers, itoa(i))
	}
	return strings.Join(items, ","), numbers
}

func TestRenumberParams(t *testing.T) {
	text, params := renumberParams(`SELECT ?7, 'it''s ?3', ?12 + ?7, x'3f', '?'`)
	if text != `SELECT ?, 'it''s ?3', ? + ?1, x'3f', '?'` || !slices.Equal(params, []int{6, 11}) {
		t.Errorf("got %s with %v", text, params)
	}
}

func TestUpsertPassesOnlyItsOwnParameters(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 50), 0")
	rows, args := numberedList(50, "($#, 1)")
	text := "INSERT INTO t VALUES " + rows + " ON CONFLICT (id) DO UPDATE SET n = excluded.n + $51"
	if got := k.prepared(text).change.conflict.update.params; !slices.Equal(got, []int{50}) {
		t.Errorf("each row passes the parameters %v to the engine", got)
	}
	k.must(text, append(args, "2")...)
	k.wants("150", "SELECT sum(n) FROM t")
}

func TestLongArrays(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 1000)")
	for _, n := range []int{900, 901, 2000} {
		list, args := numberedList(n, "$#::int")
		k.wants(itoa(min(n, 1000)), "SELECT count(*) FROM t WHERE id = ANY (ARRAY["+list+"])", args...)
	}
	list, args := numberedList(1000, "$#")
	args[1] = ""
	k.wants(`{1,"",3}|{NULL}`, "SELECT a[1:3], a[1001:] FROM (SELECT ARRAY["+list+", (SELECT NULL)] AS a) x", args...)
	k.wants(`\x31|\x`, "SELECT a[1], a[2] FROM (SELECT ARRAY["+list+"]::bytea[] AS a) x", args...)
}

// TestStatedLimits checks the table of limits in docs/reference/sql-dialect.md.
func TestStatedLimits(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must("CREATE TABLE t (a int); INSERT INTO t VALUES (1)")
	refused := func(why, text string, args ...string) {
		t.Helper()
		if _, _, err := run(k.Session, text, args...); codeOf(err) != sqlstate.TooComplex || !strings.Contains(err.Error(), why) {
			t.Errorf("%.60s: got %v, want a refusal with %q", text, err, why)
		}
	}
	nested := func(n int, before, inner, after string) string {
		return "SELECT " + strings.Repeat(before, n) + inner + strings.Repeat(after, n) + " FROM t"
	}
	for _, form := range [][3]string{
		{"(SELECT ", "a", ")"}, {"(SELECT * FROM ", "(SELECT 1)", " x)"}, {"coalesce(a, ", "a", ")"}, {"CASE WHEN a = 0 THEN 0 ELSE ", "a", " END"}, {"(0 + ", "a", ")"},
	} {
		k.wants("1", nested(200, form[0], form[1], form[2]))
		refused("nested", nested(1001, form[0], form[1], form[2]))
	}
	refused("nested too deeply", nested(400, "(SELECT ", "a", ")"))
	k.wants("1", nested(890, "(", "a", " + 0)"))

	list, args := numberedList(32766, "$#::int")
	k.wants("32766", "SELECT cardinality(ARRAY["+list+"])", args...)
	refused("more than 32766 parameters", "SELECT cardinality(ARRAY["+list+", $32767::int])", append(args, "0")...)
	list, args = numberedList(65535, "($#)")
	k.must("INSERT INTO t VALUES "+list, args...)
	k.wants("65535", "SELECT max(a) FROM t")
}

// BenchmarkUpsert changes existing rows in one statement, which it also parses and prepares.
func BenchmarkUpsert(b *testing.B) {
	for _, rows := range []int{1000, 10_000} {
		for _, form := range [][2]string{{"literals", "(#, #)"}, {"parameters", "($#, $#)"}} {
			b.Run(fmt.Sprint(form[0], "/", rows), func(b *testing.B) {
				k := newKit(b)
				k.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, " + itoa(rows) + "), 0")
				list, args := numberedList(rows, form[1])
				if form[0] == "literals" {
					args = nil
				}
				for b.Loop() {
					k.must("INSERT INTO t VALUES "+list+" ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n", args...)
				}
			})
		}
	}
}
