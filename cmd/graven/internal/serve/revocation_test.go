package serve

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/testkit/proctest"
)

func TestLostGrantEndsSessionsAndTheirLocks(t *testing.T) {
	t.Parallel()
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	admin := s.connect(s.adminToken)
	s.expect(admin, "CREATE TABLE orders (id int); SET lock_timeout = '1min'", "")
	g := server.Grant{Actor: "nurse", Roles: []string{"read", "append"}}
	token := s.grant(g)
	writing, idle, busy := s.connect(token), s.connect(token), s.connect(token)
	s.expect(idle, "INSERT INTO orders VALUES (1); SELECT pg_advisory_lock(1)", "")
	s.expect(writing, "BEGIN; INSERT INTO orders VALUES (2); SELECT pg_advisory_xact_lock(2)", "")
	dismissed := func(err error) {
		t.Helper()
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "28000" || e.Severity != "FATAL" {
			t.Errorf("expected the end of the session: %v", err)
		}
	}

	g.Credential, g.Roles = server.TokenCredential(token), []string{"read"}
	if _, err := g.Put(t.Context(), s.vault, retention.Change{Actor: "admin"}); err != nil {
		t.Fatal(err)
	}
	s.expect(admin, "SELECT pg_advisory_lock(2)", "")
	dismissed(writing.WaitForNotification(t.Context()))
	s.expect(idle, "SELECT id FROM orders", "1")

	waiting := busy.Exec(t.Context(), "SELECT pg_advisory_lock(2)")
	proctest.Eventually(t, func() error { return s.compare(admin, "SELECT count(*) FROM pg_locks WHERE NOT granted", "1") })
	if _, err := server.Revoke(t.Context(), s.vault, retention.Change{Actor: "admin"}, g.Credential); err != nil {
		t.Fatal(err)
	}
	s.expect(admin, "SELECT pg_advisory_lock(1)", "")
	dismissed(idle.WaitForNotification(t.Context()))
	dismissed(waiting.Close())
}

func TestLostRightToReadEndsAHeldCursor(t *testing.T) {
	t.Parallel()
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	admin := s.connect(s.adminToken)
	s.expect(admin, "CREATE TABLE orders (id int); SET lock_timeout = '1min'", "")
	g := server.Grant{Actor: "nurse", Roles: []string{"read", "append"}}
	token := s.grant(g)
	holder := s.connect(token)
	s.expect(holder, "DECLARE c CURSOR WITH HOLD FOR SELECT id FROM orders; SELECT pg_advisory_lock(1)", "")
	g.Credential, g.Roles = server.TokenCredential(token), []string{"append"}
	if _, err := g.Put(t.Context(), s.vault, retention.Change{Actor: "admin"}); err != nil {
		t.Fatal(err)
	}
	s.expect(admin, "SELECT pg_advisory_lock(1)", "") // waits for the end of the other session
	if err := holder.Exec(t.Context(), "FETCH c").Close(); err == nil {
		t.Error("the cursor can still be read")
	}
}
