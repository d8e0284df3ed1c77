package sql

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/sql/scratch"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// scratchDisk counts the scratch files of a database, and can be full.
type scratchDisk struct {
	created, open int
	full          bool
}

type scratchFile struct {
	scratch.File
	disk *scratchDisk
}

func (k *kit) watchScratch() *scratchDisk {
	d, create := &scratchDisk{}, k.db.tempFile
	k.db.tempFile = func() (scratch.File, error) {
		f, err := create()
		d.created, d.open = d.created+1, d.open+1
		return scratchFile{f, d}, err
	}
	return d
}

func (f scratchFile) WriteAt(p []byte, at int64) (int, error) {
	if f.disk.full {
		return 0, sqlstate.New(sqlstate.DiskFull, "the disk is full")
	}
	return f.File.WriteAt(p, at)
}

func (f scratchFile) Close() error {
	f.disk.open--
	return f.File.Close()
}

// TestRandomLargeTransactions compares transactions that use a scratch file with the same ones in memory. In a dry run,
// the file also covers rows of the ledger.
func TestRandomLargeTransactions(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(tally.RareCases(6, 12, 60, 1000)) {
		random := rand.New(rand.NewPCG(uint64(seed), 41))
		plain, base := newKit(t), newKit(t)
		k, _ := base.cramped(seed%2 == 0)
		k.db.limits.HoldBytes = []int{0, 2 << 10, 16 << 10}[random.IntN(3)]
		disk, dryRun := k.watchScratch(), seed%3 == 0
		both := func(text string) error {
			want, wantTag, wantErr := run(plain.Session, text)
			got, tag, err := run(k.Session, text)
			if outcome(got, tag, err) != outcome(want, wantTag, wantErr) {
				t.Fatalf("seed %d: %s\ngives %s (%v), want %s", seed, text, outcome(got, tag, err), err, outcome(want, wantTag, wantErr))
			}
			return err
		}
		const look = `SELECT count(*), sum(a * b), (SELECT sum(a) FROM t WHERE b > 3), (SELECT count(*) FROM c), (SELECT max(a) FROM t WHERE a < 70),
			(SELECT string_agg(a::text, ' ') FROM (SELECT a FROM t WHERE u > 20 ORDER BY u DESC LIMIT 40) last) FROM t`
		_ = both(`CREATE TABLE t (a int PRIMARY KEY, b int, u int UNIQUE); CREATE INDEX ON t (b); CREATE TABLE c (a int REFERENCES t ON DELETE CASCADE);
			INSERT INTO t SELECT n * 15, n, n * 15 FROM generate_series(1, 9) n`)
		if _ = both("BEGIN"); dryRun {
			k.must("SET LOCAL graven.dry_run = on")
		}
		_ = both("SAVEPOINT s0; INSERT INTO t SELECT n, 0, n FROM generate_series(200, 260) n")
		for range 40 {
			from, n := random.IntN(100), random.IntN(60)
			err := both(fmt.Sprintf([]string{
				"INSERT INTO t SELECT n, %[3]d, n FROM generate_series(%[1]d, %[1]d + %[2]d) n ON CONFLICT (a) DO UPDATE SET b = t.b + 1",
				"INSERT INTO t SELECT a + %[1]d, b FROM t ORDER BY a LIMIT %[2]d ON CONFLICT DO NOTHING",
				"SAVEPOINT r; INSERT INTO t VALUES (1000 + %[2]d, 0, %[1]d) ON CONFLICT (u) DO NOTHING; RELEASE r",
				"INSERT INTO c SELECT a FROM t WHERE a > %[1]d ORDER BY a LIMIT %[2]d",
				"UPDATE t SET b = b + %[3]d WHERE a BETWEEN %[1]d AND %[1]d + %[2]d",
				"UPDATE t SET u = %[2]d WHERE a = %[1]d",
				"DELETE FROM t WHERE a BETWEEN %[1]d AND %[1]d + %[2]d / 2",
				"SAVEPOINT s%[3]d", "SAVEPOINT s%[3]d", "ROLLBACK TO s%[3]d", "ROLLBACK TO s%[3]d",
				"SAVEPOINT r; TRUNCATE c; RELEASE r -- %[1]d",
				"ALTER TABLE t ALTER b TYPE int USING b + %[3]d",
			}[random.IntN(13)], from, n, random.IntN(3)))
			if err != nil {
				_ = both("ROLLBACK TO s0")
			}
			_ = both(look)
		}
		if dryRun {
			_ = both("ROLLBACK")
		} else {
			_ = both("COMMIT")
		}
		_ = both("SELECT graven_check('t'), graven_check('c'); CREATE TABLE fresh (a int); TABLE fresh")
		if _ = both(look); disk.created != 1 || disk.open != 0 {
			t.Errorf("seed %d: %d scratch files were created, and %d are open", seed, disk.created, disk.open)
		}
	}
}

