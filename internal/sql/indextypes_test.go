package sql

import (
	"slices"
	"testing"

	"graven/internal/sql/sqlstate"
)

const typesMark = `"postgresTypes":true,`

func TestGoldenIndexTypes(t *testing.T) {
	t.Parallel()
	now := writesGolden(t, []string{
		"CREATE TABLE t (id int PRIMARY KEY, code char(3))",
		"CREATE INDEX halves ON t ((coalesce(id, NULL::numeric) / 2))",
		"CREATE INDEX lengths ON t (octet_length(coalesce(code, '-')))",
		"CREATE INDEX unmarked ON t (coalesce(code, '-'))",
		"INSERT INTO t VALUES (7, 'a'), (8, NULL)",
	})
	if *update {
		writeGolden(t, "indextypes.json", now)
	}
	var want goldenTables
	if readGolden(t, "indextypes.json", &want); !slices.Equal(now.Entries, want.Entries) {
		t.Errorf("written are\n%s\nexpected\n%s", now.Entries, want.Entries)
	}
	readsGolden(t, want)
}

// In each case PostgreSQL finds a duplicate where release 0.3.0 does not, or the reverse.
func TestUniqueIndexComputesAsAQueryDoes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		index, rows string
		duplicate   bool
	}{
		{`(n) WHERE coalesce(c, '-') LIKE '-'`, `(1, NULL, NULL), (1, NULL, NULL)`, true},
		{`(n) WHERE c LIKE ANY ('{"a %"}')`, `(1, 'a', NULL), (1, 'a', NULL)`, true},
		{`(coalesce(c, d)) WHERE c NOT LIKE '_' ESCAPE '!' OR c IS NULL`, `(1, 'a', NULL), (2, NULL, 'a')`, true},
		{`(octet_length(coalesce(c, d)))`, `(1, 'a', NULL), (2, NULL, 'a')`, false},
		{`((coalesce(n, NULL::numeric) / 2))`, `(6, NULL, NULL), (7, NULL, NULL)`, false},
	} {
		k := newKit(t)
		k.must(`CREATE TABLE t (n int, c char(4), d char(7)); CREATE UNIQUE INDEX ON t ` + c.index)
		requireRule := func(k *kit, table string, duplicate bool) {
			t.Helper()
			want := map[bool]string{true: "1", false: "2"}[duplicate]
			k.wants(want, `INSERT INTO `+table+` VALUES `+c.rows+` ON CONFLICT `+c.index+` DO NOTHING; SELECT count(*) FROM `+table)
			k.must(`DELETE FROM ` + table)
		}
		requireRule(k, "t", c.duplicate)
		earlier := k.withoutMark(typesMark)
		requireRule(earlier, "t", !c.duplicate) // its stored entries stay valid
		earlier.must(`CREATE TABLE u (LIKE t INCLUDING INDEXES)`)
		requireRule(earlier, "u", c.duplicate)
	}
}

func TestIndexWithEarlierTypes(t *testing.T) {
	t.Parallel()
	const half = `SELECT id FROM t WHERE coalesce(id, NULL::numeric) / 2 = 3.5`
	for _, marked := range []bool{true, false} {
		k := newKit(t)
		k.must(`CREATE TABLE t (id int PRIMARY KEY); CREATE INDEX ON t ((coalesce(id, NULL::numeric) / 2))`)
		if !marked {
			k = k.withoutMark(typesMark)
		}
		k.must(`INSERT INTO t SELECT generate_series(1, 100)`)
		if rows, cost := k.measure(half); !slices.Equal(rows, []string{"7"}) || marked != (cost.rows < 100) {
			t.Errorf("marked is %v: got %s after %v rows", marked, rows, cost.rows)
		}
	}
}

func TestIndexWarnsIfItKeepsEarlierTypes(t *testing.T) {
	t.Parallel()
	k, warnings := newKit(t), 0
	k.Notify = func(string, *sqlstate.Error) { warnings++ }
	for i, text := range []string{
		`CREATE TABLE t (s text, other text, id int, n numeric(4,2)); CREATE INDEX ON t (greatest(id, n)); CREATE INDEX ON t (octet_length(coalesce(s, other)))`,
		`ALTER TABLE t ALTER s TYPE char(4)`,
	} {
		if k.must(text); warnings != i {
			t.Fatalf("%s: got %d warnings so far", text, warnings)
		}
	}
	k.must(`INSERT INTO t (id) VALUES (1000000)`) // it does not fit numeric(4,2)
}
