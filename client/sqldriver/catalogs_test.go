package sqldriver_test

import (
	"context"
	"crypto/rand"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/sql/wire"
	"graven/internal/testkit/retentiontest"
)

func TestQueriesAboutTheServer(t *testing.T) {
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	tables, err := sql.Open(sql.Vault{Vault: f.Vault}, sql.Options{Rand: rand.Reader, Now: time.Now})
	f.Must(err)
	answer := func(ctx context.Context, _ *server.Guest, body []byte) (any, error) {
		answer, _, err := wire.AnswerJSON(ctx, tables, "admin", func(context.Context, sql.Need) error { return nil }, func(int) error { return nil }, body)
		return answer, err
	}
	_, err = answer(t.Context(), nil, []byte(`{"sql":"CREATE TABLE t AS SELECT 7 AS id"}`))
	f.Must(err)
	_, err = answer(t.Context(), nil, []byte(`{"sql":"ALTER DATABASE main SET lc_ctype = 'C.UTF-8'"}`))
	f.Must(err)
	h, err := server.New(f.Store, server.Options{Token: token, SQL: answer})
	f.Must(err)
	defer h.Close()
	web := httptest.NewServer(h)
	defer web.Close()
	db := (&scene{t: t, url: web.URL, vkey: f.Vault.VKeys()[0]}).open()
	for _, condition := range []string{
		"EXISTS (SELECT FROM pg_class c JOIN pg_roles r ON r.oid = c.relowner WHERE relname = 't' AND rolname = current_user)",
		"EXISTS (SELECT FROM pg_user) AND NOT EXISTS (SELECT FROM pg_auth_members)",
		"has_table_privilege('t', 'INSERT, SELECT') AND has_column_privilege(current_user, 't', 'id', 'UPDATE')",
		"has_schema_privilege('public', 'CREATE') AND NOT has_table_privilege('public', 't', 'SELECT')",
		"pg_has_role('pg_database_owner', 'USAGE') AND pg_database_size(5::oid) > pg_table_size('t')",
		"EXISTS (SELECT FROM pg_stat_activity WHERE usename = 'admin' AND backend_start IS NOT NULL)",
		"NOT EXISTS (SELECT FROM pg_locks)",
		"upper('ü') = 'Ü' AND current_setting('lc_ctype') = 'C.UTF-8'",
		"EXISTS (SELECT FROM pg_stat_gssapi WHERE pid = pg_backend_pid())",
		"EXISTS (SELECT FROM information_schema.table_privileges WHERE table_name = 't' AND privilege_type = 'DELETE')",
	} {
		if got, err := read(db, "SELECT id FROM t WHERE "+condition); err != nil || strings.TrimSpace(got) != "7" {
			t.Errorf("%s: got %q, %v", condition, got, err)
		}
	}
}
