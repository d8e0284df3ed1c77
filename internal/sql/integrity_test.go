package sql

import (
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// both runs statements of two sessions in turn: those of the other one begin with >. It returns the last error.
func (k *kit) both(other *Session, lines ...string) (err error) {
	k.t.Helper()
	for _, text := range lines {
		s := k.Session
		if rest, ok := strings.CutPrefix(text, ">"); ok {
			s, text = other, rest
		}
		if _, _, err = run(s, text); err != nil && text != "COMMIT" {
			k.t.Fatalf("%s: %v", text, err)
		}
	}
	return err
}

// TestPastIsReadOnly: who has gone back in time writes nothing from there.
func TestPastIsReadOnly(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1)")
	old := itoa(int(k.vault.View().Seq()))
	k.must("UPDATE a SET n = 100; SET graven.as_of = '" + old + "'; BEGIN")
	k.fails(sqlstate.ReadOnlyTransaction, "UPDATE a SET n = n + 1")
	k.must("ROLLBACK; BEGIN")
	k.fails(sqlstate.ReadOnlyTransaction, "CREATE TABLE b (id int)")
	k.must("ROLLBACK; RESET graven.as_of")
	k.wants("100", "SELECT n FROM a")
}

// TestWhatForeignKeysNeed stays: indexes, and columns that are referred to.
func TestWhatForeignKeysNeed(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE p (id int PRIMARY KEY, u int UNIQUE, v int); CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE, u int REFERENCES p (u))")
	k.must("INSERT INTO p VALUES (1, 1, 1), (2, 2, 2); INSERT INTO c VALUES (1, 2, 1), (5, 1, 2)")
	for _, text := range []string{"ALTER TABLE p DROP COLUMN u", "ALTER TABLE p DROP CONSTRAINT p_u_key"} {
		k.fails(sqlstate.DependentObjects, text)
	}
	k.must("ALTER TABLE c DROP CONSTRAINT c_u_fkey; ALTER TABLE p DROP COLUMN u; DELETE FROM p WHERE id = 1")
	k.wants("1|2", "SELECT id, p FROM c")

	k.must("CREATE TABLE x (id int PRIMARY KEY); CREATE TABLE y (id int PRIMARY KEY); CREATE TABLE z (x int REFERENCES x, y int REFERENCES y); DROP TABLE x, y CASCADE")
	k.must("INSERT INTO z VALUES (1, 2)") // neither is asked for any more
	k.must("CREATE INDEX i1 ON z (x); CREATE INDEX i2 ON z (y); DROP INDEX i1, i2")
	k.wants("0", "SELECT count(*) FROM pg_indexes WHERE indexname IN ('i1', 'i2')")
}

// TestActionsKeepRules: what a foreign key changes has to be right too.
func TestActionsKeepRules(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1), (2)")
	k.must("CREATE TABLE c (id int PRIMARY KEY, p int NOT NULL REFERENCES p ON DELETE SET NULL ON UPDATE CASCADE CHECK (p < 10)); INSERT INTO c VALUES (1, 1)")
	k.fails(sqlstate.NotNullViolation, "DELETE FROM p WHERE id = 1")
	k.fails(sqlstate.CheckViolation, "UPDATE p SET id = 11 WHERE id = 1")
	k.must("UPDATE p SET id = 9 WHERE id = 1; DELETE FROM p WHERE id = 2")
	k.wants("9", "SELECT p FROM c")
}

// TestBesideTransactions lets two sessions do what one of them must hear of.
func TestBesideTransactions(t *testing.T) {
	k := newKit(t)
	other := k.session("bob")
	k.must("CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1); CREATE TABLE a (n int); CREATE TABLE b (n int)")
	if err := k.both(other, "BEGIN; SELECT 1", ">CREATE TABLE c (p int REFERENCES p); INSERT INTO c VALUES (1)", "DELETE FROM p WHERE id = 1", "COMMIT"); sqlstate.Of(err) != sqlstate.SerializationFailure {
		t.Errorf("a row is deleted that a new foreign key refers to: %v", err)
	}
	if err := k.both(other, "BEGIN", ">BEGIN", "INSERT INTO b SELECT count(*) FROM a_history", ">INSERT INTO a SELECT count(*) FROM b_history", ">COMMIT", "COMMIT"); sqlstate.Of(err) != sqlstate.SerializationFailure {
		t.Errorf("each has counted the other one's history without its row: %v", err)
	}
}

