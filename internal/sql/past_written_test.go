package sql

import (
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
)

// recorded runs statements and returns the number of the session's last record.
func (k *kit) recorded(text string) string {
	k.t.Helper()
	k.must(text)
	return fmt.Sprint(k.written)
}

// TestHistoryAsWritten changes the type of a column whose first value the new type cannot hold.
func TestHistoryAsWritten(t *testing.T) {
	for _, c := range []struct{ from, first, second, to, history, kind string }{
		{"numeric(10,2)", "100.49", "100", "int", "100.49 100.00 100", "numeric"},
		{"numeric(10,4)", "1.2345", "2", "numeric(10,1)", "1.2345 2.0000 2.0", "numeric"},
		{"bigint", "9000000000", "1", "smallint", "9000000000 1", "bigint"},
		{"varchar(40)", "Pear_Farm", "Pear", "varchar(4)", "Pear_Farm Pear", "character varying"},
		{"text", "007", "8", "int USING v::int", "007 8", "text"},
		{"text", "none", "8", "int USING v::int * 2", "none 8 16", "text"},
		{"double precision", "0.1234567890123", "0.5", "real", "0.1234567890123 0.5", "double precision"},
		{"real", "0.1", "0.1", "double precision", "0.1 0.1 0.10000000149011612", "double precision"},
		{"double precision", "Infinity", "2", "numeric", "Infinity 2", "text"},
		{"bigint", "9007199254740993", "2", "double precision", "9007199254740993 2", "text"},
		{"timestamp", "2026-01-02 03:04:05.678", "2026-01-03", "timestamp(0)", "2026-01-02_03:04:05.678 2026-01-03_00:00:00", "timestamp without time zone"},
		{"timestamp", "2026-01-02 03:04:05", "2026-01-03 12:00", "date", "2026-01-02_03:04:05 2026-01-03_12:00:00 2026-01-03_00:00:00", "timestamp without time zone"},
		{"timestamptz", "2026-01-02 03:04:05", "2026-01-03 12:00", "time", "2026-01-02_03:04:05+00 2026-01-03_12:00:00+00 12:00:00", "text"},
		{"json", `{"a":1,"a":2}`, "[]", "jsonb", `{"a":1,"a":2} []`, "json"},
		{"numeric[]", "{1.5,NULL}", "{2}", "int[]", "{1.5,NULL} {2}", "numeric[]"},
		{"int", "7", "0", "boolean USING v <> 0", "7 0 f", "text"},
	} {
		k := newKit(t)
		then := k.recorded("CREATE TABLE a (id int PRIMARY KEY, v " + c.from + "); INSERT INTO a VALUES (1, '" + c.first + "')")
		k.must("UPDATE a SET v = '" + c.second + "'; ALTER TABLE a ALTER v TYPE " + c.to)
		got := k.must("SELECT v FROM a_history WHERE id = 1 ORDER BY version")
		if text := strings.ReplaceAll(strings.Join(got, "\n"), " ", "_"); text != strings.ReplaceAll(c.history, " ", "\n") {
			t.Errorf("%s to %s: the history is %q, expected %s", c.from, c.to, got, c.history)
		}
		k.wants(c.kind, "SELECT DISTINCT pg_typeof(v)::text FROM a_history")
		want := got[0] + "\n" + got[len(got)-1]
		k.wants(want, "SELECT v FROM a_diff("+then+", now()) ORDER BY change DESC")
		k.wants(want, "SELECT v FROM a_diff($1::bigint, now()) ORDER BY change DESC", then)
		k.wants(want, "SELECT v FROM a_diff(now(), "+then+") ORDER BY change")
	}
}

// TestAsOfInTimeZone: a time without an offset is in the session's zone, and a date is the start of its day.
func TestAsOfInTimeZone(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (n int); INSERT INTO a VALUES (1); SET TIME ZONE 'Pacific/Kiritimati'")
	local, day, _ := strings.Cut(k.must("SELECT time::timestamp, time::date FROM a_history")[0], "|")
	k.wants("1", "SELECT n FROM a AS OF SYSTEM TIME '"+local+"'")
	k.wants("1", "SELECT n FROM a AS OF SYSTEM TIME $1::timestamp", local)
	k.fails(sqlstate.InvalidParameter, "SELECT n FROM a AS OF SYSTEM TIME '"+day+"'::date - 1") // before the vault began
	k.must("SET TIME ZONE 'UTC'")
	k.fails(sqlstate.InvalidParameter, "SELECT n FROM a AS OF SYSTEM TIME '"+local+"'") // 14 hours from now
}

