package sql

import "testing"

// TestThere asks what must not be refused; that the answers are PostgreSQL's is for TestOracle to say.
func TestThere(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE dep (id int PRIMARY KEY, name text); CREATE TABLE emp (id int PRIMARY KEY, dep int, pay numeric)")
	k.must("INSERT INTO dep VALUES (1, 'a'), (2, 'b'); INSERT INTO emp VALUES (1, 1, 10), (2, 1, 30), (3, 1, 20)")
	k.wants("1|2\n1|3\n2|\\N", "SELECT dep.id, top.id FROM dep LEFT JOIN LATERAL (SELECT id FROM emp WHERE dep = dep.id ORDER BY pay DESC LIMIT 2) AS top ON true ORDER BY 1, 2")
	k.wants("1|60|0\n\\N|60|1", "SELECT dep, sum(pay), grouping(dep) FROM emp GROUP BY ROLLUP (dep) ORDER BY 1")
	k.wants(`{"id":1,"name":"a"}`, "SELECT row_to_json(dep) FROM dep WHERE (id, name) < (2, 'a')")
}

// TestLateralIsRead sees that what a LATERAL query reads is noted: somebody else's change of it is in the way.
func TestLateralIsRead(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE one (id int PRIMARY KEY); CREATE TABLE two (id int PRIMARY KEY, n int)")
	k.must("INSERT INTO one VALUES (1); INSERT INTO two VALUES (1, 1)")
	other := k.session("bob")
	k.must("BEGIN")
	k.wants("1", "SELECT t.n FROM one, LATERAL (SELECT n FROM two WHERE two.id = one.id) AS t")
	if _, _, err := run(other, "UPDATE two SET n = 2"); err != nil {
		t.Fatal(err)
	}
	k.must("INSERT INTO one VALUES (2)")
	k.fails("40001", "COMMIT")
}
