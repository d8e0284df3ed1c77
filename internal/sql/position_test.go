package sql

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// crowded is a vault where somebody else does something right before a view is taken.
type crowded struct {
	Vault
	calls, at int // before which call
	other     func()
}

func (l *crowded) View() View {
	if l.calls++; l.calls == l.at {
		l.other()
	}
	return l.Vault.View()
}

// TestOnePosition changes tables at each moment when a statement looks at the ledger: it sees all of the change or
// nothing, and what it writes follows the rules that hold then.
func TestOnePosition(t *testing.T) {
	tally.FromCI(t)
	for _, x := range []struct{ setup, meanwhile, statement, look, want string }{
		{"CREATE TABLE a (id int PRIMARY KEY)", "BEGIN; DROP TABLE a; CREATE TABLE a (id int PRIMARY KEY); COMMIT", "INSERT INTO a VALUES (1)", "SELECT count(*) FROM a", "1"},
		{"CREATE TABLE a (id int PRIMARY KEY, x int)", "CREATE INDEX ON a (x)", "INSERT INTO a VALUES (1, 5)", "SELECT count(*) FROM a WHERE x = 5", "1"},
		{"CREATE TABLE a (id int PRIMARY KEY, x int); INSERT INTO a VALUES (1, 5)", "ALTER TABLE a ADD UNIQUE (x)", "INSERT INTO a VALUES (2, 5)", "SELECT count(*) FROM a WHERE x + 0 = 5", "1"},
		{"CREATE TABLE a (id int PRIMARY KEY, x int)", "ALTER TABLE a ADD CHECK (x > 0)", "INSERT INTO a VALUES (1, -5)", "SELECT count(*) FROM a", "0"},
		{"CREATE TABLE a (id int PRIMARY KEY, x int); INSERT INTO a VALUES (1, 5)", "ALTER TABLE a ADD COLUMN y int NOT NULL DEFAULT 7", "UPDATE a SET x = 6", "SELECT y FROM a", "7"},
		{
			"CREATE TABLE a (x text); INSERT INTO a VALUES ('mine'); CREATE TABLE b (x text); INSERT INTO b VALUES ('new')",
			"BEGIN; ALTER TABLE a RENAME TO c; ALTER TABLE b RENAME TO a; UPDATE c SET x = 'never in a'; COMMIT", "SELECT x FROM a", "SELECT x FROM a", "new",
		},
	} {
		acted := 0
		for at := 1; at < 20; at++ {
			k := newKit(t)
			k.must(x.setup)
			l := &crowded{Vault: Vault{k.vault}, at: at, other: func() { acted++; k.must(x.meanwhile) }}
			db, err := Open(l, Options{Rand: rand.Reader, Now: time.Now})
			if err != nil {
				t.Fatal(err)
			}
			s, err := db.Session("bob")
			if err != nil {
				t.Fatal(err)
			}
			before := acted
			rows, _, err := run(s, x.statement)
			if acted == before {
				_ = s.Close()
				break
			}
			if got := fmt.Sprint(rows); strings.Contains(got, "never") {
				t.Errorf("%s, before view %d: %s gives %s", x.meanwhile, at, x.statement, got)
			}
			if got := strings.Join(k.must(x.look), " "); got != x.want && (err == nil || !strings.Contains(x.statement, "UPDATE")) {
				t.Errorf("%s, before view %d: %s ends with %v, and then %s gives %s, not %s", x.meanwhile, at, x.statement, err, x.look, got, x.want)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if acted == 0 {
			t.Errorf("%s: there was no moment to act in", x.statement)
		}
	}
}