// TestConversionInTimeZone: ALTER converts in the zone of its session, and the history does not depend on the reader's.
func TestConversionInTimeZone(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, at timestamp); INSERT INTO a VALUES (1, '2026-01-02 12:00')")
	k.must("SET TIME ZONE 'Europe/Berlin'; ALTER TABLE a ALTER at TYPE timestamptz; SET TIME ZONE 'Asia/Tokyo'")
	k.wants("2026-01-02 12:00:00\n2026-01-02 11:00:00+00", "SELECT at FROM a_history")
}

// TestEmptyTableWidensNothing: a type that no row ever had does not show in the history.
func TestEmptyTableWidensNothing(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id text, n text); ALTER TABLE a ALTER id TYPE int USING id::int, ALTER n TYPE int USING n::int; ALTER TABLE a ADD PRIMARY KEY (id)")
	k.must("INSERT INTO a VALUES (1, 2), (3, 4)")
	k.wants("6", "SELECT sum(n) FROM a_history")
	k.wants("a_history by the primary key: id =", "EXPLAIN SELECT * FROM a_history WHERE id = 3")
}

// TestAddedAndDroppedColumns: a default begins a version, and a name shows the column that had it.
func TestAddedAndDroppedColumns(t *testing.T) {
	k := newKit(t)
	first := k.recorded("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 10), (2, 20), (3, 30)")
	k.must("UPDATE a SET n = 11 WHERE id = 1; DELETE FROM a WHERE id = 2; ALTER TABLE a ADD ok boolean DEFAULT true")
	k.must("ALTER TABLE a ALTER ok SET DEFAULT false; ALTER TABLE a ALTER n TYPE smallint; UPDATE a SET ok = false WHERE id = 3")
	k.wants("1|10|\\N\n1|11|\\N\n1|11|t\n2|20|\\N\n2|20|\\N\n3|30|\\N\n3|30|t\n3|30|f", "SELECT id, n, ok FROM a_history")
	k.wants("-|1|10|\\N\n+|1|11|t\n-|2|20|\\N\n-|3|30|\\N\n+|3|30|f", "SELECT * FROM a_diff("+first+", now())")
	last := k.recorded("ALTER TABLE a RENAME n TO m")
	k.must("ALTER TABLE a DROP m; ALTER TABLE a ADD m text DEFAULT 'new'")
	k.wants("\\N\n\\N\n11\nnew", "SELECT m FROM a_history WHERE id = 1")
	k.wants("10\n11\n11", "SELECT m FROM a_history AS OF SYSTEM TIME "+last+" WHERE id = 1")
	k.wants("-|1|t|11\n+|1|t|new\n-|3|f|30\n+|3|f|new", "SELECT * FROM a_diff("+last+", now())")
}

func TestHistoryAcrossTruncate(t *testing.T) {
	k := newKit(t)
	loaded := k.recorded("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 10), (2, 20)")
	emptied := k.recorded("TRUNCATE a")
	again := k.recorded("TRUNCATE a; INSERT INTO a VALUES (1, 11), (3, 30)")
	replaced := k.recorded("BEGIN; INSERT INTO a VALUES (9, 90); TRUNCATE a; INSERT INTO a VALUES (8, 80); TRUNCATE a; INSERT INTO a VALUES (1, 12), (4, 40); COMMIT")
	k.wants(strings.Join([]string{
		"1|10|1|insert|" + loaded, "1|10|2|delete|" + emptied, "1|11|3|insert|" + again, "1|12|4|update|" + replaced,
		"2|20|1|insert|" + loaded, "2|20|2|delete|" + emptied, "3|30|1|insert|" + again, "3|30|2|delete|" + replaced, "4|40|1|insert|" + replaced,
	}, "\n"), "SELECT id, n, version, operation, seq FROM a_history")
	k.wants("20|insert\n20|delete", "SELECT n, operation FROM a_history WHERE id = 2")
	k.wants("-|1|10\n-|2|20", "SELECT * FROM a_diff("+loaded+", "+emptied+")")
	k.wants("-|1|10\n+|1|12", "SELECT * FROM a_diff("+loaded+", now()) WHERE id < 2")
	k.wants("1|10\n2|20", "SELECT * FROM a AS OF SYSTEM TIME "+loaded)
}

