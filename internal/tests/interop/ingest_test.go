package interop

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestIngest(t *testing.T) {
	c := newSourceCluster(t)
	for name, test := range map[string]func(*ingestPair){
		"types": ingestTypes, "keys": ingestKeys, "definitions": ingestDefinitions, "compare": ingestCompare, "erased": ingestErased,
		"rewrites": ingestRewrites, "withheld": ingestWithheld, "replaced": ingestReplaced, "answers": ingestAnswers,
	} {
		t.Run(name, func(t *testing.T) { test(c.pair(t, "")) })
		t.Run(name+" on a server", func(t *testing.T) {
			p := c.pair(t, "")
			p.serve("127.0.0.1:0")
			test(p)
		})
	}
	for name, test := range map[string]func(*ingestPair){
		"publication": ingestPublication, "large": ingestLarge, "slot": ingestSlot, "following": ingestFollowing,
		"unpublished": ingestUnpublished, "shapes": ingestShapes, "parameters": ingestParameters,
		"gaps": ingestGaps, "time": ingestSourceTime, "order": ingestOrder, "expiring": ingestExpiring,
		"between": ingestBetweenChecks, "relatives": ingestRelatives,
	} {
		t.Run(name, func(t *testing.T) { test(c.pair(t, "")) })
	}
	t.Run("encoding", func(t *testing.T) {
		p := c.pair(t, "ENCODING 'LATIN1' TEMPLATE template0")
		p.exec(`CREATE TABLE "größe" (id int PRIMARY KEY, "é" text); INSERT INTO "größe" VALUES (1, 'ñandú'); CREATE PUBLICATION p FOR ALL TABLES`)
		p.catchUp()
		p.exec(`INSERT INTO "größe" VALUES (2, 'Ærø')`)
		p.wantEqual(`"größe"`)
	})
	t.Run("locale", func(t *testing.T) { ingestLocale(c, t) })
	t.Run("standby", func(t *testing.T) { ingestStandby(c.pair(t, "")) })
	t.Run("refusals", func(t *testing.T) { ingestRefusals(c, c.pair(t, "")) })
}

