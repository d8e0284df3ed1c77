package sql

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

const indexedTable = `CREATE TABLE p (n int PRIMARY KEY); INSERT INTO p SELECT generate_series(0, 9);
	CREATE TABLE t (a int PRIMARY KEY, b int, c int, d int); CREATE INDEX other ON t (d);
	INSERT INTO t SELECT n, 1000 - n, n % 10, n % 7 FROM generate_series(1, 200) n`

// lastNumberOf returns the last number that a table has given to a column or an index.
func (k *kit) lastNumberOf(table string) int {
	k.t.Helper()
	space := k.db.view().In(record.SpaceSQL)
	e, missing := space.Get(tables.DocKey(tables.TablePrefix, table))
	text, unread := space.Bytes(e)
	definition, err := tables.ReadTable(text)
	if err := errors.Join(missing, unread, err); err != nil {
		k.t.Fatal(err)
	}
	return definition.Last
}

// keysSince counts the keys of rows and index entries that were written after a record.
func (k *kit) keysSince(seq uint64) (n int) {
	for e, err := range k.vault.View().In(record.SpaceSQL).List(ledger.Query{From: []byte("a"), Deleted: true}) {
		if err != nil {
			k.t.Fatal(err)
		}
		if e.Seq > seq {
			n++
		}
	}
	return n
}

// notices collects what the session says beside its answers.
func (k *kit) notices() *[]string {
	var said []string
	k.Notify = func(_ string, what *sqlstate.Error) { said = append(said, what.Message) }
	return &said
}

func TestMigrationRecordsOnlyTheNewIndex(t *testing.T) {
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		for _, c := range []struct {
			text string
			keys int
		}{
			{"CREATE INDEX ON t (c)", 200},
			{"CREATE UNIQUE INDEX ON t (b); CREATE INDEX ON t ((b + c)) WHERE a > 100", 300},
			{"ALTER TABLE t ADD UNIQUE (b), ADD FOREIGN KEY (c) REFERENCES p", 400},
			{"ALTER TABLE t ADD e int DEFAULT 3; ALTER TABLE t RENAME TO u; CREATE INDEX ON u (e); ALTER TABLE u RENAME TO t", 200},
			{"UPDATE t SET c = 11 WHERE a = 1; CREATE INDEX ON t (c); INSERT INTO t VALUES (0, 0, 0, 0)", 200 + 2 + 3},
			{"ALTER TABLE t SET (append_only = on); CREATE INDEX ON t (c)", 200},
			{"ALTER TABLE t ADD FOREIGN KEY (d) REFERENCES p; DROP INDEX other", 200},
		} {
			plain := newKit(t)
			plain.must(indexedTable)
			k, l := plain.cramped(readCommitted)
			said, before := k.notices(), plain.vault.View().Seq()
			k.must("BEGIN; " + c.text)
			plain.wants("1", "SELECT count(*) FROM pg_indexes WHERE tablename = 't' AND indexname <> 't_pkey'")
			k.must("COMMIT")
			plain.must("SELECT graven_check('t')")
			if n := plain.keysSince(before); n != c.keys || l.largest.Load() > 45 || len(*said) > 0 {
				t.Errorf("%s\nwrote %d keys in records of up to %d, and said %q; want %d keys", c.text, n, l.largest.Load(), *said, c.keys)
			}
			if !strings.Contains(c.text, "DEFAULT") { // a new default gives each row a version
				plain.wants("1", "SELECT count(*) FROM t FOR SYSTEM_TIME ALL WHERE a = 50")
			}
		}
	})
}

func TestLargeIndexInATransactionIsChecked(t *testing.T) {
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		plain := newKit(t)
		plain.must(indexedTable + "; UPDATE t SET b = 999 WHERE a = 200")
		k, _ := plain.cramped(readCommitted)
		k.fails(sqlstate.UniqueViolation, "BEGIN; CREATE UNIQUE INDEX ON t (b)") // the two rows are in different slices
		k.must("ROLLBACK; DELETE FROM t WHERE a = 200")
		k.fails(sqlstate.UniqueViolation, "BEGIN; CREATE UNIQUE INDEX ON t (b); INSERT INTO t VALUES (0, 999)")
		k.must("ROLLBACK; BEGIN; CREATE INDEX late ON t (c)")
		plain.must("INSERT INTO t VALUES (0, 0, 0, 0)")
		k.fails(sqlstate.SerializationFailure, "COMMIT")
		plain.must("CREATE INDEX ON t (d, c); CREATE INDEX ON t (a); CREATE INDEX ON t (c, b); SELECT graven_check('t')")
	})
}

