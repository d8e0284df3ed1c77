package serve

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/trust"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// tableServer is a server with SQL over both protocols.
type tableServer struct {
	t          *testing.T
	vault      *vault.Vault
	web, wire  string
	adminToken string
}

func newTableServer(t *testing.T, dir string) *tableServer {
	t.Helper()
	store, err := local.OpenOrCreate(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	s := &tableServer{t: t, adminToken: server.NewToken()}
	if s.vault, err = store.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	handler, tables, err := newHandler(t.Context(), store, server.Options{Token: s.adminToken}, &serveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(handler)
	t.Cleanup(web.Close)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tables.serve(t.Context(), l, s.adminToken, nil, false))
	s.web, s.wire = web.URL, l.Addr().String()
	return s
}

// graven runs a command of package trust against the server, as its operator.
func (s *tableServer) graven(args ...string) string {
	s.t.Helper()
	s.t.Setenv("GRAVEN_TOKEN", s.adminToken)
	s.t.Setenv("XDG_STATE_HOME", s.t.TempDir())
	return strings.TrimSpace(execute(s.t, trust.Commands, cli.Config{Server: s.web, Vault: "main", LogKey: s.vault.VKeys()[0]}, args...))
}

func (s *tableServer) connect(token string) *pgconn.PgConn {
	s.t.Helper()
	c, err := pgconn.Connect(s.t.Context(), fmt.Sprintf("postgres://app:%s@%s/main?sslmode=disable", token, s.wire))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close(s.t.Context()) })
	return c
}

// request returns the body of the answer to a GET of path, or to a POST of statements.
func (s *tableServer) request(token, path, statements string) string {
	s.t.Helper()
	method, body := http.MethodGet, []byte(nil)
	if statements != "" {
		method = http.MethodPost
		body, _ = json.Marshal(map[string]string{"sql": statements})
	}
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.web+path, strings.NewReader(string(body)))
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer a.Body.Close()
	text, _ := io.ReadAll(a.Body)
	return string(text)
}

// TestInsertOnlyClient logs in with a grant on one table, and with the role append alone.
func TestInsertOnlyClient(t *testing.T) {
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	s.request(s.adminToken, "/sql/main", "CREATE TABLE events (id serial PRIMARY KEY, what text UNIQUE) WITH (append_only = on)")
	for i, grant := range [][]string{{"--table", "Public.EVENTS=insert"}, {"--role", "append"}} {
		token := s.graven(append([]string{"grant", "sensor"}, grant...)...)
		c := s.connect(token)
		exec := func(text string) error { return c.Exec(t.Context(), text).Close() }
		insert := fmt.Sprintf("INSERT INTO events (what) VALUES ('hush %d')", i)
		if err := exec("BEGIN; " + insert); err != nil {
			t.Fatal(err)
		}
		if _, err := c.CopyFrom(t.Context(), strings.NewReader(fmt.Sprintln("copied", i)), "COPY events (what) FROM STDIN"); err != nil {
			t.Fatal(err)
		}
		if err := exec("COMMIT"); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{
			"SELECT * FROM events", "SELECT * FROM events_history", "INSERT INTO events (what) VALUES ('x') RETURNING id",
			"SELECT * FROM graven.keys", "SELECT * FROM graven.log", "SELECT graven_proof('events', 1)", "SELECT last_value FROM events_id_seq",
			"SELECT setval('events_id_seq', 1)", "CREATE TABLE mine (id int)", "COPY events TO STDOUT", "COPY (SELECT * FROM events) TO STDOUT",
			"COPY (INSERT INTO events (what) VALUES ('x') RETURNING *) TO STDOUT",
		} {
			if err := exec(text); !strings.Contains(fmt.Sprint(err), "42501") {
				t.Errorf("%q: %s: %v", grant, text, err)
			}
			if said := s.request(token, "/sql/main", text); !strings.HasPrefix(text, "COPY") && !strings.Contains(said, "42501") {
				t.Errorf("%q: %s over HTTP: %s", grant, text, said)
			}
		}
		if err := c.ExecParams(t.Context(), "SELECT * FROM events WHERE id = $1", [][]byte{[]byte("1")}, nil, nil, nil).Read().Err; !strings.Contains(fmt.Sprint(err), "42501") {
			t.Errorf("%q: the extended protocol: %v", grant, err)
		}
		if said := s.request(token, "/sql/main/proof?query="+url.QueryEscape("SELECT * FROM events"), ""); !strings.Contains(said, "42501") {
			t.Errorf("%q: the proof URL: %s", grant, said)
		}
		if e, ok := exec(insert).(*pgconn.PgError); !ok || e.Code != "23505" || e.Detail != "" {
			t.Errorf("%q: a duplicate: %+v", grant, e)
		}
		if said := s.request(token, "/sql/main", insert); !strings.Contains(said, "23505") || strings.Contains(said, "hush") {
			t.Errorf("%q: a duplicate over HTTP: %s", grant, said)
		}
	}
	if said := s.request(s.adminToken, "/sql/main", "SELECT count(*) FROM events"); !strings.Contains(said, "[[4]]") {
		t.Errorf("expected 4 rows: %s", said)
	}
	if list := s.graven("grant", "list"); !strings.Contains(list, "sensor  events=insert  token:") {
		t.Errorf("the list of grants:\n%s", list)
	}
}