func ingestTypes(p *ingestPair) {
	p.exec(`CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE DOMAIN cents AS numeric(8,2); CREATE TYPE pair AS (a int, b text);
		CREATE SCHEMA "Odd Schema"; CREATE TABLE "Odd Schema"."a ""$1' table" (id bigint PRIMARY KEY, "select" boolean, "$2" smallint, r real, d float8, n numeric,
			n2 numeric(8,2), n3 numeric(3,-2), t text, v varchar(5), c char(4), bp bpchar, b bytea, u uuid, day date, at time, ts timestamp(3), tz timestamptz, iv interval,
			j json, jb jsonb, ip inet, net cidr, ints int[], texts text[], m mood, moods mood[], dom cents, doms cents[], comp pair, ttz timetz, cash money[], bits bit(3),
			rng int4range, pt point, boxes box[], o oid, reg regclass, x xml, tsv tsvector, ch "char", chars char(2)[]);
		CREATE TABLE odd (id numeric PRIMARY KEY, n numeric, f float8, day date, tz timestamptz, a int[], z float8, j json);
		CREATE PUBLICATION p FOR ALL TABLES`,
		"ALTER DATABASE "+p.name+" SET TimeZone = 'Asia/Kolkata'", "ALTER DATABASE "+p.name+" SET IntervalStyle = sql_standard", "ALTER DATABASE "+p.name+" SET bytea_output = escape")
	const table = `"Odd Schema"."a ""$1' table"`
	insert := func(id int) string {
		return fmt.Sprintf(`INSERT INTO %s VALUES (%d, true, -3, 1.1, '-Infinity', 1.500, 4, 1234, E'a\\b''c\n$1 €', 'ab ', 'x', 'y  ', '\x00ff', gen_random_uuid(), '2024-02-29',
			'12:00:01.5', '2024-01-01 10:00:00.123', '2024-06-01 10:00+05:30', '1 year -2 days 03:04:05.6', '{"b": 1,  "a": 2}', '{"b": 1.50, "a": ["é"]}', '10.0.0.1', '10.0.0.0/8',
			'{{1,2},{3,NULL}}', '{"a b","",NULL,"NULL"}', 'ok', '{sad,ok}', 3, '{1.5}', '(1,"x y")', '10:00+02', '{12.5}', B'101', '[1,5)', '(1,2)', '{(1,1),(0,0);(2,2),(1,1)}', 7,
			'pg_class', '<a/>', 'a b', 'q', '{a}'); INSERT INTO %[1]s (id) VALUES (-%[2]d)`, table, id)
	}
	p.exec(insert(1), "INSERT INTO odd VALUES (1.0, 'NaN', 0.1, '2020-01-01', '2020-01-01', '{1}', '-0', 'null')")
	p.wantEqual(table, "odd")
	p.exec(insert(2), "UPDATE "+table+" SET d = 1e-300 WHERE id = 1",
		`INSERT INTO odd VALUES (2, 1, 'NaN', '0044-03-15 BC', 'infinity', '[0:1]={1,2}', 0, '"\u0000"')`, "UPDATE odd SET id = 1.00 WHERE id = 1", "INSERT INTO odd (id) VALUES ('NaN')", "DELETE FROM odd WHERE id = 2")
	p.catchUp(`column "a" of table public.odd is now text`)
	p.wantEqual(table, "odd")
	p.wantValue("SELECT concat_ws(' ', pg_typeof(n2), pg_typeof(tz), pg_typeof(jb), pg_typeof(ints), pg_typeof(dom), pg_typeof(m), pg_typeof(moods), pg_typeof(iv), pg_typeof(d), pg_typeof(j), pg_typeof(ip)) FROM "+table+" WHERE id = 2",
		"numeric timestamp with time zone jsonb integer[] numeric mood mood[] interval double precision json inet")
	p.want(0, p.words("--compare"), "differences=0")
}

func ingestKeys(p *ingestPair) {
	const large = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 400) n)"
	p.exec(`CREATE TABLE two (a int, b text, v int, doc text, PRIMARY KEY (b, a)); CREATE TABLE whole (a int, j json, doc text); ALTER TABLE whole REPLICA IDENTITY FULL;
		CREATE TABLE keyed (id int PRIMARY KEY, v int); ALTER TABLE keyed REPLICA IDENTITY FULL;
		CREATE TABLE indexed (id int PRIMARY KEY, code text NOT NULL UNIQUE); ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_code_key;
		CREATE TABLE nothing (id int PRIMARY KEY); ALTER TABLE nothing REPLICA IDENTITY NOTHING; CREATE TABLE log (line text);
		CREATE TABLE swapped (id int PRIMARY KEY DEFERRABLE, v int); ALTER TABLE swapped REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR ALL TABLES`,
		`INSERT INTO two VALUES (1, 'x', 0, `+large+`), (2, 'x', 0, NULL); INSERT INTO whole VALUES (1, '{}', NULL), (1, '{}', NULL), (1, '{}', NULL), (2, NULL, `+large+`);
		INSERT INTO keyed VALUES (1, 1); INSERT INTO indexed VALUES (1, 'a'), (2, 'b'); INSERT INTO log VALUES ('same'), ('same'); INSERT INTO swapped VALUES (1, 1), (2, 2)`)
	p.catchUp("the tables are consistent as of record")
	p.exec("UPDATE two SET v = 1", "UPDATE two SET a = a + 10, b = 'y'", "DELETE FROM two WHERE a = 12", "INSERT INTO two VALUES (12, 'y', 5); DELETE FROM two WHERE a = 12", "INSERT INTO two VALUES (12, 'y', 6)",
		"DELETE FROM whole WHERE ctid = (SELECT min(ctid) FROM whole WHERE a = 1)", "UPDATE whole SET a = a + 1", "UPDATE keyed SET id = 2", "UPDATE indexed SET id = id + 10", "UPDATE indexed SET code = 'c' WHERE id = 11",
		"DELETE FROM indexed WHERE id = 12", "INSERT INTO nothing VALUES (1)", "INSERT INTO log VALUES ('same')", "UPDATE swapped SET id = 3 - id")
	p.catchUp("copied=0 transactions=14 ")
	p.wantEqual("two", "whole", "keyed", "indexed", "nothing", "log", "swapped")
	p.wantValue("SELECT count(DISTINCT xid) FROM graven.graven_ingest_history WHERE commit_time IS NOT NULL AND lsn IS NOT NULL", "14")
	var xid string
	mustIngest(p.T, p.db.QueryRow("SELECT xmin FROM keyed").Scan(&xid))
	p.wantValue("SELECT source.xid FROM graven.keyed_history o JOIN graven.graven_ingest_history source ON source.seq = o.graven_seq WHERE o.id = 2", xid)
	p.exec("INSERT INTO log VALUES ('before'); TRUNCATE log, keyed; INSERT INTO log VALUES ('after')")
	p.catchUp("copied=0 transactions=1 ")
	p.wantEqual("log", "keyed")
	proof := p.ledgerRows("SELECT graven_prove('SELECT * FROM indexed') AS proof")[0]["proof"]
	mustIngest(p.T, os.WriteFile(p.store+".proof", []byte(*proof), 0o600))
	p.want(0, []string{"verify", p.store + ".proof", "--vkey", strings.Fields(p.want(0, []string{"key"}))[0]}, "verified")
}

