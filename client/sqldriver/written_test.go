package sqldriver

import (
	"testing"

	"graven/internal/sql"
)

// TestWhatMustBeThere: some record there is behind a change, unless what came went again.
func TestWhatMustBeThere(t *testing.T) {
	for text, want := range map[string]bool{
		"INSERT INTO a VALUES (1)":                                              true,
		"INSERT INTO a VALUES (1); DELETE FROM a":                               false,
		"INSERT INTO a VALUES (1); ALTER TABLE a ADD COLUMN n int":              true,
		"INSERT INTO a VALUES (1); ALTER TABLE a OWNER TO alice; DELETE FROM a": false,
		"INSERT INTO a VALUES (1); DROP TABLE IF EXISTS a":                      false,
	} {
		list, err := sql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		var c changes
		for _, st := range list {
			if err := c.add(st.Statement, 1, true); err != nil {
				t.Fatal(err)
			}
		}
		if got := c.least() > 0 || c.defined || c.some; got != want {
			t.Errorf("%s: a record must be there: %v, wanted %v", text, got, want)
		}
	}
}