func TestHistoryAcrossKeyChanges(t *testing.T) {
	k := newKit(t)
	loaded := k.recorded("CREATE TABLE a (id int, n int); INSERT INTO a VALUES (1, 10), (2, 20), (2, 20), (3, 30)")
	keyed := k.recorded("BEGIN; DELETE FROM a WHERE id = 2; INSERT INTO a VALUES (2, 20), (4, 40); ALTER TABLE a ADD PRIMARY KEY (id); COMMIT")
	updated := k.recorded("UPDATE a SET n = 11 WHERE id = 1")
	k.must("ALTER TABLE a ALTER id TYPE text; ALTER TABLE a DROP CONSTRAINT a_pkey")
	deleted := k.recorded("DELETE FROM a WHERE n = 11")
	k.wants(strings.Join([]string{
		"1|10|1|insert|" + loaded, "1|11|2|update|" + updated, "1|11|3|delete|" + deleted,
		"2|20|1|insert|" + loaded, "2|20|1|insert|" + loaded, "2|20|2|delete|" + keyed, "3|30|1|insert|" + loaded, "4|40|1|insert|" + keyed,
	}, "\n"), "SELECT id, n, version, operation, seq FROM a_history ORDER BY id, version")
	k.wants("-|1|10\n-|2|20\n+|4|40", "SELECT * FROM a_diff("+loaded+", now()) ORDER BY id")
}

// commitKeys writes keys of the SQL space in one record, as another program would. A nil value deletes its key.
func (k *kit) commitKeys(keys map[string]*string) string {
	k.t.Helper()
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	for key, value := range keys {
		if value == nil {
			tx.Delete([]byte(key), vault.DeleteOptions{})
		} else {
			tx.Put([]byte(key), vault.Bytes([]byte(*value)), vault.PutOptions{})
		}
	}
	receipt, err := k.vault.Commit(k.t.Context(), tx)
	if err != nil {
		k.t.Fatal(err)
	}
	return fmt.Sprint(receipt.Seq)
}

// TestRowsWrittenEarly: a large transaction writes rows before the record that publishes their number.
func TestRowsWrittenEarly(t *testing.T) {
	k := newKit(t)
	text := func(s string) *string { return &s }
	loaded := k.recorded("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)")
	k.commitKeys(map[string]*string{"/catalog": text(`{"v":1,"last":3}`), "a2 a0 a7 ": text(`{"id":"7"}`)}) // it never commits
	k.commitKeys(map[string]*string{"a3 a0 a1 ": text(`{"id":"1"}`), "a3 a0 a5 ": text(`{"id":"5"}`), "a3 a0 a6 ": text(`{"id":"6"}`)})
	early := k.commitKeys(map[string]*string{"a3 a0 a5 ": text(`{"id":"5"}`), "a3 a0 a6 ": nil})
	k.wants("1\n2", "SELECT id FROM a_history")
	published := k.commitKeys(map[string]*string{
		"/catalog":   text(`{"v":2,"last":3}`),
		"/table 'a ": text(`{"table":3,"name":"a","columns":[{"column":1,"name":"id","member":"id","type":"integer","notNull":true}],"primary":[1],"primaryName":"a_pkey","last":1,"members":["id"],"earlier":[1]}`),
	})
	k.wants("1|1|insert|"+loaded+"\n2|1|insert|"+loaded+"\n2|2|delete|"+published+"\n5|1|insert|"+published, "SELECT id, version, operation, seq FROM a_history")
	k.wants("", "SELECT * FROM a_diff("+loaded+", "+early+")")
	k.wants("-|2\n+|5", "SELECT * FROM a_diff("+early+", "+published+")")
}

// TestHistoryOfLargeTransactions runs real transactions that span many records.
func TestHistoryOfLargeTransactions(t *testing.T) {
	k, _ := newKit(t).cramped(false)
	const history = "SELECT seq, operation, count(*) FROM a_history GROUP BY 1, 2 ORDER BY 1, 2"
	small := k.recorded("CREATE TABLE a (id int PRIMARY KEY, n numeric); INSERT INTO a VALUES (0, 0.4)")
	k.must("BEGIN; INSERT INTO a SELECT i, i FROM generate_series(1000, 1200) AS i; ROLLBACK")
	large := k.recorded("BEGIN; INSERT INTO a SELECT i, i FROM generate_series(1, 200) AS i; UPDATE a SET n = n + 1 WHERE id > 0; DELETE FROM a WHERE id > 150; COMMIT")
	k.must("ALTER TABLE a ADD UNIQUE (n); BEGIN; CREATE INDEX ON a (n, id); COMMIT")
	narrowed := k.recorded("ALTER TABLE a ALTER n TYPE int")
	k.wants(small+"|insert|1\n"+large+"|insert|150\n"+narrowed+"|update|1", history)
	k.wants("+|151\n-|1", "SELECT change, count(*) FROM a_diff("+small+", now()) GROUP BY 1 ORDER BY 1")
	k.wants("151", "SELECT graven_check('a')")
}

