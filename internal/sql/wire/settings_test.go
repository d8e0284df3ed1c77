package wire

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

func TestStartupSettings(t *testing.T) {
	base := connect(t, listen(t), "admin", secret).Config()
	open := func(name, value string) (*pgx.Conn, error) {
		config := base.Copy()
		config.RuntimeParams[name] = value
		return pgx.ConnectConfig(t.Context(), config)
	}
	for _, x := range []struct{ name, value, code string }{
		{"TimeZone", "Mars/Olympus", sqlstate.InvalidParameter},
		{"client_encoding", "LATIN1", sqlstate.FeatureNotSupported},
		{"replication", "database", sqlstate.FeatureNotSupported},
		{"no_such_setting", "1", sqlstate.UndefinedObject},
		{"graven.asof", "1", sqlstate.UndefinedObject},
	} {
		if _, err := open(x.name, x.value); codeOf(err) != x.code {
			t.Errorf("%s=%s: %v, expected %s", x.name, x.value, err, x.code)
		}
	}

	c, err := open("options", `-c TimeZone=asia/tokyo -c DateStyle=ISO,\ DMY`)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	var utc string
	err = c.QueryRow(t.Context(), "SELECT ($1::timestamptz AT TIME ZONE 'UTC')::text", "2/3/2026 09:00").Scan(&utc)
	if err != nil || utc != "2026-03-02 00:00:00" {
		t.Errorf("09:00 in Tokyo is %q, %v", utc, err)
	}
	for _, x := range []struct{ statement, zone string }{
		{"BEGIN", "Asia/Tokyo"},
		{"SET TIME ZONE 2", "<+02>-02"},
		{"ROLLBACK", "Asia/Tokyo"},
		{"SELECT set_config('timezone', 'UTC', false)", "UTC"},
		{"RESET ALL", "Asia/Tokyo"},
	} {
		if _, err := c.Exec(t.Context(), x.statement); err != nil {
			t.Fatal(err)
		}
		if got := c.PgConn().ParameterStatus("TimeZone"); got != x.zone {
			t.Errorf("after %s, the client knows the zone %s, expected %s", x.statement, got, x.zone)
		}
	}
}

func TestJSONHalfSurrogates(t *testing.T) {
	db := newDB(t)
	for body, valid := range map[string]bool{
		`{"sql": "SELECT $1::text", "args": ["\ud83d\ude00 \\ud83d"]}`: true,
		`{"sql": "SELECT $1::text", "args": ["r\udce4d"]}`:             false,
		`{"sql": "SELECT $1::text[]", "args": [["\ud83d\u0041"]]}`:     false,
		`{"sql": "SELECT $1::json", "args": [["\u0000", "\ud83d"]]}`:   false,
		`{"sql": "SELECT '\ud83d'"}`:                                   false,
		"{\"sql\": \"SELECT '\xe4'\"}":                                 false,
	} {
		_, _, err := AnswerJSON(t.Context(), db, "alice", func(context.Context, sql.Need) error { return nil }, anyRoom, []byte(body))
		if (err == nil) != valid {
			t.Errorf("%s: %v", body, err)
		}
	}
}
