package sql

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// TestDefinitionsMeanwhile changes what tables are while a transaction writes them, or what refers to them: either it
// fails, or all that has been promised holds.
func TestDefinitionsMeanwhile(t *testing.T) {
	const family = "CREATE TABLE p (id int PRIMARY KEY, u int UNIQUE); INSERT INTO p VALUES (1, 5); CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE %s ON UPDATE CASCADE, x int); INSERT INTO c VALUES (1, 1, 7)"
	cascade, setNull := fmt.Sprintf(family, "CASCADE"), fmt.Sprintf(family, "SET NULL")
	const plain = "CREATE TABLE p (id int PRIMARY KEY, u int UNIQUE); INSERT INTO p VALUES (1, 5); CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p, u int REFERENCES p (u))"
	for name, c := range map[string]struct{ setup, lines, look, want string }{
		"an index of the children":     {cascade, "BEGIN|DELETE FROM p|>CREATE INDEX ON c (x)|COMMIT", "SELECT id FROM c WHERE x = 7", ""},
		"a unique index of theirs":     {cascade, "BEGIN|UPDATE p SET id = 9|>CREATE UNIQUE INDEX ON c (p, x)|COMMIT", "SELECT id FROM c WHERE p = 9 AND x = 7", "1"},
		"NOT NULL":                     {setNull, "BEGIN|DELETE FROM p|>ALTER TABLE c ALTER p SET NOT NULL|COMMIT", "SELECT count(*) FROM c WHERE p IS NULL", "0"},
		"a check":                      {cascade, "BEGIN|UPDATE p SET id = 9|>ALTER TABLE c ADD CHECK (p < 5)|COMMIT", "SELECT count(*) FROM c WHERE p >= 5", "0"},
		"grandchildren":                {cascade, "BEGIN|DELETE FROM p|>CREATE TABLE g (c int REFERENCES c); INSERT INTO g VALUES (1)|COMMIT", "SELECT count(*) FROM g WHERE c NOT IN (SELECT id FROM c)", "0"},
		"the index that parents have":  {plain, "BEGIN|INSERT INTO c (id, u) VALUES (1, 5)|>CREATE UNIQUE INDEX p2 ON p (u)|>ALTER TABLE p DROP CONSTRAINT p_u_key|>DELETE FROM p|COMMIT", "SELECT count(*) FROM c WHERE u NOT IN (SELECT u FROM p)", "0"},
		"the index that children have": {plain, "BEGIN|DELETE FROM p|>ALTER TABLE c DROP CONSTRAINT c_p_fkey|>CREATE INDEX c2 ON c (p)|>ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p|>INSERT INTO c (id, p) VALUES (1, 1)|COMMIT", "SELECT count(*) FROM c WHERE p NOT IN (SELECT id FROM p)", "0"},
		// One order would give 0 rows to the first, the other one 1 row to the second.
		"a table that is only read": {
			"CREATE TABLE a (n int); CREATE TABLE b (id int); INSERT INTO b VALUES (1); CREATE TABLE log (n int)",
			"BEGIN|INSERT INTO a SELECT count(*) FROM b|>BEGIN|>INSERT INTO log SELECT count(*) FROM a|>DROP TABLE b|>CREATE TABLE b (id int)|>COMMIT|COMMIT",
			"SELECT (SELECT n FROM a) = 0 OR (SELECT n FROM log) = 1", "t",
		},
		"the past, up to now": {
			"CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1), (2, 1)",
			"BEGIN|>BEGIN|UPDATE a SET n = 0 WHERE id = 1 AND (SELECT sum(n) FROM a AS OF SYSTEM TIME now()) = 2|" +
				">UPDATE a SET n = 0 WHERE id = 2 AND (SELECT sum(n) FROM a AS OF SYSTEM TIME now()) = 2|>COMMIT|COMMIT", "SELECT sum(n) FROM a", "1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKit(t)
			k.must(c.setup)
			if err := k.both(k.outsider().Session, strings.Split(c.lines, "|")...); sqlstate.Of(err) == sqlstate.SerializationFailure {
				return
			}
			k.wants(c.want, c.look)
		})
	}
}

// TestIndexBesideWriters makes an index again and again while others insert: it has all rows that the table has.
func TestIndexBesideWriters(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int)")
	ids := make(chan int, 12)
	var all sync.WaitGroup
	defer all.Wait()
	defer close(ids)
	for w := range 3 {
		s := k.session(fmt.Sprint("w", w))
		all.Go(func() {
			for id := range ids {
				if _, _, err := run(s, fmt.Sprintf("INSERT INTO a VALUES (%d, 7)", id)); err != nil {
					t.Error(err)
				}
				time.Sleep(100 * time.Microsecond)
			}
		})
	}
	for i := 0; i < tally.Cases(40, 200, 2000) && !t.Failed(); i++ {
		for j := range cap(ids) {
			ids <- i*cap(ids) + j
		}
		k.must("CREATE INDEX an ON a (n)")
		k.wants("t", "SELECT (SELECT count(*) FROM a WHERE n = 7) = (SELECT count(*) FROM a WHERE n + 0 = 7)")
		k.must("DROP INDEX an")
		if i%20 == 0 {
			k.must("DELETE FROM a")
		}
	}
}

