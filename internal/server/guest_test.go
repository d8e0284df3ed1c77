package server_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"graven/internal/server"
	"graven/internal/sql/sqlstate"
)

// TestErrorsOfSQL: what an error of SQL is over HTTP tells whether to ask again, and whether something may have happened.
func TestErrorsOfSQL(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Memory: 4 << 20, SQL: func(_ context.Context, who *server.Guest, body []byte) (any, error) {
		if string(body) == "much" {
			return "done", who.Keep(2 << 20) // a quarter is his
		}
		return nil, sqlstate.New(string(body), "no")
	}})
	for body, want := range map[string]struct {
		status int
		code   string
	}{
		sqlstate.Unknown: {504, "deadline_exceeded"}, sqlstate.InsufficientPrivilege: {403, "permission_denied"}, sqlstate.UniqueViolation: {409, "failed_precondition"},
		sqlstate.SerializationFailure: {409, "aborted"}, sqlstate.Syntax: {400, "invalid_argument"}, sqlstate.OutOfMemory: {503, "unavailable"}, "much": {400, "invalid_argument"},
	} {
		a, text := r.do(t, "POST", "/sql/main", strings.NewReader(body), "Authorization", "Bearer "+token)
		var said struct{ Code string }
		if err := json.Unmarshal([]byte(text), &said); err != nil || a.StatusCode != want.status || said.Code != want.code {
			t.Errorf("%s: %s: %s", body, a.Status, text)
		}
	}
}

// TestShownMeanwhile: what a guest gets is recorded from the moment on at which the policy says so, and nobody asks what it is
// before.
func TestShownMeanwhile(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	for _, as := range []string{token, r.grant(t, server.Grant{Actor: "bob", Roles: []string{"read"}})} {
		guest, err := r.handler.Guest(t.Context(), "main", as)
		if err != nil {
			t.Fatal(err)
		}
		asked := 0
		show := func() {
			t.Helper()
			if err := guest.Show(t.Context(), func() server.Shown {
				asked++
				return server.Shown{Query: "SELECT 1", Rows: [][]byte{[]byte("1")}}
			}); err != nil {
				t.Error(err)
			}
		}
		before := len(events(t, r.store))
		show()
		if n := len(events(t, r.store)); asked != 0 || n != before {
			t.Errorf("reads are not recorded: asked %d times, %d events", asked, n-before)
		}
		recordReads(t, r.vault, false)
		show()
		if list := events(t, r.store); asked != 1 || len(list) != before+1 || list[before].Query != "SELECT 1" || list[before].Count != 1 {
			t.Errorf("reads are recorded: asked %d times, %+v", asked, list[before:])
		}
		doc, number := r.vault.Policy()
		doc.Reads = ""
		if _, err := r.vault.SetPolicy(t.Context(), doc, number); err != nil {
			t.Fatal(err)
		}
	}
}
