package sql

import (
	"os"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

// TestDefaultsAndHeldCursorsAreAnswered complements TestOracle, which accepts a refusal.
func TestDefaultsAndHeldCursorsAreAnswered(t *testing.T) {
	text, err := os.ReadFile("testdata/oracle-defaults-cursors.sql")
	if err != nil {
		t.Fatal(err)
	}
	k := newKit(t)
	for one := range strings.SplitSeq(string(text), ";\n") {
		if _, _, err := run(k.Session, one); codeOf(err) == sqlstate.FeatureNotSupported || codeOf(err) == sqlstate.Internal {
			t.Errorf("%s: %v", one, err)
		}
	}
	k.must("DECLARE c CURSOR WITH HOLD FOR SELECT 1; DISCARD ALL")
	k.fails(sqlstate.NoCursor, "FETCH c")
}
