package sql

import (
	"slices"
	"testing"
)

func TestGoldenCtype(t *testing.T) {
	t.Parallel()
	now := writesGolden(t, []string{
		"CREATE TABLE t (id int PRIMARY KEY, name text)",
		"CREATE INDEX earlier ON t (lower(name))",
		"ALTER DATABASE main SET lc_ctype = 'C.UTF-8'",
		"CREATE INDEX marked ON t (lower(name))",
		`CREATE INDEX words ON t (regexp_replace(name, '\W', '', 'g')) WHERE name ~* '^ü'`,
		`CREATE INDEX unmarked ON t (lower(name COLLATE "C")) WHERE name ~ '^Ü'`,
		`CREATE DOMAIN word AS text CHECK (VALUE ~ '^\w+$')`,
		"ALTER TABLE t ADD title text GENERATED ALWAYS AS (initcap(name)) STORED, ADD CHECK (name NOT ILIKE 'ö%')",
		"INSERT INTO t VALUES (1, 'ÜBER-Maß'), (2, 'İǅ\u212a σΣ')",
	})
	if *update {
		writeGolden(t, "tables4.json", now)
	}
	var want goldenTables
	if readGolden(t, "tables4.json", &want); !slices.Equal(now.Entries, want.Entries) {
		t.Errorf("written are\n%s\nexpected\n%s", now.Entries, want.Entries)
	}
	readsGolden(t, want)
}
