package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// counting is a ledger that counts records, and can behave like a process that was killed.
type counting struct {
	Vault
	records, largest atomic.Int64
	killAt           int64 // this commit and all later ones fail; 0: none does
}

func (c *counting) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if n := c.records.Add(1); c.killAt > 0 && n >= c.killAt {
		return nil, base.ErrClosed
	}
	c.largest.Store(max(c.largest.Load(), int64(tx.Len())))
	return c.Vault.Commit(ctx, tx)
}

// cramped returns a kit for the same vault in which a transaction of 40 keys is large.
func (k *kit) cramped(readCommitted bool) (*kit, *counting) {
	l := &counting{Vault: Vault{k.vault}}
	small := k.reopened(l, readCommitted)
	small.db.limits = tables.Limits{Keys: 40, Bytes: 1 << 20, BatchKeys: 16, BatchBytes: 4 << 10, SortBytes: 2 << 10}
	return small, l
}

func bothLevels(t *testing.T, test func(t *testing.T, readCommitted bool)) {
	t.Run("serializable", func(t *testing.T) { test(t, false) })
	t.Run("read committed", func(t *testing.T) { test(t, true) })
}

func TestLargeTransactions(t *testing.T) {
	tally.FromCI(t)
	const fill = "INSERT INTO t SELECT n, n FROM generate_series(1, 200) n"
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		for _, c := range []struct{ before, text, want string }{
			{"", "CREATE TABLE t AS SELECT n AS a, n AS b FROM generate_series(1, 200) n", "200|20100"},
			{"", "BEGIN; CREATE TABLE t (a int PRIMARY KEY, b int); " + fill + "; CREATE INDEX ON t (b); UPDATE t SET b = 1; DELETE FROM t WHERE a > 150; COMMIT", "150|150"},
			{"CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE)", fill, "200|20100"},
			{"CREATE TABLE t (a int PRIMARY KEY, b int); INSERT INTO t VALUES (1, 7), (0, 5)", fill + " ON CONFLICT (a) DO UPDATE SET b = t.b + 1", "201|20112"},
			{"CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE); INSERT INTO t VALUES (0, 200)", fill + " ON CONFLICT (b) DO NOTHING", "200|20100"},
			{"CREATE TABLE t (a int, b int); " + fill, "BEGIN; TRUNCATE t; " + fill + "; INSERT INTO t SELECT * FROM t; COMMIT", "400|40200"},
			{"CREATE TABLE t (a int, b int); " + fill, "ALTER TABLE t ADD PRIMARY KEY (a), ALTER b TYPE numeric USING b * 2", "200|40200"},
			{"CREATE TABLE t (a int PRIMARY KEY, b int REFERENCES t)", "INSERT INTO t SELECT n, 1100 FROM generate_series(1, 1100) n", "1100|1210000"},
			{"CREATE TABLE p AS SELECT generate_series(1, 200) n; ALTER TABLE p ADD PRIMARY KEY (n); CREATE TABLE t (a int, b int REFERENCES p)", fill, "200|20100"},
			{"CREATE TABLE t (a int PRIMARY KEY, b int); BEGIN; SAVEPOINT s; " + fill + "; ROLLBACK TO s; COMMIT", "BEGIN; " + fill + "; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; COMMIT", "200|20100"},
		} {
			plain := newKit(t)
			plain.must(c.before)
			k, l := plain.cramped(readCommitted)
			k.must(c.text)
			plain.wants(c.want, "SELECT count(*), sum(b) FROM t")
			plain.must("SELECT graven_check('t')")
			if l.records.Load() < 5 || l.largest.Load() > 45 {
				t.Errorf("%s\nwrote %d records of up to %d ops", c.text, l.records.Load(), l.largest.Load())
			}
			for seq := plain.vault.View().Seq() - 1; seq > plain.vault.View().Seq()-8; seq-- {
				rows, _, err := run(plain.Session, "SELECT count(*), sum(b) FROM t AS OF SYSTEM TIME "+strconv.FormatUint(seq, 10))
				if err == nil && !slices.Contains([]string{c.want, "200|20100", "2|12", "1|200", `0|\N`}, rows[0]) {
					t.Errorf("%s\nshows %s at record %d", c.text, rows, seq)
				}
			}
		}
	})
}

