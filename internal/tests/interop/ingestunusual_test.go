package interop

import (
	"fmt"
	"strings"
)

// ingestUnpublished changes rows in ways that the stream does not report.
func ingestUnpublished(p *ingestPair) {
	p.exec(`CREATE SCHEMA hidden; CREATE TYPE label AS ENUM ('a', 'b'); CREATE DOMAIN labels AS label[]; CREATE DOMAIN nested AS labels;
		CREATE TYPE pair AS (a int, b text); CREATE TYPE span AS RANGE (subtype = label);
		CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE deep (id int PRIMARY KEY, l nested); CREATE TABLE ranges (id int PRIMARY KEY, s span);
		CREATE TABLE pairs (id pair PRIMARY KEY, v int); INSERT INTO t VALUES (1, 'a'); INSERT INTO deep VALUES (1, '{a}');
		INSERT INTO ranges VALUES (1, '[a,b]'); INSERT INTO pairs VALUES ((1, 'x'), 1); CREATE PUBLICATION p FOR TABLES IN SCHEMA public`)
	p.catchUp()
	for _, transactions := range [][]string{
		{"ALTER TABLE t SET UNLOGGED", "UPDATE t SET v = 'b'", "ALTER TABLE t SET LOGGED"},
		{"ALTER TABLE t SET UNLOGGED", "INSERT INTO t VALUES (2, 'c')", "ALTER TABLE t SET LOGGED", "UPDATE t SET v = 'd' WHERE id = 2"},
		{"TRUNCATE t", "ALTER TABLE t SET UNLOGGED", "INSERT INTO t VALUES (3, 'e')", "ALTER TABLE t SET LOGGED"},
		{"ALTER TABLE t SET SCHEMA hidden", "UPDATE hidden.t SET v = 'f'", "ALTER TABLE hidden.t SET SCHEMA public"},
		{"ALTER TYPE label RENAME VALUE 'a' TO 'z'"},
		{"ALTER TYPE label RENAME VALUE 'z' TO 'y'", "INSERT INTO deep VALUES (2, '{y}')", "ALTER TYPE label RENAME VALUE 'y' TO 'z'"},
		{"ALTER TYPE pair ADD ATTRIBUTE c int", "UPDATE pairs SET v = 2"},
		{"ALTER TYPE pair DROP ATTRIBUTE b"},
	} {
		p.exec(transactions...)
		p.catchUp("consistent=true")
		for _, text := range p.differences("t", "deep", "ranges", "pairs") {
			p.Fatalf("after %q: %s", transactions, text)
		}
	}
}

// ingestShapes has tables at the edges of what Graven's SQL takes.
func ingestShapes(p *ingestPair) {
	columns := make([]string, 1599)
	for i := range columns {
		columns[i] = fmt.Sprintf("c%d int2", i)
	}
	p.exec(`CREATE TABLE wide (id int PRIMARY KEY, `+strings.Join(columns, ", ")+`); CREATE TABLE keyless (LIKE wide); ALTER TABLE keyless REPLICA IDENTITY FULL;
		CREATE TABLE docs (id jsonb PRIMARY KEY, path int[] NOT NULL); CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root);
		CREATE TABLE parts (id int, v text) PARTITION BY LIST (v); CREATE TABLE part PARTITION OF parts (PRIMARY KEY (id)) DEFAULT; ALTER TABLE parts REPLICA IDENTITY FULL`,
		`INSERT INTO wide (id) VALUES (1); INSERT INTO keyless (id) VALUES (1); INSERT INTO docs VALUES ('{"a": 1}', '{1}'), ('[]', '{2}')`)
	p.catchUp()
	p.exec("UPDATE wide SET id = 2, c0 = 1, c1598 = 2", "UPDATE keyless SET c1598 = 3", `UPDATE docs SET id = '{"a": 1.0}' WHERE path = '{1}'`, "INSERT INTO parts VALUES (1, 'a')")
	p.wantEqual("(SELECT id, c0, c1598 FROM wide) w", "(SELECT id, c1598 FROM keyless) k", "docs", "parts")
	p.exec("ALTER TABLE docs DROP CONSTRAINT docs_pkey, ADD PRIMARY KEY (path)", "DELETE FROM docs WHERE path = '{2}'")
	p.wantEqual("docs")
	p.exec("DELETE FROM parts")
	p.want(7, p.words("--once"), "ALTER TABLE public.part REPLICA IDENTITY FULL")
	p.exec("ALTER TABLE part REPLICA IDENTITY FULL", "CREATE TABLE graven_ingest (id int)")
	p.want(7, p.words("--once", "--resync"), "Graven uses that name itself")
	p.exec("DROP TABLE graven_ingest")
	p.want(0, p.words("--once", "--resync"))
	p.wantEqual("parts")
}

func ingestParameters(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t", "ALTER DATABASE "+p.name+" SET idle_session_timeout = 1")
	p.url += "&keepalives=1&keepalives_idle=30&gssencmode=disable"
	p.catchUp("copied=1 ")
	p.url += "&ssl_min_protocol_version=TLSv1.3"
	p.want(7, p.words("--once"), "ssl_min_protocol_version", "Remove that parameter")
}
