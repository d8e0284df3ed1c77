package sql

import "testing"

func TestProofsOfVersionsWithoutPrimaryKey(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	for _, text := range []string{
		"CREATE TABLE t (name text, n int)", "INSERT INTO t VALUES ('pears', 1), ('plums', 2)", "ALTER TABLE t ALTER n TYPE numeric",
		"UPDATE t SET name = 'quinces' WHERE n = 1", "ALTER TABLE t ADD ripe bool DEFAULT true", "DELETE FROM t WHERE n = 1",
	} {
		k.must(text)
	}
	k.wants("5", "SELECT count(*) FROM t FOR SYSTEM_TIME ALL WHERE strpos(graven_proof('t', graven_key, graven_seq), name) > 0")
	k.must("ALTER TABLE t ADD PRIMARY KEY (n)")
	k.wants("plums", "SELECT name FROM t FOR SYSTEM_TIME ALL WHERE graven_key IS NULL")
}
