package sql

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"graven"
	"graven/internal/testkit/tally"
	"graven/record"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
)

// counting is a ledger that counts records, and can behave like a process that was killed.
type counting struct {
	Vault
	records, largest atomic.Int64
	killAt           int64 // this commit and all later ones fail; 0: none does
}

func (c *counting) Commit(ctx context.Context, tx *graven.Tx) (*graven.Receipt, error) {
	if n := c.records.Add(1); c.killAt > 0 && n >= c.killAt {
		return nil, graven.ErrClosed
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
				if err == nil && !slices.Contains([]string{c.want, "200|20100", "2|12", `0|\N`}, rows[0]) {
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
	if err != nil && !errors.Is(err, graven.ErrClosed) {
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
	for killAt := int64(1); ; killAt++ {
		rows, finished := inherited(t, killAt, func(*kit) {})
		if rows != "0" || killAt == 100 {
			t.Fatalf("after a kill at record %d, new tables have %s rows", killAt, rows)
		}
		if finished {
			break
		}
	}
	rows, _ := inherited(t, 4, func(k *kit) { // the planted bug: the reservation is lost
		tx := &graven.Tx{}
		tx.In(record.SpaceSQL)
		tx.Put([]byte(tables.CatalogKey), graven.Bytes([]byte(`{"v":1,"last":1}`)), graven.PutOptions{})
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	})
	if rows == "0" {
		t.Error("the test does not notice a lost reservation")
	}
}

// TestRandomLargeTransactions compares transactions that write early with the same ones in memory.
func TestRandomLargeTransactions(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(tally.RareCases(4, 4, 40, 1000)) {
		random := rand.New(rand.NewPCG(uint64(seed), 41))
		plain, base := newKit(t), newKit(t)
		k, _ := base.cramped(seed%2 == 0)
		k.db.limits.HoldBytes = []int{0, 16 << 10, 48 << 10, 1 << 20}[random.IntN(4)]
		both := func(text string) error {
			want, wantTag, wantErr := run(plain.Session, text)
			got, tag, err := run(k.Session, text)
			if outcome(got, tag, err) != outcome(want, wantTag, wantErr) {
				t.Fatalf("seed %d: %s\ngives %s (%v), want %s", seed, text, outcome(got, tag, err), err, outcome(want, wantTag, wantErr))
			}
			return err
		}
		const look = "SELECT count(*), sum(a * b), (SELECT sum(a) FROM t WHERE b > 3), (SELECT count(*) FROM c) FROM t"
		_ = both("CREATE TABLE t (a int PRIMARY KEY, b int); CREATE INDEX ON t (b); CREATE TABLE c (a int REFERENCES t ON DELETE CASCADE); INSERT INTO t VALUES (1, 1)")
		_ = both("BEGIN; SAVEPOINT s0")
		for range 40 {
			from, n := random.IntN(100), random.IntN(60)
			err := both(fmt.Sprintf([]string{
				"INSERT INTO t SELECT n, %[3]d FROM generate_series(%[1]d, %[1]d + %[2]d) n ON CONFLICT (a) DO UPDATE SET b = t.b + 1",
				"INSERT INTO t SELECT a + %[1]d, b FROM t ORDER BY a LIMIT %[2]d ON CONFLICT DO NOTHING",
				"INSERT INTO c SELECT a FROM t WHERE a > %[1]d ORDER BY a LIMIT %[2]d",
				"UPDATE t SET b = b + %[3]d WHERE a BETWEEN %[1]d AND %[1]d + %[2]d",
				"DELETE FROM t WHERE a BETWEEN %[1]d AND %[1]d + %[2]d / 2",
				"SAVEPOINT s%[3]d", "SAVEPOINT s%[3]d", "ROLLBACK TO s%[3]d", "ROLLBACK TO s%[3]d",
				"SAVEPOINT r; TRUNCATE c; RELEASE r -- %[1]d",
			}[random.IntN(10)], from, n, random.IntN(3)))
			if err != nil {
				_ = both("ROLLBACK TO s0")
			}
			_ = both(look)
		}
		_ = both("COMMIT; SELECT graven_check('t'), graven_check('c')")
		_ = both("CREATE TABLE fresh (a int); TABLE fresh")
		_ = both(look)
	}
}

// TestAFailedLargeTransactionLeavesNoRows has its edge at Limits.HoldBytes.
func TestAFailedLargeTransactionLeavesNoRows(t *testing.T) {
	t.Parallel()
	const fill = "INSERT INTO t SELECT generate_series(1, 200)"
	for _, text := range []string{
		"BEGIN; " + fill + "; ROLLBACK",
		"BEGIN; CREATE TABLE u AS SELECT generate_series(1, 100) AS n; CREATE INDEX ON u (n); ROLLBACK",
		"BEGIN; SAVEPOINT s; " + fill + "; ROLLBACK TO s; COMMIT",
		"BEGIN; " + fill + "; INSERT INTO t VALUES (1); COMMIT",
	} {
		for hold, kept := range map[int]bool{48 << 10: false, 16 << 10: true} {
			plain := newKit(t)
			plain.must("CREATE TABLE t (n int PRIMARY KEY)")
			k, l := plain.cramped(false)
			k.db.limits.HoldBytes = hold
			if _, _, err := run(k.Session, text); err != nil && sqlstate.Of(err) != sqlstate.UniqueViolation {
				t.Fatal(err)
			}
			if largest := l.largest.Load(); largest == 0 || (largest > 2) != kept { // a reservation has only definitions
				t.Errorf("%s\nwith space for %d bytes, the largest record has %d ops", text, hold, largest)
			}
		}
	}
}
