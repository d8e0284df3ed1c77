package sqldriver_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql"
	"graven/internal/sql/proven"
	"graven/internal/wire/ledgerpb"
)

func TestEncryptedTable(t *testing.T) {
	s := newScene(t)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(retentionadmin.New(s.vault).SetClass(t.Context(), retention.Class{Name: "customers", Mode: retention.Governance, Encrypt: true}, retention.Change{}))
	db := s.open()
	db.SetMaxOpenConns(1) // so that the same cache serves all queries
	reads := func(want, text string) {
		t.Helper()
		if got, err := read(db, text); err != nil || got != want {
			t.Errorf("%s gives %q, %v; expected %q", text, got, err, want)
		}
	}
	do(t, db, `CREATE TABLE people (id int PRIMARY KEY, who text, name text) WITH (class = 'customers', data_subject = 'who')`)
	do(t, db, `INSERT INTO people VALUES (1, 'a', $1), (2, 'b', 'Bob')`, "Ada")
	do(t, db, `UPDATE people SET name = upper(name)`)
	past := fmt.Sprintf(`SELECT name FROM people AS OF SYSTEM TIME %d`, s.vault.View().Seq())
	reads("ADA\nBOB\n", past)

	var file []byte
	must(nil, db.QueryRow(`SELECT graven_proof('people', 2)`).Scan(&file))
	v, err := proof.NewVerifier(s.vkey)
	must(nil, err)
	if r, err := proven.Verify(v, file); err != nil || len(r.Rows) != 1 || *r.Rows[0][2] != "BOB" {
		t.Errorf("the proof gives %+v, %v", r, err)
	}

	must(sql.Shred(t.Context(), s.vault, retention.ShredRequest{DataSubject: "a"}))
	reads("BOB\n", `SELECT name FROM people`)
	reads("BOB\n", past)
	reads("Bob\nBOB\n", `SELECT name FROM people_history`)

	// A server cannot change a row, nor hide it by withholding its value.
	for name, lie := range map[string]func(*ledgerpb.ProveRequest, *ledgerpb.ProveResponse){
		"withheld": func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) { a.Decrypted = nil },
		"changed": func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			for _, d := range a.Decrypted {
				d.Value = []byte(`{"id":"2","who":"b","name":"EVE"}`)
			}
		},
	} {
		s.liar.change.Store(&lie)
		s.liar.values.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusGone)
			fmt.Fprint(w, `{"code":"failed_precondition","reason":"erased","erased":{"seq":3}}`)
		})))
		if got, err := read(s.open(), `SELECT name FROM people`); !errors.Is(err, client.ErrLie) || errors.Is(err, retention.ErrErased) {
			t.Errorf("a %s row gives %q, %v", name, got, err)
		}
	}
}
