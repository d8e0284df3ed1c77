package sql

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/sql/fastpath"
	"graven/internal/testkit/tally"
)

// The engine has one bit for all columns from the 64th on, and the hidden columns follow those of the table.
func TestWideTablesKeepTheirPromisesToTheEngine(t *testing.T) {
	tally.FromCI(t)
	for _, padding := range []int{0, 55, 56, 57, 58, 59, 70} {
		k, columns := newKit(t), ""
		k.db.fast = &fastpath.Switches{Eager: true}
		for i := range padding {
			columns += fmt.Sprintf("p%d int, ", i)
		}
		for _, table := range []string{"indexed", "bare"} {
			k.must(`CREATE TABLE ` + table + ` (id int, a int NOT NULL, u int, n numeric, ` + columns + `z text);
				INSERT INTO ` + table + ` (id, a, u, n, z) SELECT i, i % 3, nullif(i % 2, 0) * i, round(i % 12, i / 12), i % 11 FROM generate_series(1, 30) i`)
		}
		k.must(`ALTER TABLE indexed ADD PRIMARY KEY (id), ADD UNIQUE (u); CREATE INDEX ON indexed (a, id); CREATE INDEX ON indexed (n); CREATE INDEX ON indexed (z)`)
		for _, query := range []string{
			`SELECT max(z || id) FROM @ WHERE a > 0`,
			`SELECT sum(id) FROM @ WHERE (a, id) > (0, 9)`,
			`SELECT max(z), sum(id) FROM @ WHERE (a, id) > (0, 9)`,
			`SELECT id FROM @ WHERE a IN (2, 0) ORDER BY id`,
			`SELECT DISTINCT a FROM @ WHERE a IN (2, 0) ORDER BY a DESC`,
			`SELECT count(*) FROM (SELECT DISTINCT n FROM @ WHERE n > 0) d`,
			`SELECT count(*) FROM @ WHERE a = 1 OR u > 5 OR id < 20`,
			`SELECT id FROM @ WHERE u IS NULL ORDER BY id DESC`,
			`SELECT u + 0 FROM @ WHERE u > 3 OR u IS NULL ORDER BY u DESC LIMIT 20`,
			`SELECT count(*) FROM @ x JOIN @ y ON x.u IS NOT DISTINCT FROM y.u`,
			`SELECT count(*), count(x.id), count(y.id) FROM @ x FULL JOIN @ y ON x.id = y.a`,
			`SELECT count(*), sum(a) FROM @ x FULL JOIN @ y USING (a)`,
			`SELECT count(*) FROM @ WHERE n IN (1, 1.0, 1.00, 10)`,
			`SELECT count(*) FROM @ WHERE n IN (SELECT n FROM bare)`,
			`SELECT count(*) FROM @ WHERE n = 1 OR n = 1.0`,
			`SELECT count(*) FROM @ WHERE n::text > '2'`,
			`SELECT count(*) FROM @ WHERE z::numeric > 2`,
			`SELECT count(*) FROM @ WHERE id > 2.5::float8 AND a < 5000000000`,
		} {
			k.wants(strings.Join(k.must(onTable(query, "bare", "")), "\n"), onTable(query, "indexed", ""))
		}
	}
}
