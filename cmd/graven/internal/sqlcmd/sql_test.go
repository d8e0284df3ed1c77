package sqlcmd

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd/sqlscript"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/sql"
)

// TestSQLOfServer: each statement sees what is there when it begins, and a transaction what was there when it began.
func TestSQLOfServer(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_STATE_HOME", filepath.Join(dir, "state"))
	store, err := local.Create(t.Context(), filepath.Join(dir, "store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open(sql.Vault{Vault: v}, sql.Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	own, err := db.Session("")
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	token := server.NewToken()
	t.Setenv("GRAVEN_TOKEN", token)
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(h)
	defer s.Close()
	var out bytes.Buffer
	a := &cli.App{Out: &out, Err: io.Discard, Conf: cli.Config{Server: s.URL, Vault: "main", LogKey: v.VKeys()[0]}}
	run := func(s *sqlSession, text string) string {
		t.Helper()
		list, err := sql.Parse(text)
		out.Reset()
		for _, st := range list {
			if err == nil {
				_, err = runCommand(t.Context(), a, s, &sqlscript.Command{Text: st.Text})
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(out.String()), " ")
	}
	here := &sqlSession{Session: own}
	run(here, `CREATE TABLE "a with id > 100" (id int PRIMARY KEY); INSERT INTO "a with id > 100" VALUES (1)`)
	if err := withSQL(t.Context(), a, onlyReads, nil, func(_ context.Context, there *sqlSession) error {
		count := `SELECT count(*) AS n FROM "a with id > 100"`
		for _, x := range []struct{ do, want string }{{"", "n 1"}, {"", "n 2"}, {"BEGIN", "n 3"}, {"", "n 3"}, {"COMMIT", "n 5"}} {
			if got := run(there, x.do+";"+count); got != x.want {
				t.Errorf("%s: %s, wanted %s", x.do, got, x.want)
			}
			run(here, `INSERT INTO "a with id > 100" SELECT max(id) + 1 FROM "a with id > 100"`)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}