// TestMovingPast reads tables by a position that is a parameter.
func TestMovingPast(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
	old := itoa(int(k.vault.View().Seq()))
	k.must("DROP TABLE a; CREATE TABLE a (id int PRIMARY KEY)")
	k.wants("1", "SELECT id FROM a AS OF SYSTEM TIME $1", old)
	k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM a_diff("+old+", now())")
	k.must("ALTER TABLE a ADD COLUMN n int")
	k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM a AS OF SYSTEM TIME $1", old)
}

// TestFailedStaysFailed: a statement that was prepared before does not wake a transaction that has failed.
func TestFailedStaysFailed(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY)")
	list, _ := Parse("SAVEPOINT s")
	p, err := k.Prepare(list[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	k.must("BEGIN")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO a VALUES (1), (1)")
	if _, err := p.Run(t.Context(), nil, nil); sqlstate.Of(err) != sqlstate.FailedTransaction {
		t.Errorf("a savepoint in a failed transaction: %v", err)
	}
	k.must("COMMIT")
	k.wants("0", "SELECT count(*) FROM a")
}

// TestTooMuch asks for more than there is memory for, and is refused before it is taken.
func TestTooMuch(t *testing.T) {
	k := newKit(t)
	for text, code := range map[string]string{
		"SELECT length(replace(repeat('a', 1000000), 'a', repeat('b', 10000000)))": sqlstate.LimitExceeded,
		"SELECT length(repeat('a', 50000000) || repeat('a', 50000000))":            sqlstate.LimitExceeded,
		"SELECT length(concat(repeat('a', 50000000), repeat('a', 50000000)))":      sqlstate.LimitExceeded,
		"SELECT 1" + strings.Repeat("+1", 100_000):                                 sqlstate.TooComplex,
		"SELECT 1" + strings.Repeat("::int", 100_000):                              sqlstate.TooComplex,
		"SELECT 1" + strings.Repeat(" UNION SELECT 1", 10_000):                     sqlstate.TooComplex,
	} {
		if _, _, err := run(k.Session, text); sqlstate.Of(err) != code {
			t.Errorf("%.80s: %v", text, err)
		}
	}
	k.wants("800", "SELECT 1"+strings.Repeat("+1", 799))
}

// TestReadableAgain: what is stored can be read.
func TestReadableAgain(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, d date, t timestamp)")
	for _, text := range []string{"INSERT INTO a (id, d) VALUES (1, '5874897-12-31'::date + 1)", "INSERT INTO a (id, t) VALUES (1, '294276-12-31 23:00'::timestamp + interval '2 hours')"} {
		k.fails(sqlstate.DatetimeOverflow, text)
	}
	k.must("CREATE TABLE b (n int); INSERT INTO b VALUES (1)")
	k.fails(sqlstate.LimitExceeded, "SELECT length(array_agg(repeat('x', 30000000))::text) FROM generate_series(1, 100)")
	k.fails(sqlstate.LimitExceeded, "SELECT length((('[1' || repeat(',1e1000', 100000) || ']')::jsonb)::text)")
}