func ingestDefinitions(p *ingestPair) {
	p.exec("CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (id int PRIMARY KEY, a text, b int, m mood); INSERT INTO t VALUES (1, '10', 1, 'sad'), (2, '20', 2, NULL); CREATE PUBLICATION p FOR ALL TABLES")
	p.catchUp()
	for _, step := range []struct {
		transactions []string
		said         string
	}{
		{[]string{"ALTER TABLE t ADD c text DEFAULT 'it''s'"}, "copied=0"},
		{[]string{"UPDATE t SET b = 3 WHERE id = 1; ALTER TABLE t ADD d int[] DEFAULT '{7}', ADD e date; UPDATE t SET b = 4 WHERE id = 1"}, "copied=0 transactions=1"},
		{[]string{"ALTER TABLE t RENAME c TO x; ALTER TABLE t RENAME d TO c; ALTER TABLE t DROP e", "UPDATE t SET b = 5 WHERE id = 1"}, "copied=0"},
		{[]string{"ALTER TABLE t ADD r float8 DEFAULT random()", "UPDATE t SET b = 6 WHERE id = 1"}, "copied=1"},
		{[]string{"ALTER TABLE t ALTER b TYPE bigint, ALTER a TYPE int USING a::int + 1", "UPDATE t SET b = 1e10 WHERE id = 1"}, "copied=1"},
		{[]string{"ALTER TABLE t ALTER a TYPE int USING a * 2"}, "copied=2"},
		{[]string{"ALTER TABLE t DROP r; ALTER TABLE t ADD r float8", "UPDATE t SET b = 7 WHERE id = 1"}, "new definition"},
		{[]string{"ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'"}, "copied=1"},
		{[]string{"ALTER TABLE t RENAME x TO y", "UPDATE t SET b = 8 WHERE id = 1", "ALTER TABLE t ADD f int DEFAULT 1", "UPDATE t SET b = 9 WHERE id = 1", "ALTER TABLE t DROP y"}, "transactions=2"},
		{[]string{"ALTER TABLE t DROP CONSTRAINT t_pkey, ALTER id DROP NOT NULL, ADD k serial PRIMARY KEY", "UPDATE t SET id = NULL WHERE k = 1"}, "transactions=1"},
		{[]string{"CREATE SCHEMA s; ALTER TABLE t SET SCHEMA s", "UPDATE s.t SET b = 0", "ALTER TABLE s.t SET SCHEMA public"}, "transactions=1"},
	} {
		p.exec(step.transactions...)
		p.catchUp(step.said)
		for _, text := range p.differences("t") {
			p.Fatalf("after %q: %s", step.transactions, text)
		}
	}
	p.wantValue("SELECT pg_typeof(a) FROM t LIMIT 1", "integer")
	p.wantValue("SELECT count(DISTINCT b) FROM graven.t_history WHERE b IN (4, 5, 6, 7, 8, 9)", "6")
	p.exec("DROP TABLE t; CREATE TABLE t (name text PRIMARY KEY); INSERT INTO t VALUES ('new')", "UPDATE t SET name = 'newer'")
	p.catchUp("the ledger keeps the earlier one as public.t_", "was dropped")
	p.wantEqual("t")
	p.wantValue("SELECT count(*) FROM graven.t_history", "3")
}