// TestHistoryOfReplacedRows replays the records in which release 0.5.0 replaced the rows of a table of version 1, and marked that.
func TestHistoryOfReplacedRows(t *testing.T) {
	text, err := os.ReadFile("testdata/history-0.5.0.json")
	if err != nil {
		t.Fatal(err)
	}
	var stored struct {
		Records []struct {
			Keys map[string]*string
			Rows []string
		}
		History []string // like the rows, as that release showed it
	}
	if err := json.Unmarshal(text, &stored); err != nil || len(stored.History) == 0 {
		t.Fatalf("%d versions, %v", len(stored.History), err)
	}
	k := newKit(t)
	var at []string
	for _, r := range stored.Records {
		at = append(at, k.commitKeys(r.Keys))
	}
	k.wantsFormat(1)
	for _, next := range []string{"SELECT graven_check('t')", "TRUNCATE t"} {
		k.must(next)
		k.wants(strings.Join(stored.History, "\n"), "SELECT id, s, g, operation, version FROM t_history ORDER BY id, seq, operation")
		for i, r := range stored.Records {
			k.wants(strings.Join(r.Rows, "\n"), "SELECT * FROM t AS OF SYSTEM TIME "+at[i]+" ORDER BY id")
		}
	}
	k.wantsFormat(2)
}

// TestHistoryOfFirstRelease replays the records in which release 0.1.0 rewrote and truncated a table in place.
func TestHistoryOfFirstRelease(t *testing.T) {
	text, err := os.ReadFile("testdata/history-0.1.0.json")
	if err != nil {
		t.Fatal(err)
	}
	var records []struct {
		Statement string
		Keys      map[string]*string
		Rows      []string // what 0.1.0 showed afterwards
	}
	if err := json.Unmarshal(text, &records); err != nil {
		t.Fatal(err)
	}
	k := newKit(t)
	var at []string
	for _, r := range records {
		at = append(at, k.commitKeys(r.Keys))
	}
	k.must("ALTER TABLE pay ALTER amount TYPE smallint; TRUNCATE pay")
	for i, r := range records {
		k.wants(strings.Join(r.Rows, "\n"), "SELECT * FROM pay AS OF SYSTEM TIME "+at[i]+" ORDER BY id")
	}
	k.wants(strings.Join([]string{
		"100.49|Pear_Farm_Offshore|\\N|insert", "100.00|Pear_Farm|\\N|update", "100|Pear_Farm|\\N|update", "100|Pear_Farm|t|update", "100|Pear_Farm|t|delete",
		"100|Pear_Farm|t|insert", "100|Pear_Farm|t|delete", "5|Fig|t|insert", "5|Fig|t|delete",
	}, "\n"), "SELECT amount, payee, paid, operation FROM pay_history WHERE id = 1 ORDER BY seq, operation")
	// That release counted no version for the default. It repeats a number, and the later numbers stay.
	k.wants("1|\\N\n2|\\N\n3|\\N\n3|t", "SELECT graven_version, paid FROM pay FOR SYSTEM_TIME ALL WHERE id = 1 ORDER BY graven_seq LIMIT 4")
	k.wants("4", "SELECT version FROM pay_history WHERE id = 1 AND operation = 'delete' ORDER BY seq LIMIT 1")
	k.wants("-|1|100.49|Pear_Farm_Offshore\n-|2|7.00|\\N\n+|1|100|Pear_Farm\n+|2|7|\\N", "SELECT change, id, amount, payee FROM pay_diff("+at[1]+", "+at[5]+") ORDER BY change DESC, id")
}

// countingView counts the rows and index entries that are read through a view.
type countingView struct {
	View
	reads *atomic.Int64
}

func (w countingView) count(key []byte) {
	if len(key) > 0 && key[0] != '/' {
		w.reads.Add(1)
	}
}

func (w countingView) In(space byte) View { return countingView{w.View.In(space), w.reads} }

func (w countingView) Get(key []byte) (ledger.Entry, error) {
	w.count(key)
	return w.View.Get(key)
}

func (w countingView) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for e, err := range w.View.List(q) {
			if w.count(e.Key); !yield(e, err) {
				return
			}
		}
	}
}

type countingLedger struct {
	Ledger
	reads *atomic.Int64
}

func (l countingLedger) View() View { return countingView{l.Ledger.View(), l.reads} }

