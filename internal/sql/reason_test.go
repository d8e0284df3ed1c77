package sql

import (
	"fmt"
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestATransactionHasOneReason(t *testing.T)       { transactionHasOne(t, "reason") }
func TestATransactionHasOneClaimedActor(t *testing.T) { transactionHasOne(t, "claimed_actor") }
func TestAStatementHasOneReason(t *testing.T)         { statementHasOne(t, "reason") }
func TestAStatementHasOneClaimedActor(t *testing.T)   { statementHasOne(t, "claimed_actor") }

func transactionHasOne(t *testing.T, name string) {
	t.Parallel()
	const first, second = "INSERT INTO t VALUES (1); ", "INSERT INTO t VALUES (2); "
	a, b, reset := "SET LOCAL graven."+name+" = 'a'; ", "SELECT set_config('graven."+name+"', 'b', true); ", "RESET graven."+name+"; "
	k := newKit(t)
	k.must("CREATE TABLE t (id int); CREATE TEMP TABLE scratch (id int)")
	for statements, want := range map[string]string{
		a + first + reset:                  "a",
		a + first + "RESET ALL; " + second: "a",
		a + first + b:                      "a",
		a + first + a + second:             "a",
		first + a:                          "a",
		first + a + second:                 "a",
		a + b + first:                      "b",
		a + first + b + "DELETE FROM t WHERE false;":                 "a",
		a + first + b + "INSERT INTO scratch VALUES (1);":            "a",
		"SAVEPOINT s; " + a + first + "ROLLBACK TO s; " + b + second: "b",
		a + first + "SAVEPOINT s; " + b + "ROLLBACK TO s; " + second: "a",
	} {
		k.must("BEGIN; " + statements + "COMMIT")
		if got := k.must("SELECT graven_" + name + "(max(seq)) FROM t_history"); got[0] != want {
			t.Errorf("%s gives %q, expected %q", statements, got[0], want)
		}
	}
	k.must("TRUNCATE t")
	for _, write := range []string{second, "UPDATE t SET id = 3", "DELETE FROM t", "TRUNCATE t", "CREATE TABLE u ()"} {
		k.must("BEGIN; " + a + first + reset + b)
		k.fails(sqlstate.ActiveTransaction, write)
		k.wants("0", "COMMIT; SELECT count(*) FROM t")
	}
}

func statementHasOne(t *testing.T, name string) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE TABLE t (id int, why text)")
	insert := "INSERT INTO t SELECT n, set_config('graven." + name + "', %s, true) FROM generate_series(1, 3) n"
	k.fails(sqlstate.ActiveTransaction, fmt.Sprintf(insert, "'ticket ' || n"))
	k.must("SELECT set_config('graven." + name + "', 'earlier ' || n, true) FROM generate_series(1, 3) n")
	k.must(fmt.Sprintf(insert, "'ticket'"))
	if got := k.must("SELECT count(*) FROM t_history WHERE graven_" + name + "(seq) IS DISTINCT FROM why"); got[0] != "0" {
		t.Errorf("%s rows have another value", got[0])
	}
}
