package sql

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/ctype"
	"graven/internal/testkit/tally"
)

// inUnicode returns a vault and a database of PostgreSQL that have the locale C.UTF-8.
func inUnicode(t *testing.T) (*kit, *oracle) {
	t.Helper()
	return inLocale(t, "C.UTF-8")
}

func inLocale(t *testing.T, locale string) (*kit, *oracle) {
	t.Helper()
	k, first := newKit(t), newOracle(t)
	k.must(k.chooseLocale(locale))
	for _, text := range []string{"DROP DATABASE IF EXISTS localized", "CREATE DATABASE localized TEMPLATE template0 LOCALE '" + locale + "'"} {
		if _, err := first.run(text); err != nil {
			t.Fatal(err)
		}
	}
	socket := first.conn.Conn().RemoteAddr().String()
	conn, err := pgconn.Connect(t.Context(), "host="+socket[:strings.LastIndex(socket, "/")]+" user=postgres dbname=localized")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return k, &oracle{conn: conn}
}

// agreesByRow is [kit.agrees] for a long result. It shows only the first rows that differ.
func (k *kit) agreesByRow(o *oracle, query string) {
	k.t.Helper()
	want, err := o.run(query)
	got := k.must(query)
	if err != nil || len(got) != len(want) || len(got) == 0 {
		k.t.Fatalf("%.200s gives %d rows, and PostgreSQL %d: %v", query, len(got), len(want), err)
	}
	for i, shown := 0, 0; i < len(want) && shown < 10; i++ {
		if got[i] != want[i] {
			k.t.Errorf("%.200s gives\n%s, and PostgreSQL\n%s", query, got[i], want[i])
			shown++
		}
	}
}

// codes returns the numbers of the characters that meet a condition on s in PostgreSQL.
func (o *oracle) codes(t *testing.T, last int, condition string) (list []rune) {
	t.Helper()
	rows, err := o.run(fmt.Sprintf("SELECT n FROM generate_series(1, %d) n, chr(CASE WHEN n NOT BETWEEN 55296 AND 57343 THEN n END) s WHERE %s", last, condition))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		n, _ := strconv.Atoi(row)
		list = append(list, rune(n))
	}
	return list
}

func TestCtypeAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	k, o := inUnicode(t)
	compareLetters(t, k, o)
	compareClasses(t, o)
	compareRegexps(k, o)
	compareOperations(k, o)
}

// lastCased is the end of the planes that have letters with a case.
const lastCased = 0x1ffff

func compareLetters(t *testing.T, k *kit, o *oracle) {
	isKnown := func(c rune) bool { return ctype.Unicode15.Class("print").Has(c) }
	var rows []string
	for _, c := range o.codes(t, lastCased, "s ~ '[[:lower:][:upper:]]'") {
		lower, upper := ctype.Unicode15.LowerRune(c), ctype.Unicode15.UpperRune(c)
		if isKnown(c) {
			rows = append(rows, fmt.Sprintf("(%d, '%c', '%c', '%c')", c, c, lower, upper))
		}
	}
	if len(rows) < 4000 {
		t.Fatalf("PostgreSQL has only %d letters with a case", len(rows))
	}
	both := func(text string) {
		if k.must(text); t.Failed() {
			return
		}
		if _, err := o.run(text); err != nil {
			t.Fatal(err)
		}
	}
	both("CREATE TABLE letters (n int PRIMARY KEY, s text, l text, u text); INSERT INTO letters VALUES " + strings.Join(rows, ","))
	k.agreesByRow(o, `SELECT n, lower(s), upper(s), initcap(s || s || ' ' || s), s ILIKE l, s ILIKE u, u ILIKE s, s ILIKE chr(n + 1),
		s ~* s, s ~* l, s ~* u, l ~* s, u ~* s, l ~* ('[' || s || ']'), u ~* ('[^' || s || '-' || chr(n + 1) || ']') FROM letters ORDER BY n`)
	pairs := "SELECT a.n, b.n FROM letters a JOIN letters b ON %[1]s(b.s) = %[1]s(a.s) ORDER BY 1, 2"
	queries := []string{fmt.Sprintf(pairs, "lower"), fmt.Sprintf(pairs, "upper")}
	for _, function := range []string{"lower", "upper"} {
		for list := range slices.Chunk(rows, 1500) {
			var letters []string
			for _, row := range list {
				letters = append(letters, `"`+strings.Split(row, "'")[1]+`"`)
			}
			queries = append(queries, fmt.Sprintf("SELECT n FROM letters WHERE %s(s) = ANY ('{%s}') ORDER BY n", function, strings.Join(letters, ",")))
		}
	}
	queries = append(queries, "SELECT n FROM letters WHERE s ILIKE l AND u BETWEEN 'A' AND chr(131071) ORDER BY n",
		"SELECT n FROM letters WHERE s ~* u AND l BETWEEN 'A' AND chr(131071) ORDER BY n")
	for _, query := range queries {
		k.agreesByRow(o, query)
	}
	k.must(`CREATE INDEX ON letters (lower(s)); CREATE INDEX ON letters (upper(s));
		CREATE INDEX ON letters (u) WHERE s ILIKE l; CREATE INDEX ON letters (l) WHERE s ~* u`)
	for _, query := range queries {
		k.agreesByRow(o, query)
	}
	k.db.opts.Rows = 20 // only an index can answer now
	defer func() { k.db.opts.Rows = 0 }()
	k.agreesByRow(o, "SELECT n FROM letters WHERE lower(s) = 'k' ORDER BY n")
	k.agreesByRow(o, "SELECT n FROM letters WHERE s ~* u AND l = 'ü' ORDER BY n")
}

