package server_test

import (
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
)

// TestReadsOfSQLHaveNoValues: once a vault encrypts, its read ledger keeps neither literals nor parameters.
func TestReadsOfSQLHaveNoValues(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: enters})
	recordReads(t, r.vault, false)
	const body = `{"sql": "SELECT 'Ada', $1", "args": ["Bob"]}`
	r.do(t, "POST", "/sql/main", strings.NewReader(body))
	if list := events(t, r.store); list[len(list)-1].Query != body {
		t.Errorf("without an encrypted class, the event is %+v", list[len(list)-1].Event)
	}
	class := retention.Class{Name: "customers", Mode: retention.Governance, Encrypt: true}
	if _, err := retentionadmin.New(r.vault).SetClass(t.Context(), class, retention.Change{}); err != nil {
		t.Fatal(err)
	}
	recorded := func(want string) {
		t.Helper()
		list := events(t, r.store)
		if e := list[len(list)-1]; e.Query != want || e.Count != 1 || e.Items != new(merkle.Tree).Root() {
			t.Errorf("the event is %+v, expected the query %q and no hash", e.Event, want)
		}
	}
	for body, want := range map[string]string{body: "SELECT ?, $1", "[" + body + `, {"sql": "SELECT 7"}]`: "SELECT ?, $1\nSELECT ?", "Ada": ""} {
		r.do(t, "POST", "/sql/main", strings.NewReader(body))
		recorded(want)
	}
	r.do(t, "GET", "/sql/main/proof?query=SELECT+%27Ada%27", nil)
	recorded("SELECT ?")
	guest, err := r.handler.Guest(t.Context(), "main", token)
	if err == nil {
		err = guest.Show(t.Context(), func() server.Shown {
			return server.Shown{Query: "SELECT $1, 7\n$1 = 'Ada'", Rows: [][]byte{[]byte("Ada")}}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	recorded("SELECT $1, ?")
}