// TestNewerTable: what a later program has added to a table's document may be a rule for its rows.
func TestNewerTable(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
	r := tables.NewReader(tables.Stored(k.vault.View()), true)
	key := tables.DocKey(tables.TablePrefix, "a")
	it, _, err := r.Get(key)
	if err != nil {
		t.Fatal(err)
	}
	text, err := r.Text(it)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Put(key, []byte(strings.Replace(string(text), `"last":`, `"limit":5,"last":`, 1)), false); err != nil {
		t.Fatal(err)
	}
	if err := r.Put([]byte(tables.CatalogKey), []byte(`{"v":1,"last":2}`), false); err != nil {
		t.Fatal(err)
	}
	if err := k.commit(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	k.wants("1", "SELECT * FROM a")
	for _, text := range []string{"INSERT INTO a VALUES (2)", "DELETE FROM a", "ALTER TABLE a ADD COLUMN n int", "CREATE INDEX ON a (id)"} {
		k.fails(sqlstate.FeatureNotSupported, text)
	}
}

// TestForeignKeyOfChangedRow changes a row twice in one statement, by itself and by a foreign key of its own: what it
// refers to has to be there in the end.
func TestForeignKeyOfChangedRow(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, p int REFERENCES t, q int REFERENCES t ON UPDATE CASCADE); INSERT INTO t VALUES (1, NULL, NULL); INSERT INTO t VALUES (2, NULL, 1)")
	k.fails(sqlstate.ForeignKeyViolation, "UPDATE t SET id = id + 100, p = CASE id WHEN 2 THEN 999 END")
	k.must("UPDATE t SET id = id + 100, p = CASE id WHEN 2 THEN 101 END")
	k.wants("101|\\N|\\N\n102|101|101", "SELECT * FROM t ORDER BY id")
}

// TestLongBounds compares keys with values that are longer than a key can be.
func TestLongBounds(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (s text PRIMARY KEY); INSERT INTO a VALUES ('a'), ('x'), ('z')")
	k.wants("", "DELETE FROM a WHERE s = repeat('x', 1100) RETURNING s")
	k.wants("a\nx", "UPDATE a SET s = s WHERE s <= repeat('x', 1100) RETURNING s")
	k.wants("z", "DELETE FROM a WHERE s > repeat('x', 1100) RETURNING s")
}

// TestViewStays gives the tables of views other columns: the views give what they gave.
func TestViewStays(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (x int, y int); INSERT INTO a VALUES (1, 2); CREATE VIEW v AS SELECT *, x + y AS "The Sum" FROM a -- all
`)
	k.must("CREATE VIEW w AS SELECT * FROM v UNION ALL TABLE v; CREATE VIEW u (p) AS SELECT * FROM a; ALTER TABLE a ADD z int DEFAULT 7")
	k.wants("1|2|3", "SELECT * FROM v")
	k.wants("1|2|3\n1|2|3", "SELECT * FROM w")
	k.wants("1|2", "SELECT p, y FROM u")
	for _, text := range []string{"ALTER TABLE a DROP x", "ALTER TABLE a RENAME TO b", "ALTER VIEW v RENAME TO b"} {
		k.fails(sqlstate.DependentObjects, text)
	}
	k.must("DROP VIEW v, w, u; ALTER TABLE a RENAME x TO q")
}

// TestTypeOfChecked changes the type of a column that a check compares with a quoted value: of which type that is would
// change too.
func TestTypeOfChecked(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (b bytea CHECK (b <> '\x00'), n int CHECK (n <> 7))`)
	k.fails(sqlstate.FeatureNotSupported, "ALTER TABLE a ALTER b TYPE text")
	k.must("ALTER TABLE a ALTER n TYPE numeric; ALTER TABLE a DROP CONSTRAINT a_b_check; ALTER TABLE a ALTER b TYPE text")
}

// TestChangedWhileWaiting: a table may change while a foreign key waits for the end of the transaction, which looks at it as
// it is then. PostgreSQL refuses the change.
func TestChangedWhileWaiting(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p INITIALLY DEFERRED); INSERT INTO p VALUES (1)")
	for text, code := range map[string]string{
		"ALTER TABLE c ADD COLUMN z int, DROP CONSTRAINT c_pkey": sqlstate.ForeignKeyViolation,
		"ALTER TABLE p ADD COLUMN z int DEFAULT 7":               sqlstate.ForeignKeyViolation,
		"CREATE INDEX ON c (p)":                                  sqlstate.ForeignKeyViolation,
		"TRUNCATE c":                                             "",
		"DROP TABLE c":                                           "",
		"ALTER TABLE c DROP COLUMN p":                            "",
	} {
		k.must("BEGIN; INSERT INTO c VALUES (1, 2); " + text)
		if _, _, err := run(k.Session, "COMMIT"); err == nil && code != "" || err != nil && sqlstate.Of(err) != code {
			t.Errorf("%s: %v, wanted %q", text, err, code)
		}
		k.must("DROP TABLE IF EXISTS c; CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p INITIALLY DEFERRED)")
	}
}
