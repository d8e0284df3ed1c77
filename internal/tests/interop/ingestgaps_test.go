package interop

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (p *ingestPair) wantOpenGaps(expected string) {
	p.Helper()
	p.wantValue("SELECT string_agg(concat_ws(' ', cause, table_name), ', ' ORDER BY cause) FROM graven_ingest_gaps, graven_ingest c WHERE to_lsn IS NULL AND NOT c.consistent", expected)
}

// wantOperations checks how many versions of each kind a table has.
func (p *ingestPair) wantOperations(table, expected string) {
	p.Helper()
	p.wantValue(`SELECT string_agg(n, ', ' ORDER BY n) FROM (SELECT step_kind || ' ' || h.operation || ' ' || count(*) AS n
		FROM graven.`+table+`_history h JOIN graven.graven_ingest_history USING (seq) GROUP BY step_kind, h.operation) r`, expected)
}

// ingestGaps has the gaps that a repair alone cannot close, and one that only a comparison finds.
func ingestGaps(p *ingestPair) {
	p.exec(`CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE gone (id int PRIMARY KEY); CREATE TABLE long (id text PRIMARY KEY);
		CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parts DEFAULT;
		INSERT INTO long VALUES ('a'), (repeat('x', 2000)); CREATE PUBLICATION p FOR TABLE t, gone, long, parts WITH (publish_via_partition_root)`)
	p.want(7, p.words("--once"), "warning: gap (key)")
	p.exec("UPDATE long SET id = repeat('y', 2000) WHERE id = 'a'; UPDATE long SET id = 'b' WHERE id LIKE 'x%'; INSERT INTO t VALUES (1); INSERT INTO parts VALUES (1)",
		"ALTER PUBLICATION p DROP TABLE gone; INSERT INTO gone VALUES (1)")
	p.want(7, p.words("--once"), "warning: gap (left)")
	p.wantOpenGaps("key public.long, left public.gone")
	p.wantValue("SELECT t.id || long.id || parts.id FROM t, long, parts", "1b1")
	p.want(1, p.words("--compare"), "no longer publishes", "differences=2")
	p.exec("DELETE FROM long WHERE id <> 'b'; ALTER PUBLICATION p ADD TABLE gone")
	p.tamper("DELETE FROM t")
	p.want(0, p.words("--once", "--compare-every", "1ms"), "warning: gap (differs): table public.t", "copied=2 ", "consistent=true")
	p.exec("ALTER PUBLICATION p SET (publish = 'insert')", "DELETE FROM t")
	p.want(7, p.words("--once"), "does not publish all kinds")
	p.wantOpenGaps("publication")
	p.exec("ALTER PUBLICATION p SET (publish = 'insert, update, delete, truncate')")
	p.wantEqual("t", "gone")
}

// ingestRewrites has migrations after which the ledger cannot find rows by their keys. None deletes a row.
func ingestRewrites(p *ingestPair) {
	p.exec(`CREATE TABLE whole (id int PRIMARY KEY, v int); CREATE TABLE rekeyed (LIKE whole INCLUDING ALL); CREATE TABLE unkeyed (LIKE whole INCLUDING ALL); CREATE TABLE bare (LIKE whole);
		CREATE TABLE parts (LIKE whole) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parts DEFAULT; CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root)`)
	for _, table := range []string{"whole", "rekeyed", "unkeyed", "bare", "part"} {
		p.exec("INSERT INTO " + table + " VALUES (1, 100), (2, 200), (3, 300); ALTER TABLE " + table + " REPLICA IDENTITY FULL")
	}
	p.exec("INSERT INTO bare VALUES (3, 300)")
	p.catchUp()
	p.exec("UPDATE whole SET v = 0 WHERE id = 1; ALTER TABLE whole ALTER v TYPE bigint",
		"ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey, ADD k serial PRIMARY KEY, REPLICA IDENTITY DEFAULT", "UPDATE rekeyed SET v = 0 WHERE k = 1",
		"ALTER TABLE unkeyed DROP CONSTRAINT unkeyed_pkey", "INSERT INTO unkeyed VALUES (1, 0)",
		"UPDATE bare SET v = 400 WHERE ctid = '(0,3)'", "ALTER TABLE bare ALTER v TYPE numeric(8,2) USING v / 100.0", "UPDATE bare SET v = 9 WHERE id = 1",
		"UPDATE parts SET v = 0 WHERE id = 1", "ALTER TABLE parts ALTER v TYPE bigint, ADD w int", "UPDATE parts SET v = 1 WHERE id = 1")
	p.wantEqual("whole", "rekeyed", "unkeyed", "bare", "parts")
	p.wantOperations("whole", "copy insert 3, transaction update 1")
	p.wantOperations("rekeyed", "copy insert 3, repair update 3")
	p.wantOperations("unkeyed", "copy insert 3, transaction insert 1")
	p.wantOperations("bare", "copy insert 4, repair update 3, transaction update 2")
	p.wantOperations("parts", "copy insert 3, transaction update 2")
	p.wantValue("SELECT max(v) FROM bare_history", "400")
}