func TestAFailedLargeTransactionLeavesNoRows(t *testing.T) {
	t.Parallel()
	const fill = "INSERT INTO t SELECT 's3cr3t' || n, 1 FROM generate_series(1, 100) n"
	for _, c := range []struct{ first, meanwhile, last, code string }{
		{first: "BEGIN; " + fill, last: "ROLLBACK"},
		{first: "BEGIN; " + fill + "; DECLARE c CURSOR FOR TABLE t"}, // the session ends
		{first: "BEGIN; SAVEPOINT s; " + fill, last: "ROLLBACK TO s; COMMIT"},
		{first: "BEGIN; " + fill, last: "DELETE FROM t; COMMIT"},
		{first: "BEGIN; " + fill, last: "DROP TABLE t; COMMIT"},
		{first: "BEGIN; CREATE TABLE u AS SELECT 's3cr3t' || n AS s FROM generate_series(1, 100) n", last: "CREATE INDEX ON u (s); ROLLBACK"},
		{last: fill + " UNION ALL SELECT 's3cr3t1', 1", code: sqlstate.UniqueViolation},
		{first: "BEGIN; SET CONSTRAINTS ALL DEFERRED; " + fill, last: "INSERT INTO t VALUES ('', 2); COMMIT", code: sqlstate.ForeignKeyViolation},
		{first: "BEGIN; " + fill, meanwhile: "INSERT INTO t VALUES ('other')", last: "COMMIT", code: sqlstate.SerializationFailure},
		{first: "BEGIN; " + fill, meanwhile: "DELETE FROM p", last: "COMMIT", code: sqlstate.SerializationFailure},
		{first: "BEGIN; " + fill, meanwhile: "CREATE TABLE u (n int)", last: "COMMIT", code: sqlstate.SerializationFailure},
		{first: "BEGIN; " + fill + "; INSERT INTO p VALUES (2)", meanwhile: "INSERT INTO p VALUES (2)", last: "COMMIT", code: sqlstate.SerializationFailure},
		{first: "BEGIN; SELECT count(*) FROM p; " + fill, meanwhile: "INSERT INTO p VALUES (2)", last: "COMMIT", code: sqlstate.SerializationFailure},
		{first: "SET graven.dry_run = on", last: fill, code: sqlstate.ReadOnlyTransaction},
		{first: "BEGIN; SET LOCAL graven.dry_run = on; " + fill, last: "RESET graven.dry_run; COMMIT", code: sqlstate.ReadOnlyTransaction},
	} {
		files := newSecretKit(t)
		files.must("CREATE TABLE p (n int PRIMARY KEY); INSERT INTO p VALUES (1); CREATE TABLE t (s text PRIMARY KEY, p int REFERENCES p DEFERRABLE)")
		k, _ := files.cramped(false)
		k.db.limits.HoldBytes = 4 << 10
		disk := k.watchScratch()
		k.must(c.first)
		files.must(c.meanwhile)
		if _, _, err := run(k.Session, c.last); err != nil && sqlstate.Of(err) != c.code || err == nil && c.code != "" {
			t.Errorf("%+v gives %v", c, err)
		}
		if c.last == "" {
			_ = k.Close()
		}
		if files.hasNoPlaintext(fmt.Sprint(c)); disk.created != 1 || disk.open != 0 {
			t.Errorf("%+v: %d scratch files were created, and %d are open", c, disk.created, disk.open)
		}
	}
}

