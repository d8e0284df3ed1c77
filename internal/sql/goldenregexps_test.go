package sql

import (
	"slices"
	"testing"
)

func TestGoldenRegexps(t *testing.T) {
	t.Parallel()
	now := writesGolden(t, []string{
		"CREATE TABLE t (id int PRIMARY KEY, name text)",
		"CREATE INDEX marked ON t (substring(name FROM '^(Mr|Mrs).*'))",
		"CREATE INDEX unmarked ON t (substring(name FROM ' (.*)'))",
		"INSERT INTO t VALUES (1, 'Mrs A'), (2, 'Mr B')",
	})
	if *update {
		writeGolden(t, "regexps.json", now)
	}
	var want goldenTables
	if readGolden(t, "regexps.json", &want); !slices.Equal(now.Entries, want.Entries) {
		t.Errorf("written are\n%s\nexpected\n%s", now.Entries, want.Entries)
	}
	readsGolden(t, want)
}