func ingestPublication(p *ingestPair) {
	p.exec(`CREATE TABLE f (id int PRIMARY KEY, doc text, secret text, twice int GENERATED ALWAYS AS (id * 2) STORED); CREATE TABLE later (id int PRIMARY KEY);
		CREATE TABLE g (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED);
		CREATE TABLE parts (id int PRIMARY KEY, v text) PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10);
		CREATE TABLE high (v text, id int PRIMARY KEY); ALTER TABLE parts ATTACH PARTITION high FOR VALUES FROM (10) TO (20);
		INSERT INTO f VALUES (1, (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 400) n), 'hidden'), (11, 'b', 'hidden');
		INSERT INTO parts VALUES (1, 'a'), (11, 'b'); INSERT INTO later VALUES (1); INSERT INTO g VALUES (1);
		CREATE TABLE half (a int, b int, PRIMARY KEY (a, b));
		CREATE PUBLICATION p FOR TABLE f (id, doc) WHERE (id > 10), half (a), parts, g WITH (publish_via_partition_root)`)
	p.catchUp(`generated columns "twice" of table public.g`)
	p.wantValue("SELECT string_agg(to_jsonb(f)::text, '') FROM f", `{"id": 11, "doc": "b"}`)
	p.exec("UPDATE f SET id = 12 WHERE id = 1", "UPDATE f SET id = 2 WHERE id = 11", "UPDATE parts SET id = 12 WHERE id = 1", "INSERT INTO parts VALUES (2, 'c')", "INSERT INTO g VALUES (2)", "INSERT INTO half VALUES (1, 1), (1, 2)")
	p.wantEqual("parts", "(SELECT id, doc FROM f WHERE id > 10) f", "(SELECT id FROM g) g", "(SELECT a FROM half) half")
	p.wantValue("SELECT count(*) FROM f", "1")
	p.exec("TRUNCATE low", "ALTER PUBLICATION p ADD TABLE later")
	p.wantEqual("parts", "later")
	p.exec("ALTER PUBLICATION p DROP TABLE later", "INSERT INTO later VALUES (2)", "ALTER PUBLICATION p ADD TABLE later", "DELETE FROM later WHERE id = 1", "ALTER TABLE parts DETACH PARTITION high")
	p.wantEqual("parts", "later")
	p.exec("ALTER TABLE parts ATTACH PARTITION high FOR VALUES FROM (10) TO (20)", "UPDATE parts SET v = 'e' WHERE id = 11")
	p.wantEqual("parts")
	p.exec("ALTER PUBLICATION p DROP TABLE later", "ALTER PUBLICATION p SET (publish_via_partition_root = false)", "INSERT INTO parts VALUES (3, 'd')")
	p.want(7, p.words("--once"), "public.later was dropped or has left the publication", "--retire")
	p.want(3, p.words("--once", "--retire", "other"), "no table other")
	p.want(0, p.words("--once", "--retire", "later", "--retire", "public.parts"), "consistent=true")
	p.wantEqual("low", "later")
	p.want(0, p.words("--compare"), "differences=0")
}