func TestLargeTransactionKeepsConstraints(t *testing.T) {
	bothLevels(t, func(t *testing.T, readCommitted bool) {
		plain := newKit(t)
		plain.must(`CREATE TABLE p AS SELECT generate_series(1, 100) n; ALTER TABLE p ADD PRIMARY KEY (n);
			CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE, p int REFERENCES p DEFERRABLE); CREATE TABLE log (a int) WITH (append_only = on)`)
		k, _ := plain.cramped(readCommitted)
		k.fails(sqlstate.UniqueViolation, "INSERT INTO t SELECT n % 99, n FROM generate_series(1, 100) n")
		k.fails(sqlstate.UniqueViolation, "INSERT INTO t SELECT n, n % 99 FROM generate_series(1, 100) n")
		k.fails(sqlstate.ForeignKeyViolation, "INSERT INTO t SELECT n, n, n FROM generate_series(1, 101) n")
		k.fails(sqlstate.ForeignKeyViolation, "BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO t SELECT n, n, n FROM generate_series(0, 100) n; COMMIT")
		for _, meanwhile := range []string{"DELETE FROM p WHERE n = 100", "INSERT INTO t VALUES (0, 0)"} {
			k.must("BEGIN; INSERT INTO t SELECT n, n, n FROM p")
			plain.must(meanwhile)
			k.fails(sqlstate.SerializationFailure, "COMMIT")
		}
		k.must("INSERT INTO log SELECT n FROM p")
		if c, err := k.catalogNow(); err != nil || c.Tables.Get("log").Earlier != nil {
			t.Errorf("an append-only table got a new number: %v", err)
		}
		plain.wants("1", "SELECT count(*) FROM t")
	})
}

func TestEarlyRowsHaveTheirAuthorship(t *testing.T) {
	t.Parallel()
	plain := newKit(t)
	k, _ := plain.cramped(false)
	k.must("SET graven.claimed_actor = 'kim'; SET graven.reason = 'load'; CREATE TABLE t AS SELECT generate_series(1, 200) n")
	rows := 0
	for seq := range plain.vault.View().Seq() {
		ops, err := plain.transactionOps(seq)
		if err != nil {
			t.Fatal(err)
		}
		before := rows
		for i := range ops {
			if _, isRow := retain.TableOf(&ops[i]); isRow && ops[i].Kind == record.OpPut {
				rows++
			}
		}
		if rows > before {
			plain.wants("kim|load", fmt.Sprintf("SELECT graven_claimed_actor(%d), graven_reason(%[1]d)", seq))
		}
	}
	if rows != 200 {
		t.Errorf("the log has %d rows", rows)
	}
}

func TestSingleRecord(t *testing.T) {
	k, l := newKit(t).cramped(false)
	k.put(singleRecord, "on", false)
	k.must("CREATE TABLE t AS SELECT generate_series(1, 200)")
	if n := l.records.Load(); n != 1 {
		t.Errorf("the transaction has %d records", n)
	}
}

// inherited kills a large transaction at one of its records, and returns how many rows later tables start with.
func inherited(t *testing.T, killAt int64, plant func(*kit)) (rows string, finished bool) {
	plain := newKit(t)
	plain.must("CREATE TABLE t (a int PRIMARY KEY)")
	k, l := plain.cramped(false)
	l.killAt = killAt
	_, _, err := run(k.Session, `BEGIN; CREATE TABLE u (a int); INSERT INTO t SELECT generate_series(1, 50);
		SAVEPOINT s; CREATE TABLE v AS SELECT generate_series(1, 50); INSERT INTO u SELECT generate_series(1, 20); ROLLBACK TO s; COMMIT`)
	if err != nil && !errors.Is(err, base.ErrClosed) {
		t.Fatal(err)
	}
	_, _, _ = run(k.Session, "ROLLBACK")
	plain.wants(map[bool]string{true: "50", false: "0"}[err == nil], "SELECT count(*) FROM t")
	plant(plain)
	plain.must("CREATE TABLE IF NOT EXISTS u (a int); CREATE TABLE w (a int); CREATE TABLE x (a int); CREATE TABLE y (a int)")
	return plain.must("SELECT count(*) FROM (TABLE u UNION ALL TABLE w UNION ALL TABLE x UNION ALL TABLE y) everything")[0], err == nil
}

func TestKillDuringLargeTransaction(t *testing.T) {
	tally.FromCI(t)
	killAt := int64(1)
	for ; ; killAt++ {
		rows, finished := inherited(t, killAt, func(*kit) {})
		if rows != "0" || killAt == 100 {
			t.Fatalf("after a kill at record %d, new tables have %s rows", killAt, rows)
		}
		if finished {
			break
		}
	}
	rows, _ := inherited(t, killAt-1, func(k *kit) { // the planted bug: the reservation is lost
		tx := &vault.Tx{}
		tx.In(record.SpaceSQL)
		tx.Put([]byte(tables.CatalogKey), vault.Bytes([]byte(`{"v":1,"last":1}`)), vault.PutOptions{})
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	})
	if rows == "0" {
		t.Error("the test does not notice a lost reservation")
	}
}
