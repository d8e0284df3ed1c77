package sqldriver_test

import (
	"context"
	databasesql "database/sql"
	"errors"
	"strings"
	"testing"

	"graven/client/sqldriver"
	"graven/internal/client"
	"graven/internal/util/cleartext"
)

func TestTokenFuncIsThePassword(t *testing.T) {
	t.Setenv("PGPASSWORD", "")
	s, present := newScene(t), "a-token-that-has-expired"
	o := sqldriver.Options{Database: strings.Replace(s.sql, ":"+token, "", 1), Options: client.Options{
		URL: s.url, Vault: "main", VKey: s.vkey, State: client.NoState,
		TokenFunc: func(context.Context) (string, error) { return present, nil },
	}}
	connector, err := sqldriver.New(o)
	if err != nil {
		t.Fatal(err)
	}
	db := databasesql.OpenDB(connector)
	defer db.Close()
	const create = "CREATE TABLE t (id int PRIMARY KEY)"
	if _, err := db.Exec(create); err == nil || !strings.Contains(err.Error(), "28P01") {
		t.Errorf("with a wrong token: %v", err)
	}
	present = token
	do(t, db, create)

	// New does not connect, so no other host is contacted.
	for mode, want := range map[string]error{"disable": cleartext.ErrRefused, "prefer": cleartext.ErrRefused, "verify-full": nil} {
		o.Database = "postgres://admin@ledger.example/main?sslmode=" + mode
		if _, err := sqldriver.New(o); !errors.Is(err, want) {
			t.Errorf("sslmode=%s: got %v, expected %v", mode, err, want)
		}
	}
}