func ingestLarge(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 51000); CREATE TABLE long (id text PRIMARY KEY); CREATE PUBLICATION p FOR ALL TABLES")
	p.catchUp()
	p.exec("UPDATE t SET id = -id") // two keys for each row
	in := p.follow()
	in.await(p.T, "is written in parts")
	in.end(syscall.SIGKILL)
	p.wantEqual("t")
	p.wantValue("SELECT string_agg(part || ' ' || consistent, ', ' ORDER BY step) FROM graven.graven_ingest_history WHERE xid IS NOT NULL", "25500 false, 0 true")
	p.exec("INSERT INTO long VALUES ('a'), (repeat('x', 2000))")
	p.want(7, p.words("--once"), "public.long", "the limit is", "replica identity")
	p.wantValue("SELECT count(*) FROM long", "1")
}

func ingestCompare(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE log (v text); INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c'); INSERT INTO log VALUES ('x'), ('x'); CREATE PUBLICATION p FOR ALL TABLES")
	p.want(3, p.words("--compare"), "never ingested")
	p.catchUp()
	p.want(0, p.words("--compare"), "tables=2 rows=5 differences=0")
	p.tamper("UPDATE t SET v = 'z' WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (4, NULL); INSERT INTO log VALUES ('x')")
	p.want(1, p.words("--compare"), "public.t (id='1'): v is 'a' in the source and 'z' in the ledger", "(id='2'): only in the source", "(id='4'): only in the ledger", "public.log (v='x'): only in the ledger", "differences=4")
	p.want(1, p.words("--compare", "-o", "json"), `{"table":"public.t","difference":"only_in_ledger","key":["id"],"ledger":{"id":"4","v":null}}`)
	p.exec("UPDATE t SET v = 'd' WHERE id = 3", "UPDATE t SET v = 'e' WHERE id = 2", "UPDATE t SET v = 'f' WHERE id = 3")
	p.want(1, p.words("--compare"), "lacks 3 of the source's transactions")
	p.want(6, p.words("--once"), "does not fit the ledger's rows", "--resync")
	p.wantValue("SELECT v FROM t WHERE id = 3", "d")
	p.wantOpenGaps("differs")
	p.want(0, p.words("--once", "--resync"), "copied=5 ")
	p.wantEqual("t", "log")
}

func ingestSlot(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR ALL TABLES", "SELECT pg_create_logical_replication_slot('taken', 'pgoutput')")
	p.want(6, p.words("--once", "--slot", "taken"), "exists already")
	p.want(0, p.words("--once", "--slot", "mine"))
	p.exec("INSERT INTO t VALUES (1)", "SELECT pg_replication_slot_advance('mine', pg_current_wal_lsn())")
	p.want(6, p.words("--once"), "something else has read it", "--resync")
	p.want(0, p.words("--drop-slot"), "dropped slot mine")
	p.want(6, p.words("--once"), "no longer exists")
	p.wantOpenGaps("slot")
	p.want(1, p.words("--compare"), "no longer exists", "only in the source")
	p.want(0, p.words("--once", "--resync"), "copied=1 ")
	p.exec("INSERT INTO t VALUES (2)")
	p.wantEqual("t")
}

