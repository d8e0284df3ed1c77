package interop

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// ingestErased copies into bound tables, and goes on while the source changes rows that the ledger has erased.
func ingestErased(p *ingestPair) {
	p.exec(`CREATE TABLE t (id int PRIMARY KEY, who text, v text UNIQUE, big text); ALTER TABLE t ALTER big SET STORAGE EXTERNAL;
		INSERT INTO t SELECT i, 'ada', 's3cr3t' || i, repeat('s3cr3t', 900) FROM generate_series(1, 4) i; INSERT INTO t VALUES (5, NULL, 's3cr3t');
		CREATE TABLE bare AS SELECT id, who FROM t WHERE id < 3; ALTER TABLE bare REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR TABLE t, bare`)
	for _, command := range []string{"set people --encrypt", "bind people --table t --subject-column who", "bind people --table bare --subject-column who"} {
		p.want(0, strings.Fields("retention "+command))
	}
	p.want(4, p.words("--once"), "NULL or empty in a row of table public.t")
	p.exec("UPDATE t SET who = 'bob' WHERE id = 5")
	p.want(0, p.words("--once", "--reason", "it's $1"), "copied=7 ")
	p.wantValue("SELECT graven_reason(max(seq)) FROM t_history", "it's $1")
	p.want(0, []string{"shred", "--data-subject", "ada"})

	const rows = "SELECT string_agg(id || who, ' ' ORDER BY id) FROM (SELECT id, who FROM t UNION ALL SELECT id, who FROM bare) r"
	p.exec("DELETE FROM t WHERE id = 1; UPDATE t SET v = v || '!'; UPDATE t SET id = 12 WHERE id = 2", "UPDATE t SET v = NULL WHERE id = 12",
		"INSERT INTO bare VALUES (6, 'bob'); DELETE FROM bare WHERE id = 1; UPDATE bare SET id = id + 1", "INSERT INTO t VALUES (1, 'eve')",
		"ALTER TABLE t ADD note text DEFAULT 's3cr3t', ADD r float8 DEFAULT random()", "UPDATE t SET r = 1 WHERE id = 3")
	p.catchUp("changes of erased rows are left out", "not copied again: 3")
	p.wantValue(rows, "1eve 5bob 7bob")
	p.want(0, p.words("--compare"), "still has 4 rows", "differences=0")

	// Neither the former key of an erased row nor a row that something else has deleted counts as erased.
	p.tamper("DELETE FROM t WHERE id = 5")
	p.exec("UPDATE t SET r = 2", "INSERT INTO t VALUES (2, 'cy')")
	p.want(6, p.words("--once"), "does not fit")
	p.want(1, p.words("--compare"), "(id='2'): only in the source", "(id='5'): only in the source", "differences=3")
	p.want(0, p.words("--once", "--resync"))
	p.exec("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, who)", "DELETE FROM t WHERE id = 4", "TRUNCATE bare")
	p.catchUp()
	p.exec("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)", "DELETE FROM t WHERE id = 3")
	p.catchUp()
	p.wantValue(rows, "1eve 2cy 5bob")
	p.exec("INSERT INTO bare VALUES (8, 'cy')")
	p.want(1, p.words("--compare"), "still has 1 row", "differences=1")
	mustIngest(p.T, filepath.WalkDir(p.store, func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte("s3cr3t")) {
			p.Errorf("%s has clear text", path)
		}
		return err
	}))
}