// afterKilledIndex kills a migration at one of its records, and returns what a check says of an index that follows.
func afterKilledIndex(t *testing.T, killAt int64, plant func(*kit, []byte)) (check error, finished bool) {
	plain := newKit(t)
	plain.must(indexedTable)
	space := plain.db.view().In(record.SpaceSQL)
	e, _ := space.Get(tables.DocKey(tables.TablePrefix, "t"))
	definition, _ := space.Bytes(e)
	k, l := plain.cramped(false)
	before := plain.lastNumberOf("t")
	l.killAt = killAt
	_, _, err := run(k.Session, "BEGIN; COMMENT ON TABLE t IS 'x'; CREATE INDEX ON t (b) WHERE a < 60; SAVEPOINT s; CREATE INDEX ON t (b) WHERE a > 9; ROLLBACK TO s; COMMIT")
	if err != nil && !errors.Is(err, base.ErrClosed) {
		t.Fatal(err)
	}
	if used := plain.lastNumberOf("t") - before; err == nil && used != 2 {
		t.Errorf("the two indexes have used %d numbers", used)
	}
	_, _, _ = run(k.Session, "ROLLBACK")
	plant(plain, definition)
	_, _, check = run(plain.Session, "CREATE INDEX ON t (c); SELECT graven_check('t')")
	return check, err == nil
}

func TestAbandonedEntriesReachNoLaterIndex(t *testing.T) {
	killAt := int64(0)
	for finished := false; !finished; {
		var check error
		killAt++
		if check, finished = afterKilledIndex(t, killAt, func(*kit, []byte) {}); check != nil || killAt == 100 {
			t.Fatalf("after a kill at record %d: %v", killAt, check)
		}
	}
	check, _ := afterKilledIndex(t, killAt-1, func(k *kit, definition []byte) { // the planted bug: the reservation is lost
		tx := &vault.Tx{}
		tx.In(record.SpaceSQL)
		tx.Put(tables.DocKey(tables.TablePrefix, "t"), vault.Bytes(definition), vault.PutOptions{})
		tx.Put([]byte(tables.CatalogKey), vault.Bytes([]byte(`{"v":1,"last":2}`)), vault.PutOptions{})
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	})
	if check == nil {
		t.Error("the test does not notice a lost reservation")
	}
}

func TestNewIndexSkipsAbandonedEntries(t *testing.T) {
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		plain := newKit(t)
		plain.must(indexedTable)
		k, _ := plain.cramped(readCommitted)
		before := plain.lastNumberOf("t")
		k.must("BEGIN; SAVEPOINT s; CREATE INDEX ON t (b); ROLLBACK TO s; CREATE INDEX ON t (c); COMMIT")
		if used := plain.lastNumberOf("t") - before; used != 2 {
			t.Errorf("the two indexes have used %d numbers", used)
		}
		plain.must("SELECT graven_check('t')")
		plain.wants("0", "SELECT count(*) FROM t WHERE c = 900")
	})
}

func TestRewriteOfALargeTableSaysSo(t *testing.T) {
	for text, want := range map[string]bool{
		"ALTER TABLE t ALTER b TYPE bigint USING b * 2":                   true,
		"ALTER TABLE t DROP CONSTRAINT t_pkey":                            true,
		"BEGIN; CREATE INDEX ON t (c); UPDATE t SET c = 1; COMMIT":        true,
		"ALTER TABLE t ADD e int":                                         false,
		"CREATE TABLE u (a int); INSERT INTO u SELECT a FROM t":           false,
		"CREATE TABLE u AS SELECT 1 a; ALTER TABLE u ADD PRIMARY KEY (a)": false,
	} {
		plain := newKit(t)
		plain.must(indexedTable)
		k, _ := plain.cramped(false)
		said := k.notices()
		k.must(text)
		if got := slices.ContainsFunc(*said, func(s string) bool { return strings.Contains(s, "rewrites table") }); got != want {
			t.Errorf("%s\nsaid %q", text, *said)
		}
		plain.must("SELECT graven_check('t')")
	}
}

// Release 0.4.0 copied the table for a new index, and then had no limit on the changes to it.
func TestMigrationMayChangeAllRowsAfterAnIndex(t *testing.T) {
	tally.FromCI(t)
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		plain := newKit(t)
		plain.must("CREATE TABLE t (a int PRIMARY KEY, b int); INSERT INTO t SELECT n, n FROM generate_series(1, 52000) n")
		k := plain.reopened(Vault{plain.vault}, readCommitted)
		k.must("BEGIN; CREATE INDEX ON t (b)")
		k.wants("52000", "WITH moved AS (UPDATE t SET a = -a RETURNING 1) SELECT count(*) FROM moved")
		k.must("COMMIT")
		plain.wants("52000|-7", "SELECT count(*), (SELECT a FROM t WHERE b = 7) FROM t WHERE a < 0")
	})
}