func ingestOrder(p *ingestPair) {
	p.exec(`CREATE TYPE level AS ENUM ('low', 'high'); CREATE TABLE t (id int PRIMARY KEY, l level, cash money, n numeric, a int[]);
		INSERT INTO t VALUES (1, 'low', -9, 9, '{1}'), (3, 'high', 1000.5, 1000, '[0:0]={1}'); CREATE PUBLICATION p FOR ALL TABLES`)
	p.catchUp(`column "a" of table public.t is now text`)
	p.want(7, []string{"sql", "SELECT max(a) FROM t"}, "only the text")
	const order = "SELECT string_agg(l || ' ' || cash, ', ' ORDER BY l) FROM t"
	p.exec("ALTER TYPE level ADD VALUE 'medium' BEFORE 'high'", "INSERT INTO t VALUES (2, 'medium', 20, 'NaN')", "UPDATE t SET n = 20 WHERE id = 2")
	p.catchUp()
	p.wantValue(order, "low -9.00, medium 20.00, high 1000.50")
	p.exec("UPDATE t SET a = NULL WHERE id = 3")
	p.want(0, p.words("--once", "--retype"), "consistent=true")
	p.wantValue("SELECT concat_ws(' ', max(n), max(cash), max(pg_typeof(a)::text), max(a)) FROM t", "1000 1000.50 integer[] {1}")
	p.exec("ALTER TYPE level RENAME VALUE 'low' TO 'x'; ALTER TYPE level RENAME VALUE 'high' TO 'low'; ALTER TYPE level RENAME VALUE 'x' TO 'high'",
		"ALTER TYPE level RENAME TO rank; CREATE TABLE level (id int)")
	p.catchUp()
	p.wantValue(order, "high -9.00, medium 20.00, low 1000.50")
}

// copyPeople ingests two encrypted tables, of which one has no key, and a plain one.
func (p *ingestPair) copyPeople() {
	p.exec(`CREATE TABLE bare (id int, who text); ALTER TABLE bare REPLICA IDENTITY FULL; CREATE TABLE t (id int PRIMARY KEY, who text); CREATE TABLE plain (id int);
		INSERT INTO bare VALUES (1, 'ada'), (2, 'bob'); INSERT INTO t TABLE bare; CREATE PUBLICATION p FOR ALL TABLES`)
	for _, command := range []string{"set people --encrypt", "bind people --table t --subject-column who", "bind people --table bare --subject-column who"} {
		p.want(0, strings.Fields("retention "+command))
	}
	p.catchUp()
}

