package reads

import (
	"testing"

	"graven/internal/format/merkle"
)

func TestConceal(t *testing.T) {
	for _, c := range []struct{ text, outcome, want string }{
		{`INSERT INTO "People" VALUES (7, 'Ada', E'O\'Brien', $a$x$a$, -1.5e3) -- Ada`, "", `INSERT INTO "People" VALUES (?, ?, ?, ?, -?)`},
		{"SELECT /* Ada */ a FROM t WHERE b = $1\n$1 = 'O'Brien'\n$2 = 'D'Arcy'", "", "SELECT a FROM t WHERE b = $1"},
		{"SELECT 'Ada\n$1 = Lovelace'", "", "SELECT ?"},
		{`SELECT a FROM t WHERE b = "Ada"`, "42703", `SELECT a FROM t WHERE b = ?`},
		{`insert into t values ('O'Brien', 'D'Arcy')`, "42601", "INSERT ?"},
		{"Ada\tLovelace", "42601", "?"},
		{"", "", ""},
	} {
		var answer Items
		answer.Line([]byte("Ada"))
		e := Event{Query: c.text, Outcome: c.outcome}
		e.Conceal(&answer, c.text)
		if e.Show(&answer); e.Query != c.want || e.Count != 1 || e.Bytes != 3 || e.Items != new(merkle.Tree).Root() {
			t.Errorf("%s gives %+v, expected the query %s", c.text, e, c.want)
		}
	}
}
