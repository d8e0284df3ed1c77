package serve

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/testkit/proctest"
)

// grant gives a grant to a new token, and returns the token.
func (s *tableServer) grant(g server.Grant) string {
	s.t.Helper()
	token := server.NewToken()
	g.Credential = server.TokenCredential(token)
	if _, err := g.Put(s.t.Context(), s.vault, retention.Change{Actor: "admin"}); err != nil {
		s.t.Fatal(err)
	}
	return token
}

// compare returns an error unless the rows of a query, or its SQLSTATE, are as expected.
func (s *tableServer) compare(c *pgconn.PgConn, query, want string) error {
	results, err := c.Exec(s.t.Context(), query).ReadAll()
	var rows []string
	for _, r := range results {
		for _, row := range r.Rows {
			rows = append(rows, string(bytes.Join(row, []byte("|"))))
		}
	}
	if err == nil && strings.Join(rows, " ") == want || err != nil && strings.Contains(err.Error(), "SQLSTATE "+want+")") {
		return nil
	}
	return fmt.Errorf("%s: got %q and %w, expected %s", query, rows, err, want)
}

func (s *tableServer) expect(c *pgconn.PgConn, query, want string) {
	s.t.Helper()
	if err := s.compare(c, query, want); err != nil {
		s.t.Error(err)
	}
}

var insertOrders = []server.TableGrant{{Table: "orders", Actions: []string{"insert"}}}

func TestRightsOfOtherUsers(t *testing.T) {
	t.Parallel()
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	s.expect(s.connect(s.adminToken), "CREATE TABLE orders (id int)", "")
	s.grant(server.Grant{Actor: "former", Roles: []string{"admin"}, Expires: time.Unix(1e9, 0)})
	s.grant(server.Grant{Actor: "narrow", Roles: []string{"admin"}, Prefix: "a/"})
	s.grant(server.Grant{Actor: "shop", Tables: insertOrders})
	shop := s.connect(s.grant(server.Grant{Actor: "shop", Roles: []string{"read"}}))
	auditor := s.connect(s.grant(server.Grant{Actor: "auditor", Roles: []string{"audit"}}))
	const review = `SELECT rolname, has_table_privilege(oid, 'orders', 'select'), has_table_privilege(rolname, 'orders', 'insert'),
		pg_has_role(oid, 'pg_monitor', 'member') FROM pg_roles WHERE rolname !~ '^pg_'`
	s.expect(auditor, review, "admin|t|t|t auditor|t|f|t former|f|f|f narrow|f|f|f shop|t|t|f")
	s.expect(shop, review, "admin|t|t|t shop|t|f|f")
	s.expect(shop, "SELECT pg_get_userbyid(relowner), relacl FROM pg_class WHERE relname = 'orders'", "admin|{admin=arwdDxt/admin,shop=r/admin}")
	for _, name := range []string{"auditor", "nobody"} {
		s.expect(shop, "SELECT has_table_privilege('"+name+"', 'orders', 'select')", "42501")
	}
}

func TestSessionsOfOtherUsers(t *testing.T) {
	t.Parallel()
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	token := s.grant(server.Grant{Actor: "shop", Tables: insertOrders})
	admin, shop, twin := s.connect(s.adminToken), s.connect(token), s.connect(token)
	auditor := s.connect(s.grant(server.Grant{Actor: "auditor", Roles: []string{"audit"}}))
	reader := s.connect(s.grant(server.Grant{Actor: "reader", Roles: []string{"read"}}))
	of := func(c *pgconn.PgConn, columns string) string {
		return fmt.Sprintf("SELECT %s FROM pg_stat_activity WHERE pid = %d", columns, c.PID())
	}
	s.expect(admin, "CREATE TABLE orders (id int)", "")
	s.expect(shop, "BEGIN; INSERT INTO orders VALUES (7)", "")
	s.expect(auditor, of(shop, "client_addr, state, query"), "127.0.0.1|idle in transaction|BEGIN; INSERT INTO orders VALUES (7)")
	s.expect(twin, of(shop, "query"), "BEGIN; INSERT INTO orders VALUES (?)")
	s.expect(reader, of(shop, "client_addr, state, query"), "||<insufficient privilege>")
	s.expect(auditor, of(shop, "pg_terminate_backend(pid)"), "42501")
	s.expect(reader, of(shop, "pg_cancel_backend(pid)"), "42501")
	s.expect(admin, of(shop, "pg_cancel_backend(pid), pg_cancel_backend(0)"), "t|f")
	s.expect(shop, "SELECT pg_backend_pid(), pg_try_advisory_lock(1)", fmt.Sprint(shop.PID(), "|t")) // an idle session has nothing to cancel

	interrupt := func(by *pgconn.PgConn, function string, sleep func()) {
		done := make(chan struct{})
		go func() { defer close(done); sleep() }()
		proctest.Eventually(t, func() error {
			return s.compare(by, "SELECT "+function+" FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid()", "t")
		})
		<-done
	}
	const sleep, terminate = "SELECT pg_sleep(600)", "pg_terminate_backend(pid, 600000)"
	interrupt(shop, "pg_cancel_backend(pid)", func() { s.expect(twin, sleep, "57014") })
	interrupt(admin, terminate, func() { s.expect(twin, sleep, "57P01") })
	interrupt(admin, terminate, func() {
		if answer := s.request(token, "/sql/main", sleep); !strings.Contains(answer, "canceling statement") {
			t.Error(answer)
		}
	})
	s.expect(admin, of(shop, terminate), "t")
	s.expect(shop, "COMMIT", "57P01")
	s.expect(admin, "SELECT count(*), pg_try_advisory_lock(1), (SELECT numbackends FROM pg_stat_database) FROM orders", "0|t|3")
}
