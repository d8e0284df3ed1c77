package sql

import (
	"strings"
	"testing"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/sqlstate"
)

func TestAConditionOnALineFindsLatin1OrFails(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.db.fast = &fastpath.Switches{}
	for _, line := range []string{"M\xfcller logged in", "Müller logged out", "Zoë logged in", "{\"user\":\"J\xf6rg\"}"} {
		k.putSpan("app", line, 1)
	}
	k.must("CREATE TABLE known (text text); INSERT INTO known VALUES ('Müller logged in'), ('Zoë logged in')")
	for _, k.db.fast.Off[fastpath.EventNeedles] = range []bool{true, false} {
		const query = "SELECT count(*) FROM graven.events WHERE "
		for _, condition := range []string{
			"line LIKE '%Müller%'", "line ILIKE '%müLLER%'", "lower(line) LIKE 'müller%'", "line LIKE '%Jörg%'",
			"line = 'Müller logged in'", "'Müller logged in' = line", "line IN ('x', 'Müller logged in')",
			"line = ANY ('{x,Müller logged in}')", "line IN (SELECT text FROM known)", "line LIKE '%Zoë%' OR line LIKE '%Müller%'",
		} {
			e := k.refusal(sqlstate.DataException, query+condition)
			if e == nil || !strings.HasPrefix(e.Message, "the condition on line would") || !strings.Contains(e.Hint, "line LIKE '%M_ller%'") {
				t.Errorf("%s gives %v", condition, e)
			}
		}
		k.answers(query+"%s", map[string]string{
			"line LIKE '%M_ller%'":                                  "2",
			"line LIKE '%Müller%' OR line LIKE '%M_ller%'":          "2",
			"line LIKE '%Müller%' AND strpos(line, chr(65533)) = 0": "1",
			"line LIKE '%Müller%' AND stream = 'other'":             "0",
			"line LIKE '%logged in'":                                "2",
			"line LIKE '%Müller%out'":                               "1",
			"line LIKE '%müller%'":                                  "0",
			"line LIKE '%Möller%'":                                  "0",
			"line LIKE '%Zoë%'":                                     "1",
			"line = 'Müller'":                                       "0",
			"line IN (SELECT max(text) FROM known)":                 "1",
			"line <> 'Müller logged out'":                           "3",
		})
		k.fails(sqlstate.DataException, query+"line LIKE $1", "%Müller%")
		k.wants("2", query+"line LIKE $1", "%ller%")
	}
}
