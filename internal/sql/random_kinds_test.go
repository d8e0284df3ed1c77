package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

// queryKind is a family of random queries. generate returns statements that run in order.
type queryKind struct {
	name     string
	weight   int
	generate func(g generator) []string
}

var queryKinds = []queryKind{
	{"general", 6, func(g generator) []string { return []string{g.query()} }},
	{"volatile", 3, generator.volatileQuery},
	{"windows", 3, generator.windowQuery},
	{"nested", 3, generator.nestedQuery},
	{"grouping", 1, generator.groupingQuery},
	{"with", 2, generator.withQuery},
	{"arrays", 2, generator.arrayQuery},
	{"overflow", 1, generator.overflowQuery},
	{"case", 1, generator.caseQuery},
	{"time", 1, generator.timeQuery},
}

// maxRefused is the percentage of each kind that may be refused. A refusal is never a wrong answer, so without a bound
// the comparison would pass for a database that answers nothing.
const maxRefused = 2

// stepTables returns the statements that create what the kinds need besides tables a and b.
func (g generator) stepTables() []string {
	list := []string{
		"CREATE TABLE c (id int PRIMARY KEY, i int, big bigint, n numeric, f float8, r real, s text, l int[])",
		"CREATE SEQUENCE q", "CREATE VIEW ticks AS SELECT id, random() AS k FROM c",
	}
	for id := range 10 {
		list = append(list, fmt.Sprintf("INSERT INTO c VALUES (%d, %s, %s, %s, %s, %s, %s, %s)", id+1,
			g.one("NULL", "-1", "0", "1", "1", "2", "3", "3"), g.one("NULL", "9223372036854775807", "-9223372036854775808", "7"),
			g.one("NULL", "0.25", "4", "1.125", "-7.5"), g.one("NULL", "1e17", "0.1", "0.2", "1", "-1000000.1"), g.one("NULL", "0.1", "16777216", "1.5"),
			g.one("NULL", "''", "'a'", "'10'", "'9'"), g.one("NULL", "'{}'", "'{1}'", "'{2,NULL}'", "'{3,1,2}'")))
	}
	return list
}

// compare is differs, and also returns Graven's error. It runs a statement that uses a sequence only once.
func compare(k *kit, o *oracle, text string) (string, error) {
	ours, _, err := run(k.Session, text)
	if !strings.Contains(text, "nextval(") && strings.HasPrefix(text, "SELECT") && wholeOrder.MatchString(text) {
		return differs(k, o, text), err
	}
	theirs, theirErr := o.run(text)
	if !wholeOrder.MatchString(text) {
		slices.Sort(ours)
		slices.Sort(theirs)
	}
	same := slices.Equal(ours, theirs) || equals.MatchString(text) && slices.Equal(sameScale(ours), sameScale(theirs))
	if codeOf(err) == sqlstate.FeatureNotSupported || codeOf(err) == codeOf(theirErr) && (err != nil || same) {
		return "", err
	}
	return text + "\n  ours:   " + show(ours, err) + "\n  theirs: " + show(theirs, theirErr), err
}

// compareKinds runs n random queries in both databases.
func compareKinds(t *testing.T, k *kit, o *oracle, g generator, n int) {
	var draw []int
	for i, kind := range queryKinds {
		for range kind.weight {
			draw = append(draw, i)
		}
	}
	counts := make([]struct{ asked, refused, wrong int }, len(queryKinds))
	for i := range n {
		which := draw[i%len(draw)]
		kind, count := queryKinds[which], &counts[which]
		if count.wrong >= 4 {
			continue
		}
		count.asked++
		refused, wrong, history := false, false, ""
		for _, text := range kind.generate(g) {
			d, err := compare(k, o, text)
			switch {
			case engineFailed(err):
				d = text + "\n  the engine failed: " + err.Error()
			case codeOf(err) == sqlstate.FeatureNotSupported:
				if refused = true; count.refused < 3 {
					t.Logf("%s: refused %s\n  %v", kind.name, text, err)
				}
			}
			if d != "" && !refused && !wrong { // after either, the two may be in different states
				t.Errorf("%s: %s%s", kind.name, history, d)
				wrong = true
				count.wrong++
			}
			history += text + ";\n"
		}
		if refused {
			count.refused++
		}
	}
	summary := ""
	for i, c := range counts {
		summary += " " + queryKinds[i].name + " " + strconv.Itoa(c.refused) + "/" + strconv.Itoa(c.asked)
		if c.refused > 1+c.asked*maxRefused/100 {
			t.Errorf("%s: %d of %d queries are refused, expected at most %d%%", queryKinds[i].name, c.refused, c.asked, maxRefused)
		}
	}
	t.Log("refused:" + summary)
}