// TestAlterWithoutRows counts the rows that a statement reads and the keys that it writes.
func TestAlterWithoutRows(t *testing.T) {
	k := newKit(t)
	k.must("CREATE SCHEMA s") // version 1 of the format needs more writes
	k.must(`CREATE TABLE a (id smallint PRIMARY KEY CHECK (id > 0), s varchar(5) UNIQUE CHECK (s <> ''), c char(2), n numeric(6,2), at timestamp(0), i int, list int[], gone int NOT NULL);
		INSERT INTO a SELECT i, i, 'x', i, '2026-01-02', i, ARRAY[i], i FROM generate_series(1, 50) AS i;
		CREATE TABLE b (a smallint REFERENCES a); INSERT INTO b VALUES (1); CREATE UNIQUE INDEX a_n ON a (n)`)
	var reads atomic.Int64
	k.db.ledger = countingLedger{k.db.ledger, &reads}
	touches := func(text string) (n int64) {
		reads.Store(0)
		k.must(text)
		ops, err := k.vault.View().Ops(k.written)
		if err != nil {
			t.Fatal(err)
		}
		for _, op := range ops {
			if op.Kind.WritesKey() && op.Key[0] != '/' {
				n++
			}
		}
		return n + reads.Load()
	}
	for _, change := range []string{
		"ADD c1 int", "ADD c2 text DEFAULT 'x'", "ADD c3 int NOT NULL DEFAULT 1 + 1", "ADD c4 timestamptz NOT NULL DEFAULT now()",
		"ADD c5 int NOT NULL DEFAULT 3 CHECK (c5 > 0)", "ADD c6 int CHECK (c6 > 0)", "ADD c7 int DEFAULT 1, ADD c8 int DEFAULT 2, ADD CHECK (c7 < c8)",
		"ALTER id TYPE integer", `ALTER id TYPE bigint USING "id"::bigint`, "ALTER s TYPE varchar(50)", "ALTER s TYPE text USING s", "ALTER c TYPE char(9)",
		"ALTER c TYPE varchar(9)", "ALTER n TYPE numeric(12,2)", "ALTER n TYPE numeric", "ALTER at TYPE timestamp(3)", "ALTER at TYPE timestamp",
		"ALTER i TYPE numeric", "ALTER i TYPE text", "ALTER list TYPE bigint[]", "ALTER c3 TYPE bigint",
		"ADD parent smallint REFERENCES a", "ALTER gone SET NOT NULL", "DROP gone", "RENAME id TO key", "ADD CHECK (key > 1) NOT VALID", "ADD UNIQUE USING INDEX a_n", "RENAME TO z",
	} {
		if n := touches("ALTER TABLE a " + change); n > 0 {
			t.Errorf("ALTER TABLE a %s reads or writes %d rows and index entries", change, n)
		}
	}
	k.wants("7|7|x|7.00|2026-01-02 00:00:00|7|{7}|2|3", "SELECT key, s, c, n, at, i, list, c3, c5 FROM z WHERE key = 7 AND s = '7'")
	k.must("UPDATE z SET parent = 1 WHERE key IN (2, 3); UPDATE z SET parent = NULL WHERE key = 3")
	k.wants("49|1|49|50", "SELECT (SELECT count(*) FROM z WHERE parent IS NULL), (SELECT count(*) FROM z WHERE parent = 1), (SELECT count(*) FROM z WHERE parent IS NOT DISTINCT FROM NULL), graven_check('z')")
	k.wants("1\n\\N", "SELECT parent FROM z ORDER BY parent LIMIT 2")
	k.fails(sqlstate.ForeignKeyViolation, "BEGIN; DELETE FROM b; DELETE FROM z WHERE key = 1")
	k.must("ROLLBACK")
	if n := touches("ALTER TABLE z ALTER key TYPE int"); n < 100 {
		t.Errorf("a rewrite reads and writes only %d rows, so the count misses some", n)
	}
	if n := touches("TRUNCATE z CASCADE"); n > 0 {
		t.Errorf("TRUNCATE reads or writes %d rows and index entries", n)
	}
}

// TestRenumberingConflicts: of a new number and a concurrent write, whichever commits second fails.
func TestRenumberingConflicts(t *testing.T) {
	for _, renumber := range []string{"TRUNCATE a", "ALTER TABLE a ALTER n TYPE smallint", "ALTER TABLE a DROP CONSTRAINT a_pkey"} {
		for _, write := range []string{"INSERT INTO a VALUES (2, 2)", "UPDATE a SET n = 5", "DELETE FROM a"} {
			for _, order := range [][2]string{{renumber, write}, {write, renumber}} {
				k := newKit(t)
				k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1); BEGIN; " + order[0])
				if _, _, err := run(k.outsider().Session, order[1]); err != nil {
					t.Fatal(err)
				}
				k.fails(sqlstate.SerializationFailure, "COMMIT")
			}
		}
	}
}
