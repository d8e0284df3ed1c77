package sql

import (
	"fmt"
	"slices"
	"testing"

	"graven/internal/testkit/tally"
)

// Below about 40 tables the keys of the catalogue fill only part of a batch of the index, which makes a search cheaper.
func TestLinearTables(t *testing.T) {
	tally.FromCI(t)
	const create = "CREATE TABLE t# (id serial PRIMARY KEY, name text UNIQUE, n int REFERENCES t@)"
	for _, c := range []struct {
		name, setup string
		phases      []string // each runs for all tables before the next
	}{
		{name: "create", phases: []string{create}},
		{name: "beside a temporary table", setup: "CREATE TEMP TABLE scratch (id int)", phases: []string{create}},
		{name: "migration", phases: []string{
			create + `; CREATE INDEX ON t# (lower(name)); INSERT INTO t# (name) VALUES ('a'); CREATE VIEW v# AS SELECT id FROM t#;
			COMMENT ON TABLE t# IS 'x'; CREATE TYPE e# AS ENUM ('a'); ALTER TABLE t# ADD e e#`,
			"ALTER TYPE e# ADD VALUE 'b'; ALTER TABLE t# RENAME name TO title; ALTER TABLE t# DROP e; DROP TYPE e#",
			"DROP VIEW v#; ALTER TABLE t# RENAME TO u#; DROP TABLE u# CASCADE",
		}},
		{name: "restore", phases: []string{
			"CREATE TABLE public.t# (id int NOT NULL, n int); CREATE SEQUENCE public.q#; ALTER SEQUENCE public.q# OWNED BY public.t#.id",
			"ALTER TABLE ONLY public.t# ALTER id SET DEFAULT nextval('public.q#'::regclass)",
			"INSERT INTO public.t# VALUES (1, NULL), (2, NULL); SELECT pg_catalog.setval('public.q#', 2, true)",
			"ALTER TABLE ONLY public.t# ADD CONSTRAINT t#_pkey PRIMARY KEY (id); CREATE INDEX i# ON public.t# USING btree (n)",
			"ALTER TABLE ONLY public.t# ADD CONSTRAINT f# FOREIGN KEY (n) REFERENCES public.t0(id)",
		}},
	} {
		for _, together := range []bool{false, true} {
			requireLinearInBothModes(t, fmt.Sprintf("%s/together=%t", c.name, together), 40, func(k *kit, size int) (list []string) {
				k.must("CREATE TABLE t0 (id int PRIMARY KEY);" + c.setup)
				for _, phase := range c.phases {
					list = append(list, numberedStatements(size, phase)...)
				}
				if together {
					return slices.Concat([]string{"BEGIN"}, list, numberedStatements(size, "SAVEPOINT s; CREATE TABLE x (id serial); ROLLBACK TO s"), []string{"COMMIT"})
				}
				return list
			})
		}
	}
}