// TestRandomMigrations compares migrations that write their indexes early with the same ones in memory.
func TestRandomMigrations(t *testing.T) {
	for seed := range tally.Seeds(tally.RareCases(6, 12, 60, 1000)) {
		random := rand.New(rand.NewPCG(uint64(seed), 83))
		plain, base := newKit(t), newKit(t)
		plain.must(indexedTable)
		base.must(indexedTable)
		k, _ := base.cramped(seed%2 == 0)
		both := func(text string) error {
			want, wantTag, wantErr := run(plain.Session, text)
			got, tag, err := run(k.Session, text)
			if outcome(got, tag, err) != outcome(want, wantTag, wantErr) {
				t.Fatalf("seed %d: %s\ngives %s (%v), want %s", seed, text, outcome(got, tag, err), err, outcome(want, wantTag, wantErr))
			}
			return err
		}
		const look = `SELECT (SELECT sum(a) FROM t WHERE b BETWEEN 850 AND 900), (SELECT sum(a) FROM t WHERE c = 3),
			(SELECT sum(a) FROM t WHERE b + c = 900), graven_check('t'), count(*) FROM pg_indexes`
		for range 3 {
			_ = both("BEGIN ISOLATION LEVEL " + []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}[random.IntN(3)] + "; SAVEPOINT s0")
			for range 12 {
				statements := []string{
					"CREATE INDEX x%[2]d ON t (c)", "CREATE UNIQUE INDEX x%[2]d ON t (b)", "CREATE INDEX x%[2]d ON t ((b + c))",
					"ALTER TABLE t ADD UNIQUE (a, c) -- %[1]d", "DROP INDEX IF EXISTS x%[2]d", "ALTER TABLE t ADD IF NOT EXISTS e%[2]d int",
					"INSERT INTO t VALUES (200 + %[1]d, %[1]d, %[2]d, 0)", "DELETE FROM t WHERE a = %[1]d",
					"UPDATE t SET b = b + %[2]d, c = %[2]d WHERE a = %[1]d", "UPDATE t SET c = %[2]d WHERE a BETWEEN %[1]d AND %[1]d + 12",
					"SAVEPOINT s%[2]d", "SAVEPOINT s%[2]d", "ROLLBACK TO s%[2]d", "ROLLBACK TO s%[2]d",
				}
				if both(fmt.Sprintf(statements[random.IntN(len(statements))], random.IntN(200), random.IntN(3))) != nil {
					_ = both("ROLLBACK TO s0")
				}
				_ = both(look)
			}
			_ = both([]string{"COMMIT", "COMMIT", "ROLLBACK"}[random.IntN(3)])
			if err := both(look); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

func TestRolledBackIndexIsInNobodysWay(t *testing.T) {
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
			plain := newKit(t)
			plain.must(indexedTable + "; CREATE TABLE child (a int REFERENCES t)")
			migration, _ := plain.cramped(readCommitted)
			other := plain.reopened(Vault{plain.vault}, readCommitted)
			other.must("BEGIN ISOLATION LEVEL " + level + "; INSERT INTO child SELECT a FROM t WHERE a = 1")
			migration.must("BEGIN; CREATE INDEX ON t (b); CREATE INDEX ON t (c); ROLLBACK")
			other.must("INSERT INTO child VALUES (2); UPDATE t SET c = 5 WHERE a = 3; COMMIT")

			other.must("BEGIN ISOLATION LEVEL " + level + "; UPDATE t SET c = 6 WHERE a = 3")
			migration.must("BEGIN; CREATE INDEX ON t (c); COMMIT")
			other.fails(sqlstate.SerializationFailure, "COMMIT") // it has not written the new index
			plain.must("SELECT graven_check('t')")
		}
	})
}

func TestTableMayBecomeAppendOnlyBetweenAnIndexAndALoad(t *testing.T) {
	plain := newKit(t)
	plain.must(indexedTable)
	k, l := plain.cramped(false)
	k.must(`BEGIN; CREATE INDEX ON t (c); ALTER TABLE t SET (append_only = on);
		INSERT INTO t SELECT generate_series(201, 230); INSERT INTO t SELECT generate_series(231, 300); COMMIT`)
	plain.must("SELECT graven_check('t')")
	plain.wants("300", "SELECT count(*) FROM t")
	if _, _, err := run(plain.Session, "DELETE FROM t"); err == nil || l.largest.Load() > 45 {
		t.Errorf("a delete gives %v, and the largest record has %d ops", err, l.largest.Load())
	}
}

func TestChangeOfADomainIsNoReservation(t *testing.T) {
	k := newKit(t)
	k.must("CREATE DOMAIN d AS int; CREATE TABLE t (a d)")
	writer := k.reopened(Vault{k.vault}, false)
	writer.must("BEGIN; INSERT INTO t VALUES (-1)")
	k.must("BEGIN; ALTER DOMAIN d ADD CHECK (VALUE > 0); CREATE INDEX x ON t (a); DROP INDEX x; COMMIT") // only "last" of t differs
	writer.fails(sqlstate.SerializationFailure, "COMMIT")
}