// ingestWithheld repairs tables whose erased rows no key identifies, and claims reasons about their rows.
func ingestWithheld(p *ingestPair) {
	p.copyPeople()
	const claim = `SELECT pg_logical_emit_message(true, 'graven', '{"actor": "clerk", "reason": "s3cr3t"}'); `
	const claims = "SELECT string_agg(coalesce(claimed_actor, '-') || ' ' || coalesce(left(graven_reason(seq), 26), '-'), ', ' ORDER BY seq) FROM graven.graven_ingest_history WHERE xid IS NOT NULL"
	p.exec("INSERT INTO plain VALUES (1); SELECT pg_logical_emit_message(true, 'graven', 'it''s $1')", "SELECT pg_logical_emit_message(false, 'graven', 'no'); INSERT INTO plain VALUES (2)",
		claim+"UPDATE bare SET id = 0 WHERE id = 1", claim+"INSERT INTO t VALUES (9, 'ada'); DELETE FROM t WHERE id = 9")
	p.catchUp()
	p.wantValue(claims, "- the source claims: it's $1, - -, clerk the source claims: s3cr3t, clerk the source claims a reason, clerk the source claims a reason")
	p.want(0, []string{"shred", "--data-subject", "ada"})
	p.exec(claim + "UPDATE bare SET id = 1 WHERE id = 0")
	p.catchUp()
	p.wantValue(claims, "- the source claims: it's $1, - -, clerk -, clerk -, clerk -, clerk the source claims a reason")

	p.exec(claim + "UPDATE t SET who = who WHERE id = 2")
	p.catchUp()
	p.exec("INSERT INTO bare VALUES (3, 'cy')", "ALTER TABLE t ALTER id TYPE bigint USING id + 1")
	p.want(7, p.words("--once", "--resync"), "cannot be told from erased rows", "--copy-missing")
	p.exec("UPDATE t SET who = who; DELETE FROM bare WHERE who = 'ada'; DELETE FROM t WHERE who = 'ada'")
	p.want(7, p.words("--once"), "--copy-missing")
	p.want(0, p.words("--once", "--copy-missing", "bare", "--copy-missing", "public.t"), "consistent=true")
	p.wantEqual("bare", "t")
	p.wantValue("SELECT count(*) FROM (SELECT who FROM t_history UNION ALL SELECT who FROM bare_history) r WHERE who = 'ada'", "0")
	mustIngest(p.T, filepath.WalkDir(p.store, func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte("s3cr3t")) {
			p.Errorf("%s has clear text", path)
		}
		return err
	}))
}

// TestIngestRestoredRows restores a source to a time before it deleted rows that the ledger has erased.
func TestIngestRestoredRows(t *testing.T) {
	t.Parallel()
	c := newSourceCluster(t)
	p := c.pair(t, "")
	p.db.SetMaxIdleConns(0)
	p.copyPeople()
	c.whileStopped("cp -a data copy")
	p.exec("DELETE FROM t WHERE who = 'ada'; DELETE FROM bare WHERE who = 'ada'")
	p.catchUp()
	p.want(0, []string{"shred", "--data-subject", "ada"})
	c.whileStopped("rm -r data && mv copy data")
	p.exec("INSERT INTO t VALUES (3, 'cy')")
	p.want(7, p.words("--once"), "gap (restored)", "cannot be told from erased rows")
	p.want(7, p.words("--once"))
	p.wantValue("SELECT string_agg(who, ' ' ORDER BY who) FROM (TABLE t UNION ALL TABLE bare) r", "bob bob cy")
}

// ingestSourceTime reads a table as of times by the source's clock.
func ingestSourceTime(p *ingestPair) {
	now := func() (query string) {
		mustIngest(p.T, p.db.QueryRow("SELECT format('SELECT count(*) FROM t AS OF SYSTEM TIME graven_source_position(%L)', now())").Scan(&query))
		return query
	}
	p.exec("CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t")
	p.catchUp()
	none := now()
	p.exec("INSERT INTO t VALUES (1)")
	one := now()
	p.exec("INSERT INTO t VALUES (2)")
	two := now()
	p.catchUp()
	p.exec("INSERT INTO t VALUES (3)")
	missed := now()
	p.want(0, p.words("--once", "--resync"))
	p.wantValue("SELECT concat(("+none+"), ("+one+"), ("+two+"))", "012")
	if out, err := p.command("sql", missed).CombinedOutput(); err == nil || !strings.Contains(string(out), "resync") {
		p.Errorf("a time in a gap: %v\n%s", err, out)
	}
}

// ingestExpiring binds the whole vault to a class that expires, and follows the advice.
func ingestExpiring(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t")
	for _, command := range []string{"set main --encrypt --keep 1d", "set brief --encrypt --keep 1d", "bind brief --all", "set ingest --encrypt --keep unlimited"} {
		p.want(0, strings.Fields("retention "+command))
	}
	const state = "graven_ingest graven_ingest_sources graven_ingest_tables graven_ingest_gaps graven_ingest_erased"
	p.want(4, p.words("--once"), "must not expire", state)
	for table := range strings.FieldsSeq(state) {
		p.want(0, strings.Fields("retention bind ingest --override --reason state --table "+table))
	}
	p.catchUp("copied=1 ")
	p.want(4, strings.Fields("retention bind brief --override --reason state --table graven_ingest"), "could not resume")
	p.want(4, strings.Fields("retention set ingest --keep 1d --override --reason state"), "could not resume")
}