func ingestFollowing(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (id int); CREATE PUBLICATION p FOR TABLE t")
	in := p.follow("--debug-listen", "127.0.0.1:0")
	in.await(p.T, "following publication")
	p.exec("INSERT INTO t VALUES (1)", "INSERT INTO other SELECT generate_series(1, 100)")
	var goal string
	mustIngest(p.T, p.db.QueryRow("SELECT pg_current_wal_lsn()").Scan(&goal))
	awaitIngest(p.T, "the slot to pass an unpublished change", func() (passed bool) {
		mustIngest(p.T, p.db.QueryRow("SELECT confirmed_flush_lsn >= $1 FROM pg_replication_slots WHERE database = $2", goal, p.name).Scan(&passed))
		return passed
	})
	p.want(0, p.words("--compare"), "rows=1 differences=0")
	p.want(5, p.words("--drop-slot"), "another graven ingest")
	p.wantValue("SELECT count(*) FROM t", "1")
	answer, err := http.Get(in.await(p.T, "debug ") + "/metrics")
	mustIngest(p.T, err)
	defer answer.Body.Close()
	metrics, err := io.ReadAll(answer.Body)
	mustIngest(p.T, err)
	for _, line := range []string{`transactions_total{publication="p"} 1`, `connected{publication="p"} 1`, `consistent{publication="p"} 1`, `open_gaps{publication="p"} 0`, "lag_bytes{", "lag_seconds{"} {
		if !strings.Contains(string(metrics), "\ngraven_ingest_"+line) {
			p.Errorf("the metrics lack %s", line)
		}
	}
	if code := in.end(syscall.SIGINT); code != 0 || !strings.Contains(in.output(), "transactions=1 ") {
		p.Errorf("exit code %d:\n%s", code, in.output())
	}
	mustIngest(p.T, filepath.WalkDir(p.store, func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte(sourcePassword)) {
			p.Errorf("%s has the password", path)
		}
		return err
	}))
}

func ingestRefusals(c *sourceCluster, p *ingestPair) {
	p.want(3, p.words(), "does not exist", "CREATE PUBLICATION")
	p.exec("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t WITH (publish = 'insert'); CREATE ROLE reader LOGIN")
	p.want(7, p.words(), "does not publish all kinds")
	p.exec("ALTER PUBLICATION p SET (publish = 'insert, update, delete, truncate')")
	own := p.url
	p.url = c.url("reader", p.name)
	p.want(4, p.words(), "REPLICATION")
	p.exec("ALTER ROLE reader REPLICATION")
	p.want(4, p.words(), "permission denied for table t")
	p.exec("GRANT SELECT ON t TO reader; ALTER TABLE t ENABLE ROW LEVEL SECURITY")
	p.want(4, p.words(), "row-level security", "BYPASSRLS")
	p.exec("ALTER ROLE reader BYPASSRLS")
	p.want(0, []string{"sql", "CREATE TABLE t (mine text)"})
	p.want(6, p.words(), "already has a table public.t")
	p.want(0, []string{"sql", "DROP TABLE t"})
	p.catchUp("copied=1 ")

	other := c.pair(p.T, "")
	other.exec("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (2); CREATE PUBLICATION p FOR TABLE t")
	p.url = other.url
	p.want(6, p.words(), "of another database")
	p.url = own
	p.want(0, p.words("--drop-slot"))
	p.url = other.url
	p.want(0, p.words("--once", "--resync"), "copied=2 ")
	p.wantEqual("t")

	other.exec("ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
	awaitIngest(p.T, "the slot to be invalidated", func() (lost bool) {
		other.exec("INSERT INTO t SELECT max(id) + 1 FROM t", "SELECT pg_switch_wal()", "CHECKPOINT")
		mustIngest(p.T, other.db.QueryRow("SELECT wal_status = 'lost' FROM pg_replication_slots WHERE database = $1", other.name).Scan(&lost))
		return lost
	})
	p.want(6, p.words(), "was invalidated")

	other.exec("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()")
	c.server.end(syscall.SIGINT)
	other.want(5, other.words(), "Check that PostgreSQL is running")
	mustIngest(p.T, os.RemoveAll(filepath.Join(c.dir, "data", "pg_replslot"))) // logical slots require wal_level = logical
	mustIngest(p.T, os.Mkdir(filepath.Join(c.dir, "data", "pg_replslot"), 0o755))
	c.start("replica")
	other.want(7, other.words(), "wal_level = replica")
}
