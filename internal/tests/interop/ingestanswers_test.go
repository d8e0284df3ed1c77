package interop

import "testing"

// ingestAnswers has columns that the ledger cannot compare, rows that last only within a transaction, and another writer.
func ingestAnswers(p *ingestPair) {
	p.exec(`CREATE EXTENSION citext; CREATE TABLE t (mail citext PRIMARY KEY, span int4range, at timetz, name text COLLATE "en-x-icu", plain text, mails citext[]);
		CREATE TABLE outbox (id int PRIMARY KEY, v text); CREATE TABLE bare (LIKE outbox); ALTER TABLE bare REPLICA IDENTITY FULL;
		INSERT INTO t VALUES ('Ann', '[1,5)', '10:00+02', 'b', 'b'); CREATE PUBLICATION p FOR ALL TABLES`)
	p.catchUp()
	p.exec("UPDATE t SET mail = 'ANN'", "ALTER TABLE t RENAME span TO period; ALTER TABLE t ADD later citext", "UPDATE t SET later = 'x'")
	p.wantEqual("t")
	for query, cause := range map[string]string{
		"SELECT 1 FROM t WHERE mail = 'ann'": "only the text", "SELECT upper(period) FROM t": "only the text", "SELECT max(at) FROM t": "only the text",
		"SELECT 1 FROM t WHERE 'x' = ANY (mails)": "only the text", "SELECT DISTINCT later FROM t": "only the text",
		"SELECT * FROM t ORDER BY name": "another collation", "SELECT upper(name) FROM t": "another letter case",
	} {
		p.want(7, []string{"sql", query}, cause)
	}
	p.wantValue("SELECT upper(max(plain)) FROM t WHERE name = 'b' AND mail::text = 'ANN'", "B")
	p.exec(`ALTER TABLE t ALTER later TYPE text, ALTER name TYPE text COLLATE "C", ALTER plain TYPE text COLLATE "en-x-icu"`)
	p.catchUp()
	p.wantValue("SELECT max(later) || max(name) FROM t", "xb")
	p.want(7, []string{"sql", "SELECT max(plain) FROM t"}, "another collation")

	for _, table := range []string{"outbox", "bare"} {
		insert, remove := "INSERT INTO "+table+" VALUES ", "; DELETE FROM "+table+"; "
		p.exec(insert+"(1, 'a')"+remove+insert+"(1, 'b'); UPDATE "+table+" SET id = 2"+remove+insert+"(3, 'c')", insert+"(4, 'd'); TRUNCATE "+table)
		p.wantEqual(table)
		p.wantValue("SELECT string_agg(v, '' ORDER BY v) FROM graven."+table+"_history WHERE operation = 'insert'", "abcd")
	}
	if p.server == "" {
		p.want(7, []string{"sql", "DELETE FROM t"}, "only graven ingest can change it")
	}
}

// ingestRelatives has tables whose rows PostgreSQL publishes only in part.
func ingestRelatives(p *ingestPair) {
	p.exec(`CREATE TABLE payments (id int PRIMARY KEY); CREATE TABLE cards (PRIMARY KEY (id)) INHERITS (payments); INSERT INTO cards VALUES (1);
		CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE UNLOGGED TABLE part PARTITION OF parts DEFAULT;
		CREATE PUBLICATION p FOR TABLE payments, parts WITH (publish_via_partition_root)`)
	for _, remedy := range []string{`ALTER PUBLICATION "p" DROP TABLE ONLY public.payments`, "ALTER TABLE public.part SET LOGGED"} {
		p.want(7, p.words("--once"), remedy)
		p.wantValue("SELECT to_regclass('graven_ingest') IS NULL", "true")
		p.exec(remedy)
	}
	p.wantEqual("cards", "parts")
	p.exec("CREATE TABLE debit () INHERITS (cards); INSERT INTO debit VALUES (2)")
	p.want(7, p.words("--once"), "its child table public.debit")
	p.wantOpenGaps("publication")
	p.exec("ALTER TABLE debit NO INHERIT cards")
	p.wantEqual("cards")
}

// ingestLocale follows a source of each locale, into an empty vault and into one with a table and the other locale.
func ingestLocale(c *sourceCluster, t *testing.T) {
	for _, l := range []struct{ source, vault, upper string }{{"C", "C.UTF-8", "öZ"}, {"C.UTF-8", "C", "ÖZ"}} {
		for _, used := range []bool{false, true} {
			p := c.pair(t, "TEMPLATE template0 LOCALE '"+l.source+"'")
			p.exec("CREATE TABLE t (name text PRIMARY KEY); INSERT INTO t VALUES ('öz'); CREATE PUBLICATION p FOR TABLE t")
			p.want(0, []string{"sql", "ALTER DATABASE main SET lc_ctype = '" + l.vault + "'"})
			if used {
				p.want(0, []string{"sql", "CREATE TABLE own (id int)"})
				p.catchUp()
				p.wantValue("current_setting('lc_ctype')", l.vault)
				p.want(7, []string{"sql", "SELECT upper(name) FROM t"}, "another letter case")
				p.want(0, []string{"sql", "ALTER DATABASE main SET lc_ctype = '" + l.source + "'"})
			}
			p.catchUp()
			p.wantValue("SELECT upper(name) FROM t", l.upper)
			p.want(0, p.words("--drop-slot"))
		}
	}
	p := c.pair(t, "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")
	p.exec(`CREATE TYPE state AS ENUM ('open', 'Paid'); CREATE TABLE bills (id int PRIMARY KEY, state state); CREATE TABLE t (name text PRIMARY KEY);
		INSERT INTO bills VALUES (1, 'open'), (2, 'Paid'); INSERT INTO t VALUES ('Émile'); CREATE PUBLICATION p FOR ALL TABLES`)
	p.catchUp()
	p.want(7, []string{"sql", "SELECT min(state::text) FROM bills"}, "another collation")
	p.exec("ALTER TABLE bills DROP id, REPLICA IDENTITY FULL", "INSERT INTO bills VALUES ('open')", "DELETE FROM bills WHERE state = 'open'")
	p.wantEqual("bills", "t")
	p.want(7, []string{"sql", "SELECT upper(state::text) FROM bills"}, "another letter case")
	p.wantValue(`SELECT min(state::text COLLATE "C") FROM bills`, "Paid")
	p.wantValue(`SELECT name FROM t WHERE name COLLATE "C.utf8" ILIKE '%émile%'`, "Émile")
	p.want(0, p.words("--drop-slot"))
}

// ingestStandby names the ingest among the source's synchronous standbys, before it starts and while it runs.
func ingestStandby(p *ingestPair) {
	p.exec("CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t")
	set := func(names string) {
		p.exec("ALTER SYSTEM SET synchronous_standby_names = '"+names+"'", "SELECT pg_reload_conf()")
		awaitIngest(p.T, "the new setting", func() (is bool) {
			mustIngest(p.T, p.db.QueryRow("SELECT current_setting('synchronous_standby_names') = $1", names).Scan(&is))
			return is
		})
	}
	defer set("")
	const refusal = "as a synchronous standby"
	set(`ANY 1 (other, "Graven Ingest")`)
	p.want(7, p.words("--once"), refusal)
	p.wantValue("SELECT to_regclass('graven_ingest') IS NULL", "true")
	set("")
	p.catchUp()
	set("other")
	in := p.follow()
	in.await(p.T, "following publication")
	set("*")
	in.await(p.T, refusal)
	awaitIngest(p.T, "the ingest to end", in.ended)
	p.want(7, p.words(), refusal)
	p.want(0, p.words("--drop-slot"))
}
