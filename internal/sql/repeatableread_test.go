package sql

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/testkit/tally"
)

// TestActionsAtRepeatableRead lets another transaction commit between the snapshot and a change of a referenced row.
// testdata/isolation.txt has the cases in which that change waits.
func TestActionsAtRepeatableRead(t *testing.T) {
	tally.FromCI(t)
	k, o := newLockingKit(t), newOracle(t)
	second, err := pgconn.Connect(t.Context(), "user=postgres dbname=postgres host="+filepath.Dir(o.conn.Conn().RemoteAddr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close(t.Context())
	sessions, oracles := []*Session{k.Session, k.session("bob")}, []*oracle{o, {conn: second}}
	both := func(name string, who int, script string) {
		for text := range strings.SplitSeq(script, "; ") {
			if got, want := outcome(run(sessions[who], text)), outcome(oracles[who].ask(text)); got != want {
				t.Errorf("%s: %s gives %s, and in PostgreSQL %s", name, text, got, want)
			}
		}
	}
	for a, action := range []string{"CASCADE", "SET NULL", "SET DEFAULT", "RESTRICT", "NO ACTION", "NO ACTION INITIALLY DEFERRED", "CASCADE INITIALLY DEFERRED"} {
		both(action, 0, `DROP TABLE IF EXISTS c, p, top; CREATE TABLE top (id int PRIMARY KEY); `+
			`CREATE TABLE p (id int PRIMARY KEY REFERENCES top ON DELETE CASCADE ON UPDATE CASCADE, n int); `+
			`CREATE TABLE c (id int PRIMARY KEY, p int DEFAULT 3 REFERENCES p ON DELETE `+strings.TrimSuffix(action, " INITIALLY DEFERRED")+` ON UPDATE `+action+`, n int)`)
		for i, theirs := range []string{
			"INSERT INTO c VALUES (2, 1)", "INSERT INTO c VALUES (2, 2)", "UPDATE c SET n = n", "UPDATE c SET p = 2", "DELETE FROM c",
			"DELETE FROM c; INSERT INTO c VALUES (2, 1)", "UPDATE p SET n = 1 WHERE id = 3", "DELETE FROM p WHERE id = 3",
		} {
			for j, ours := range []string{"DELETE FROM p WHERE id = 1", "DELETE FROM top WHERE id = 1", "INSERT INTO c VALUES (5, 1); UPDATE top SET id = 9 WHERE id = 1"} {
				if !tally.Chosen(a+i+j, tally.Cases(3, 3, 1)) {
					continue
				}
				name := fmt.Sprintf("%s after %s", action, theirs)
				both(name, 0, "BEGIN; DELETE FROM c; DELETE FROM top; INSERT INTO top VALUES (1), (2), (3); INSERT INTO p TABLE top; INSERT INTO c VALUES (1, 1); COMMIT")
				both(name, 0, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE c")
				both(name, 1, theirs)
				both(name, 0, ours+"; TABLE c ORDER BY id; COMMIT; TABLE c ORDER BY id")
			}
		}
	}
}
