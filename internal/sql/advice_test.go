package sql

import (
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

// hintsOf returns the hints of the notices and warnings of some statements.
func (k *kit) hintsOf(text string) (hints string) {
	k.Notify = func(_ string, what *sqlstate.Error) { hints += what.Hint }
	k.must(text)
	return hints
}

func TestReindexNamesIndexesOfAnotherLocale(t *testing.T) {
	k := newKit(t)
	k.must(k.chooseLocale("C") + "CREATE TABLE t (name text); CREATE INDEX x ON t (lower(name))")
	if hints := k.hintsOf("REINDEX INDEX x"); hints != "" {
		t.Errorf("before the change, the hints are %q", hints)
	}
	k.must(`ALTER DATABASE "` + k.db.opts.Name + `" SET lc_ctype = 'C.UTF-8'`)
	if hints := k.hintsOf("REINDEX INDEX x"); !strings.Contains(hints, "Drop the index and create it again") {
		t.Errorf("after the change, the hints are %q", hints)
	}
}
