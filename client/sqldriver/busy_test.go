package sqldriver_test

import (
	databasesql "database/sql"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"graven/internal/wire/ledgerpb"
)

func TestProofFromBusyServer(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	db := s.open()
	do(t, db, "CREATE TABLE t (id int PRIMARY KEY, name text)")
	do(t, db, "CREATE TABLE other (id serial PRIMARY KEY)")
	do(t, db, "INSERT INTO t VALUES (1, 'pears'), (2, 'plums')")
	direct, err := databasesql.Open("pgx", s.sql)
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	s.liar.change.Store(new(func(*ledgerpb.ProveRequest, *ledgerpb.ProveResponse) {
		if _, err := direct.Exec("INSERT INTO other DEFAULT VALUES"); err != nil {
			t.Error(err)
		}
	}))
	// A lie replaces a pattern in the query or in the file.
	for _, c := range []struct{ call, pattern, with, refusal string }{
		{call: "graven_proof('t', 1)"},
		{call: "graven_prove('TABLE t')"},
		{call: "graven_prove(' SELECT * FROM t x WHERE x.id < 2')"},
		{"graven_proof('t', 1)", "= '1'", "<= 1", "log grew"},
		{"graven_proof('t', 1)", "= '1'", ">= 1", "log grew"},
		{"graven_proof('t', 1)", `public\.t`, "other", "log grew"},
		{"graven_proof('t', 1)", `AS OF SYSTEM TIME \d+`, "", "log grew"},
		{"graven_proof('t', 1)", "pears", "beans", "does not match its proof"},
	} {
		lie := regexp.MustCompile(c.pattern)
		s.liar.values.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var file string
			if err := direct.QueryRow("SELECT graven_prove($1)", lie.ReplaceAllString(r.FormValue("query"), c.with)).Scan(&file); err != nil {
				t.Error(err)
			}
			_, _ = io.WriteString(w, lie.ReplaceAllString(file, c.with))
		})))
		file, err := read(db, "SELECT "+c.call)
		if c.refusal == "" && !strings.Contains(file, "pears") || c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%+v gives %.200q, %v", c, file, err)
		}
	}
}
