package sql

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

func randomRegexp(r *rand.Rand, depth int) (pattern string) {
	oneOf := func(list string) string { words := strings.Fields(list); return words[r.IntN(len(words))] }
	for range 1 + r.IntN(3) {
		switch n := r.IntN(14); {
		case n < 2:
			pattern += oneOf(`| | | | ^ $ \y \Y`)
			continue
		case n < 8 && depth > 0:
			pattern += oneOf("( ( ( (?:") + randomRegexp(r, depth-1) + ")"
		default:
			pattern += oneOf(`a a a b b ab . . é [ab] [^a] [Aa] []-] [[:upper:]b] \w \W \u0061 (a|ab) ()`)
		}
		if r.IntN(2) == 0 {
			pattern += oneOf("* * * + + ? ? *? *? +? ?? {0} {1} {2} {2}? {1,1} {1,1}? {0,2} {0,2}? {1,3} {1,2}? {2,} {2,}?")
		}
	}
	return pattern
}

// TestRegexpsAgainstPostgres also checks that a pattern whose index gets no mark matches as it did in release 0.2.0.
func TestRegexpsAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	k, o := inLocale(t, "C")
	for seed := range tally.Seeds(tally.Cases(3, 8, 300)) {
		r := rand.New(rand.NewPCG(uint64(seed), 55))
		var cases []string
		for i := range 100 {
			pattern, text := randomRegexp(r, 1+r.IntN(3)), ""
			for range r.IntN(9) {
				text += string([]rune("aaaabbbAé-")[r.IntN(10)])
			}
			cases = append(cases, fmt.Sprintf("(%d, '%s', '%s')", i, text, pattern))
			k.compareEarlierRegexp(text, pattern)
		}
		query := `SELECT s, p, s ~ p, regexp_like(s, p), regexp_match(s, p, 'i'), substring(s FROM p), regexp_split_to_array(s, p),
			regexp_replace(s, p, '<\&:\1:\2>', 'g'), ARRAY(SELECT m::text FROM regexp_matches(s, p, 'g') m), ARRAY(SELECT regexp_split_to_table(s, p))
			FROM (VALUES ` + strings.Join(cases, ", ") + ") v (i, s, p) ORDER BY i"
		want, err := o.run(query)
		got := k.must(query)
		if err != nil || len(got) != len(want) {
			t.Fatalf("seed %d: %d rows, and from PostgreSQL %d: %v", seed, len(got), len(want), err)
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("seed %d gives\n%s, and PostgreSQL\n%s", seed, got[i], want[i])
			}
		}
	}
}

func (k *kit) compareEarlierRegexp(text, pattern string) {
	if !builtin.MatchesAsBefore(pattern) {
		return
	}
	e, replace := k.env(), functions()["regexp_replace"][1].Do
	args := []any{text, pattern, `<\&:\1:\2:\3:\4>`, "g"}
	now, _ := replace(e, args)
	e.EarlierRegexps = true
	if before, err := replace(e, args); err != nil || before != now {
		k.t.Errorf("%q in %q gives %v, and by the earlier rules %v, %v", pattern, text, now, before, err)
	}
}

func TestIndexWithEarlierRegexps(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	const title = `substring(name FROM '^(Mr|Mrs).*')`
	const index, lookup = "CREATE UNIQUE INDEX title ON t (" + title + ");", "SELECT id FROM t WHERE " + title + " = 'Mrs'"
	k.must(`CREATE TABLE t (id int PRIMARY KEY, name text); CREATE INDEX ON t (regexp_replace(name, '\W+', '', 'g'), substring(name FROM ' (.*)'), substring(name, 2));` + index)
	k = k.withEarlierIndex()
	var notices []string
	k.Notify = func(_ string, n *sqlstate.Error) { notices = append(notices, n.Code) }
	if k.must("INSERT INTO t VALUES (1, 'Mrs A'), (2, 'B'), (3, 'C')"); !slices.Equal(notices, []string{sqlstate.Warning}) {
		t.Errorf("the notices are %q, expected one warning", notices)
	}
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t VALUES (4, 'Mr D')")
	k.wants("1", lookup)
	k.wants("3", "UPDATE t SET name = name || '.'; SELECT graven_check('t')")
	k.must("DROP INDEX title;" + index + "INSERT INTO t SELECT generate_series(5, 30); INSERT INTO t VALUES (4, 'Mr D')")
	k.db.opts.Rows = 10
	k.wants("1", lookup)
}

// withEarlierIndex removes the one mark from table t. The definition is then the one that release 0.2.0 stores.
func (k *kit) withEarlierIndex() *kit { return k.withoutMark(`"postgresRegexps":true,`) }

// withoutMark removes a member that one index of table t has.
func (k *kit) withoutMark(mark string) *kit {
	t := k.t
	r, key := tables.NewReader(tables.Stored(k.vault.View()), false), tables.DocKey(tables.TablePrefix, "t")
	it, _, err := r.Get(key)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := r.Text(it)
	if err != nil || strings.Count(string(doc), mark) != 1 {
		t.Fatalf("expected one index with %s in %s: %v", mark, doc, err)
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put(key, vault.Bytes([]byte(strings.Replace(string(doc), mark, "", 1))), vault.PutOptions{})
	if _, err := k.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	return k.reopened(Vault{k.vault}, false)
}

func TestIndexWithEarlierClasses(t *testing.T) {
	t.Parallel()
	for _, test := range []string{`s ~ '\s'`, `s !~* '\S'`, `regexp_like(s, '\s')`, `regexp_replace(s, '\s', '') = ''`, `s SIMILAR TO '\s'`, `s SIMILAR TO '#W' ESCAPE '#'`} {
		k := newKitInC(t)
		k.must(`CREATE TABLE t (n int, s text); CREATE INDEX ON t (n) WHERE s ~ '\\s|a*' AND s SIMILAR TO '[a-z]\_%'; CREATE UNIQUE INDEX ON t (n) WHERE ` + test)
		const insert = "INSERT INTO t VALUES (1, chr(11)), (1, chr(11));"
		k.fails(sqlstate.UniqueViolation, insert)
		k.withEarlierIndex().wants("2", insert+"SELECT count(*) FROM t WHERE n = 1 AND "+test)
	}
}

func TestClassesAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	k, o := newKit(t), newOracle(t)
	for _, pattern := range strings.Fields(`\s \S [\s] [^\S] [a\S] []\s] [a:]|\s \\s [\\s] \d [\d_] \w\y \t [[:alpha:]_] [^[:digit:]%] []_] [^]%] [a]%`) {
		k.agrees(o, fmt.Sprintf(`SELECT s ~ '%s', regexp_replace(s, '%[1]s', '+') = s, s SIMILAR TO '%[1]s'
			FROM unnest(ARRAY[chr(11), chr(9), ' ', '1', 'd', 's', '\s', '_', '.', ']', 'ab']) s`, pattern))
	}
}

// agrees requires that a query gives PostgreSQL's rows, in the same order.
func (k *kit) agrees(o *oracle, query string) {
	k.t.Helper()
	want, err := o.run(query)
	if err != nil {
		k.t.Fatalf("PostgreSQL: %s: %v", query, err)
	}
	k.wants(strings.Join(want, "\n"), query)
}