// changedAfter14 are characters that a version of Unicode from 15.0 to 17.0 has moved into or out of a class. The
// C library beneath PostgreSQL may have any of these versions.
var changedAfter14 = ctype.Union([]rune{
	0x295, 0x295, 0x363, 0x36f, 0xc04, 0xc04, 0xf82, 0xf83, 0x10fc, 0x10fc, 0x1dd3, 0x1de6, 0xa7f2, 0xa7f4, 0xab69, 0xab69, 0x11080, 0x11081,
})

func compareClasses(t *testing.T, o *oracle) {
	last := tally.Cases(0x3000, lastCased, 0x10ffff)
	known := o.codes(t, last, "s ~ '[[:print:][:cntrl:][:space:]]'")
	for name := range strings.FieldsSeq("alpha alnum word digit xdigit lower upper space blank cntrl punct graph print ascii") {
		theirs := o.codes(t, last, "s ~ '[[:"+name+":]]'")
		for _, c := range known {
			_, want := slices.BinarySearch(theirs, c)
			isNew := c > 0x2029 && !ctype.Unicode15.Class("print").Has(c)
			if !isNew && !changedAfter14.Has(c) && ctype.Unicode15.Class(name).Has(c) != want {
				t.Errorf("%U in %s: PostgreSQL says %v", c, name, want)
			}
		}
	}
}

func compareRegexps(k *kit, o *oracle) {
	atoms := strings.Fields(`ü Ü ß ǅ k K İ ı s ſ . \w \W \s \S \d \D \y \Y \u00dc [ü] [^ü] [Kk] [à-ÿ] [^À-Þ] [a-z] [\w-] [^\W_] [\s\d] []ü] [ü-]
		[[:lower:]] [^[:upper:]] [[:alpha:]1] [[:punct:]] [\u00e4-\u00f6] \. (ü|Ä) ^ $`)
	letters := []rune("üÜäÄßẞǄǅǆkK\u212aiIİısSſ1٣_-. \u2003\u00a0€]")
	for seed := range tally.Seeds(tally.Cases(2, 5, 200)) {
		r := rand.New(rand.NewPCG(uint64(seed), 83))
		var cases []string
		for i := range 300 {
			var pattern, text string
			for range 1 + r.IntN(2) {
				atom := atoms[r.IntN(len(atoms))]
				if pattern += atom; r.IntN(3) == 0 && !slices.Contains([]string{`\y`, `\Y`, "^", "$"}, atom) {
					pattern += "+"
				}
			}
			for range r.IntN(12) {
				text += string(letters[r.IntN(len(letters))])
			}
			cases = append(cases, fmt.Sprintf("(%d, '%s', '%s')", i, text, pattern))
		}
		k.agreesByRow(o, `SELECT s, p, s ~ p, s !~* p, s ~ ('(?i)' || p), regexp_like(s, p, 'i'), substring(s FROM p), regexp_replace(s, p, '<\&>', 'g'),
			regexp_replace(s, p, '<\&>', 'gi'), regexp_split_to_array(s, p), ARRAY(SELECT m::text FROM regexp_matches(s, p, 'gi') m)
			FROM (VALUES `+strings.Join(cases, ", ")+") v (i, s, p) ORDER BY i")
	}
}

func compareOperations(k *kit, o *oracle) {
	for x := range strings.SplitSeq(`lower(@); upper(@); initcap(@); @ ILIKE 'üb%'; @ NOT ILIKE 'üb%'; @ ~~* 'üb%'; @ ILIKE '#üb%' ESCAPE '#'; @ LIKE 'üb%';
		@ ILIKE ANY (ARRAY['üb%']); @ !~* ALL (ARRAY['üb']); @ ILIKE ANY (SELECT 'üb%'); 'über ÄRGER' ILIKE @; 'über ÄRGER' ILIKE ANY (ARRAY[@]); @::char(12) ILIKE 'üb%';
		@ ~ '^\w'; @ ~ '^Ü'; @ ~* '^ü'; @ ~ '(?i)^ü'; @ ~ '\yber'; @ SIMILAR TO '[[:upper:]]%'; @ NOT SIMILAR TO '\w%'; @ SIMILAR TO '#w%' ESCAPE '#';
		substring(@ FROM '\w+'); regexp_replace(@, 'ü', '-', 'i'); regexp_replace(@, 'ü', 'i'); regexp_match(@, 'ü', 'i'); regexp_split_to_table(@, '\W');
		(SELECT count(*) FROM regexp_matches(@, '\w', 'g')); lower(trim(@) || 'Ö'); upper(lower(@)); lower(coalesce(@, ''));
		lower(CASE WHEN true THEN @ END); lower(CASE WHEN @ <> '' THEN s END); lower(s) ILIKE @; lower(s) = @; lower(s) COLLATE "C"; lower(@::varchar); lower((ARRAY[@])[1])`, ";") {
		for _, operand := range []string{"s", `(s COLLATE "C")`, `(s COLLATE "default")`} {
			k.agrees(o, "SELECT "+strings.ReplaceAll(x, "@", operand)+" FROM (VALUES ('Über ärger')) v (s)")
		}
	}
	k.agrees(o, `SELECT lower(s), lower(s COLLATE "C"), upper(min(s)) FROM (VALUES ('Ü'), ('ü')) v (s) GROUP BY lower(s), lower(s COLLATE "C") ORDER BY 2`)
}