// A connection follows its grant, also in statements that it has prepared.
func TestGrantChangesUnderAConnection(t *testing.T) {
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	s.request(s.adminToken, "/sql/main", "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int)")
	token := server.NewToken()
	grant := func(roles string, tables ...string) {
		var list []server.TableGrant
		for _, text := range tables {
			table, action, _ := strings.Cut(text, "=")
			actions := []string{action}
			if action == "all" {
				actions = server.TableActions()
			}
			list = append(list, server.TableGrant{Table: table, Actions: actions})
		}
		_, err := server.Grant{Credential: server.TokenCredential(token), Actor: "app", Roles: strings.Fields(roles), Tables: list}.Put(t.Context(), s.vault, retention.Change{})
		if err != nil {
			t.Fatal(err)
		}
	}
	grant("admin")
	c := s.connect(token)
	statements := []string{"SELECT * FROM a", "DELETE FROM a", "SELECT * FROM graven.keys", "SELECT graven_prove('SELECT * FROM a')"}
	for _, text := range statements {
		if _, err := c.Prepare(t.Context(), text, text, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ roles, table, allowed string }{
		{"", "a=select", "ynnn"},
		{"prove", "a=all", "yyny"},
		{"read", "a=delete", "yyyy"},
		{"read", "b=all", "ynyy"},
		{"", "public.*=delete", "nynn"},
		{"admin", "", "yyyy"},
	} {
		grant(step.roles, strings.Fields(step.table)...)
		for i, text := range statements {
			if err := c.ExecPrepared(t.Context(), text, nil, nil, nil).Read().Err; (err == nil) != (step.allowed[i] == 'y') {
				t.Errorf("roles %q and %s: %s: %v", step.roles, step.table, text, err)
			}
		}
	}
}

// A load that needs several records works with the right to insert alone, and can fill a new append-only table.
func TestLargeCopyWithInsertOnly(t *testing.T) {
	tally.FromCI(t)
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	s.request(s.adminToken, "/sql/main", "CREATE TABLE plain (id int PRIMARY KEY)")
	c := s.connect(s.graven("grant", "loader", "--table", "*=insert"))
	var rows strings.Builder
	for i := range 120_000 {
		fmt.Fprintln(&rows, i)
	}
	if _, err := c.CopyFrom(t.Context(), strings.NewReader(rows.String()), "COPY plain FROM STDIN"); err != nil {
		t.Fatal(err)
	}
	s.request(s.adminToken, "/sql/main", "CREATE TABLE copied WITH (append_only = on) AS SELECT * FROM plain")
	if said := s.request(s.adminToken, "/sql/main", "SELECT count(*) FROM copied"); !strings.Contains(said, "[[120000]]") {
		t.Errorf("expected 120000 rows: %s", said)
	}
	if names, err := s.vault.AppendOnlyTables(); err != nil || len(names) != 1 {
		t.Errorf("the protected tables are %q, %v", names, err)
	}
}
