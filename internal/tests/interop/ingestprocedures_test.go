package interop

import "strings"

// sourcePosition returns an expression for the source's present time.
func (p *ingestPair) sourcePosition() (text string) {
	mustIngest(p.T, p.db.QueryRow("SELECT format('graven_source_position(%L)', now())").Scan(&text))
	return text
}

// ingestBetweenChecks has changes of the source that the ingest sees late, or only by their effects.
func ingestBetweenChecks(p *ingestPair) {
	p.exec(`CREATE TABLE t (id int PRIMARY KEY, debit int, credit int); INSERT INTO t VALUES (1, 10, 20);
		CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE kept PARTITION OF parts FOR VALUES IN (1);
		CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root)`)
	p.catchUp()
	before := p.sourcePosition()
	p.catchUp()
	p.exec("ALTER TABLE t RENAME debit TO x; ALTER TABLE t RENAME credit TO debit; ALTER TABLE t RENAME x TO credit")
	unseen := p.sourcePosition()
	p.exec("INSERT INTO t VALUES (2); INSERT INTO parts VALUES (1)")
	after := p.sourcePosition()
	p.catchUp()
	const debit = "SELECT max(debit) FROM t AS OF SYSTEM TIME "
	p.wantValue("SELECT concat(("+debit+before+"), ("+debit+after+"))", "1020")
	p.want(7, []string{"sql", debit + unseen}, "a table was altered")

	p.exec("CREATE TABLE brief PARTITION OF parts FOR VALUES IN (2)", "INSERT INTO parts VALUES (2)", "DROP TABLE brief", "TRUNCATE t")
	p.wantEqual("parts")
	p.wantOperations("parts", "repair delete 1, transaction insert 2")
	p.exec("TRUNCATE t", "ALTER TABLE t SET UNLOGGED", "INSERT INTO t VALUES (3)", "ALTER TABLE t SET LOGGED", "UPDATE t SET debit = 1")
	p.wantEqual("t")
}

// ingestReplaced loads a table with an erased row again, as pg_restore --clean does, and moves such a row between partitions.
func ingestReplaced(p *ingestPair) {
	const load = "CREATE TABLE t (id int PRIMARY KEY, who text); INSERT INTO t VALUES (1, 'ada'), (2, 'bob')"
	const publish = "CREATE PUBLICATION p FOR TABLE t, parts"
	p.exec(load, `CREATE TABLE parts (LIKE t INCLUDING ALL) PARTITION BY LIST (id); CREATE TABLE one PARTITION OF parts FOR VALUES IN (1);
		CREATE TABLE rest PARTITION OF parts DEFAULT; INSERT INTO parts TABLE t`, publish)
	for _, command := range []string{"set people --encrypt", "bind people --table t --subject-column who", "bind people --table parts --subject-column who"} {
		p.want(0, strings.Fields("retention "+command))
	}
	p.want(4, p.words("--once"), "its partition public.one", "publish_via_partition_root")
	p.exec("ALTER PUBLICATION p SET (publish_via_partition_root)")
	p.want(0, p.words("--once", "--resync"))
	p.want(0, []string{"shred", "--data-subject", "ada"})

	p.exec("DROP TABLE t", load, "ALTER PUBLICATION p ADD TABLE t", "UPDATE t SET who = who", "UPDATE parts SET id = 3 WHERE id = 1")
	p.catchUp("gap (restored): table public.t", "inserts into table public.parts may be erased rows")
	p.exec("DROP PUBLICATION p; DROP TABLE t", load, publish+" WITH (publish_via_partition_root)")
	p.want(7, p.words("--once"), "--resync")
	p.wantOpenGaps("slot")
	p.want(0, p.words("--once", "--resync"), "consistent=true")
	p.wantValue("SELECT string_agg(DISTINCT who, ' ') FROM t_history", "bob")

	p.exec("DROP TABLE t", load, "ALTER TABLE t ADD v int; ALTER PUBLICATION p ADD TABLE t")
	p.catchUp("may have rows that were erased in the earlier one")
}
