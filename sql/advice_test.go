package sql

import (
	"strings"
	"testing"

	"graven/sql/sqlstate"
)

// hintsOf returns the hints of the notices and warnings of some statements.
func (k *kit) hintsOf(text string) (hints string) {
	k.Notify = func(_ string, what *sqlstate.Error) { hints += what.Hint }
	k.must(text)
	return hints
}

func TestHistorySaysWhenItComparesAsText(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, amount float8, at timestamp, n int, label int); INSERT INTO t VALUES (1, 900, '2026-03-06 23:30', 1, 1);
		ALTER TABLE t ALTER amount TYPE numeric(19,2), ALTER at TYPE timestamptz, ALTER n TYPE bigint, ALTER label TYPE text`)
	if hints := k.hintsOf("SELECT max(amount) FROM graven.t_history"); !strings.Contains(hints, `values of "amount", "at", so`) {
		t.Errorf("the hints are %q", hints)
	}
	k.wants("text|text|bigint", "SELECT DISTINCT pg_typeof(amount), pg_typeof(at), pg_typeof(n) FROM graven.t_history")
}

func TestReindexNamesIndexesOfAnotherLocale(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (name text); CREATE INDEX x ON t (lower(name))")
	if hints := k.hintsOf("REINDEX INDEX x"); hints != "" {
		t.Errorf("before the change, the hints are %q", hints)
	}
	k.must(`ALTER DATABASE "` + k.db.opts.Name + `" SET lc_ctype = 'C.UTF-8'`)
	if hints := k.hintsOf("REINDEX INDEX x"); !strings.Contains(hints, "Drop the index and create it again") {
		t.Errorf("after the change, the hints are %q", hints)
	}
}