// many fills table a with 120,000 rows, more than a transaction can take. The last one has the n of the first.
func (k *kit) many() {
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int, m int)")
	for i := range 3 {
		k.must(fmt.Sprintf("INSERT INTO a SELECT g, CASE WHEN g = 120000 THEN 1 ELSE g END, g %% 7 FROM generate_series(%d, %d) AS x(g)", i*40000+1, i*40000+40000))
	}
}

// TestUniqueWhileMade takes the second of two equal rows away while a unique index is made: the first keeps its entry.
// Then it reads all rows by the index to write one, which makes a small record.
func TestUniqueWhileMade(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.many()
	deleted := false
	// The two rows are in different slices. Within one slice the duplicate is found before any entry is written.
	err := k.buildWithin(buildLimits{sliceBytes: 1 << 20, readRows: 4096, commitRows: 8192}, "CREATE UNIQUE INDEX an ON a (n)", func(commit int) {
		if deleted || commit == 1 {
			return
		}
		a := k.table("a")
		key, _, err := a.IndexKey(&a.Indexes[0], []any{int64(1), int64(1), int64(1)}, a.RowPrefix(0))
		if err == nil {
			_, deleted, err = tables.NewReader(k.db.view(), false).Get(key)
		}
		if deleted { // row 1 has its entry
			_, _, err = run(k.Session, "DELETE FROM a WHERE id = 120000")
		}
		if err != nil {
			t.Error(err)
		}
	})
	if err != nil || !deleted {
		t.Fatal(err, deleted)
	}
	k.wants("1", "SELECT id FROM a WHERE n = 1")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO a VALUES (-5, 1)")

	k.must("CREATE TABLE sums (n bigint); INSERT INTO sums SELECT sum(m) FROM a WHERE n > 0")
	line, err := k.vault.View().Record(k.vault.View().Seq())
	if err != nil || len(line) > 1<<18 {
		t.Errorf("the record of one row has %d bytes, %v", len(line), err)
	}
}

// TestIndexBrokenOff leaves CREATE UNIQUE INDEX behind its first step: nobody takes the index for a whole one.
func TestIndexBrokenOff(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 7), (2, 7)")
	list, err := Parse("CREATE UNIQUE INDEX an ON a (n)")
	if err != nil {
		t.Fatal(err)
	}
	if err := k.step(t.Context(), k.commit, func(d *definer) error { return d.createIndex(list[0].Statement.(*syntax.CreateIndex), true) }); err != nil {
		t.Fatal(err)
	}
	k.wants("f", "SELECT indisvalid FROM pg_index JOIN pg_class ON oid = indexrelid WHERE relname = 'an'")
	k.fails(sqlstate.NotInState, "CREATE UNIQUE INDEX IF NOT EXISTS an ON a (n)")
	k.must("DROP INDEX an; DELETE FROM a WHERE id = 2; CREATE UNIQUE INDEX an ON a (n)")
	k.wants("1", "SELECT id FROM a WHERE n = 7")
}

// TestIndexOfBusyTable makes an index of 20,000 rows while one client inserts a row every 20 ms.
func TestIndexOfBusyTable(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a SELECT g, g % 100 FROM generate_series(1, 20000) AS x(g)")
	s := k.session("bob")
	var stop atomic.Bool
	var all sync.WaitGroup
	defer all.Wait()
	defer stop.Store(true)
	all.Go(func() {
		for i := 100000; !stop.Load(); i++ {
			if _, _, err := run(s, fmt.Sprintf("INSERT INTO a VALUES (%d, 1)", i)); err != nil {
				t.Error(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	k.must("CREATE INDEX an ON a (n)")
}

// TestSessionForgets looks at what a session keeps of old definitions, of what it has read, and of savepoints.
func TestSessionForgets(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, x text); CREATE INDEX ON a (x); INSERT INTO a VALUES (1, '')")
	for range 300 {
		k.must("CREATE TABLE b (x int); DROP TABLE b; SELECT * FROM a")
	}
	if n := len(k.Session.tables); n > 256 {
		t.Errorf("the engine of this session knows %d tables", n)
	}
	k.must("BEGIN")
	for range 300 {
		k.must("SELECT * FROM a WHERE x = 'x'")
	}
	if n := len(k.txn.reader.Ranges); n > 100 {
		t.Errorf("the transaction has noted %d ranges, all the same", n)
	}
	k.must("ROLLBACK; CREATE TABLE c (x text); INSERT INTO c VALUES (''); BEGIN; SAVEPOINT s; RELEASE s")
	heap := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for i := range 100 {
		k.must("UPDATE c SET x = repeat('x', 400000) || $1", fmt.Sprint(i))
	}
	if kept := heap() - before; kept > 20<<20 {
		t.Errorf("one row of 400 kB was written, and %d MB are kept; counted are %d", kept>>20, k.txn.reader.Size>>20)
	}
	k.must("SAVEPOINT s")
	for i := range 100 {
		if _, _, err := run(k.Session, "UPDATE c SET x = repeat('x', 4000000) || $1", fmt.Sprint(i)); err != nil {
			if sqlstate.Of(err) != sqlstate.LimitExceeded {
				t.Error(err)
			}
			return
		}
	}
	t.Error("100 versions of 4 MB are kept for a savepoint, and nobody counts them")
}
