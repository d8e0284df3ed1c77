package sql

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestHistoryHintsWork(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	then := " AS OF SYSTEM TIME " + k.recorded("CREATE TABLE rules (id int PRIMARY KEY); INSERT INTO rules VALUES (1)")
	k.must("ALTER TABLE rules RENAME TO caps")
	for _, c := range []struct{ query, hint, advised string }{
		{"SELECT id FROM caps" + then, `named "rules"`, "SELECT id FROM rules" + then},
		{"SELECT id FROM graven.caps_history" + then, `named "rules"`, "SELECT id FROM graven.rules_history" + then},
		{"SELECT graven_version FROM caps", "SYSTEM_TIME ALL", "SELECT graven_version FROM caps FOR SYSTEM_TIME ALL"},
		{"SELECT caps.graven_seq FROM caps", "graven_until", "SELECT count(caps.graven_seq) FROM caps FOR SYSTEM_TIME ALL WHERE graven_until IS NULL"},
		{"SELECT graven_prove('SELECT * FROM caps_history')", "graven_proof", "SELECT count(graven_proof('caps', id, graven_seq)) FROM caps_history"},
	} {
		var e *sqlstate.Error
		if _, _, err := run(k.Session, c.query); !errors.As(err, &e) || !strings.Contains(e.Hint, c.hint) {
			t.Errorf("%s ends with %v, expected the hint %q", c.query, err, c.hint)
		}
		k.wants("1", c.advised)
	}
}
