package wire

import (
	"testing"

	"graven/sql/sqlstate"
)

// The parameter is a date, so only its text shows that the second column would lose the time of day.
const (
	visitsTable = `CREATE TABLE visits (day date, at timestamp)`
	insertVisit = `INSERT INTO visits VALUES ($1, $1)`
)

var visitCodes = map[string]string{"2026-03-02": "", "2026-03-02 14:45": "42P08"}

func TestBindRefusesChangedValue(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), visitsTable); err != nil {
		t.Fatal(err)
	}
	for text, want := range visitCodes {
		err := c.PgConn().ExecParams(t.Context(), insertVisit, [][]byte{[]byte(text)}, nil, nil, nil).Read().Err
		if (err == nil) != (want == "") || err != nil && codeOf(err) != want {
			t.Errorf("%s ends with %v, expected code %q", text, err, want)
		}
	}
}

func TestJSONRefusesChangedValue(t *testing.T) {
	db := newDB(t)
	ask := func(body string) error {
		_, err := AnswerJSON(t.Context(), db, "alice", allowAll, anyRoom, []byte(body))
		return err
	}
	if err := ask(`{"sql": "` + visitsTable + `"}`); err != nil {
		t.Fatal(err)
	}
	for text, want := range visitCodes {
		err := ask(`{"sql": "` + insertVisit + `", "args": ["` + text + `"]}`)
		if (err == nil) != (want == "") || err != nil && sqlstate.Of(err) != want {
			t.Errorf("%s ends with %v, expected code %q", text, err, want)
		}
	}
}