func TestScratchFileBeginsAtHoldBytes(t *testing.T) {
	t.Parallel()
	for hold, files := range map[int]int{16 << 10: 0, 12 << 10: 1} { // 100 rows count as 14 KiB
		k, _ := newKit(t).cramped(false)
		k.db.limits.HoldBytes = hold
		disk := k.watchScratch()
		k.wants("100", "CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100); SELECT count(*) FROM t")
		if disk.created != files {
			t.Errorf("with %d bytes of memory, there were %d scratch files", hold, disk.created)
		}
	}
}

func TestFullScratchDiskFailsOnlyTheStatement(t *testing.T) {
	t.Parallel()
	k, _ := newKit(t).cramped(false)
	k.db.limits.HoldBytes = 4 << 10
	disk := k.watchScratch()
	k.must("BEGIN; CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100); SAVEPOINT s")
	disk.full = true
	k.fails(sqlstate.DiskFull, "INSERT INTO t SELECT generate_series(101, 200)")
	k.wants("100|5050", "ROLLBACK TO s; COMMIT; SELECT count(*), sum(n) FROM t")
}

func TestCursorsKeepTheScratchFile(t *testing.T) {
	t.Parallel()
	k, _ := newKit(t).cramped(false)
	disk := k.watchScratch()
	k.must("BEGIN; CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100); SAVEPOINT s")
	k.fails(sqlstate.UndefinedTable, "DECLARE bad CURSOR FOR TABLE missing")
	k.must("ROLLBACK TO s; DECLARE c CURSOR WITH HOLD FOR SELECT sum(n) FROM t; UPDATE t SET n = -n; COMMIT")
	if k.wants("5050", "FETCH c"); disk.open != 1 {
		t.Errorf("%d scratch files are open for the cursor", disk.open)
	}
	if k.wants("-5050", "CLOSE c; SELECT sum(n) FROM t"); disk.open != 0 {
		t.Error("the scratch file outlasts the cursor")
	}
}

// A savepoint must not keep all later rows in memory, although each statement at READ COMMITTED has a mark of its own.
func TestSavepointKeepsMemoryBounded(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	k, _ := newKit(t).cramped(true)
	k.db.limits = tables.DefaultLimits()
	k.db.limits.Keys, k.db.limits.HoldBytes = 4, 1<<20
	k.must("BEGIN; CREATE TABLE t (s text); SAVEPOINT s")
	const rows = tables.MaxWrites/200_000 + 100
	for range rows {
		k.must("INSERT INTO t VALUES (repeat('x', 200000))")
	}
	k.wants(itoa(rows), "SELECT count(*) FROM t")
}

// cancelling is a ledger that cancels a statement at each commit.
type cancelling struct {
	Vault
	cancel context.CancelFunc
}

func (c *cancelling) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	c.cancel()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return c.Vault.Commit(ctx, tx)
}

func TestCancelDoesNotStopALargeCommit(t *testing.T) {
	t.Parallel()
	plain := newKit(t)
	l := &cancelling{Vault{plain.vault}, func() {}}
	k := plain.reopened(l, false)
	k.db.limits = smallRecords
	k.must("BEGIN; CREATE TABLE t AS SELECT generate_series(1, 100)")
	k.ctx, l.cancel = context.WithCancel(t.Context())
	k.must("COMMIT")
	plain.wants("100", "SELECT count(*) FROM t")
}

func TestDryRunWritesNoRecord(t *testing.T) {
	t.Parallel()
	k, l := newKit(t).cramped(false)
	k.must("CREATE TABLE log (id serial PRIMARY KEY, n int UNIQUE) WITH (append_only = on); INSERT INTO log VALUES (0, 0)")
	before := l.records.Load()
	k.must("SET graven.dry_run = on; BEGIN; CREATE TABLE t AS SELECT generate_series(1, 100); INSERT INTO log (n) SELECT generate_series(1, 100)")
	k.wants("101|100", "SELECT count(*), max(id) FROM log")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO log (n) VALUES (0)")
	k.must("ROLLBACK; BEGIN; TABLE log; COMMIT")
	k.fails(sqlstate.ReadOnlyTransaction, "CREATE INDEX ON log (n)")
	if n := l.records.Load() - before; n != 0 {
		t.Errorf("the dry runs have written %d records", n)
	}
	k.wants("1", "RESET graven.dry_run; INSERT INTO log (n) VALUES (1) RETURNING id")
}
