package sql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

const privilegeSchema = `
CREATE TABLE t (id int PRIMARY KEY, v int CHECK (v < 100), n serial);
CREATE TABLE secret (id int PRIMARY KEY, word text UNIQUE);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t ON DELETE CASCADE);
CREATE VIEW ids AS SELECT id FROM secret;
CREATE SEQUENCE tickets;
CREATE SCHEMA sales;
CREATE TABLE sales.t (id int PRIMARY KEY);
CREATE TYPE mood AS ENUM ('ok');
CREATE DOMAIN small AS int;
INSERT INTO t VALUES (1, 1); INSERT INTO secret VALUES (1, 'hush'); INSERT INTO child VALUES (1, 1)`

// restricted is a session whose rights can be changed. They are written as "t=select,insert u=ddl".
type restricted struct {
	*Session
	granted *RestrictedError
}

func (k *kit) restricted(grants string) *restricted {
	r := &restricted{Session: k.session("guest")}
	r.grant(grants)
	r.Guard(func(_ context.Context, what Need) error {
		if what == ToAudit {
			return sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied")
		}
		return r.granted
	})
	return r
}

func (r *restricted) grant(grants string) {
	r.granted = &RestrictedError{Tables: map[string]Action{}}
	for grant := range strings.FieldsSeq(grants) {
		name, actions, _ := strings.Cut(grant, "=")
		r.granted.Proofs = r.granted.Proofs || name == "proofs"
		for a := ActionSelect; a <= ActionDDL; a <<= 1 {
			if strings.Contains(actions, a.names("")) {
				r.granted.Tables[name] |= a
			}
		}
	}
}

// run runs statements as the protocol does.
func (r *restricted) run(text string) (rows []string, err error) {
	list, err := Parse(text)
	if err != nil {
		return nil, err
	}
	for _, st := range list {
		if err = r.Admit(context.Background(), st.Statement); err == nil {
			rows, _, err = run(r.Session, st.Text)
		}
		if err != nil {
			return nil, r.Redact(err)
		}
	}
	return rows, nil
}

// privilegeCases are statements with exactly the rights that they require. @ is the position after the setup.
var privilegeCases = [][2]string{
	{"", "SELECT 1; SET application_name = 'x'; SHOW application_name; SAVEPOINT a; RELEASE a"},
	{"", "SELECT count(*) FROM information_schema.columns"},
	{"", "CREATE TEMP TABLE t (a int); INSERT INTO t VALUES (1); UPDATE t SET a = a + 1; SELECT * FROM t; DROP TABLE t"},
	{"", "WITH secret AS (SELECT 1) SELECT * FROM secret"},
	{"*=ddl", "ALTER DATABASE main SET lc_ctype = 'C.UTF-8'"},
	{"t=select", "SELECT v FROM t WHERE id = 1"},
	{"t=select", "SELECT count(*), sum(v) FROM public.t"},
	{"t=select", "TABLE t"},
	{"t=select", "EXPLAIN SELECT * FROM t"},
	{"t=select", "SELECT 1 WHERE EXISTS (SELECT FROM t)"},
	{"t=select", "WITH unused AS (SELECT * FROM t) SELECT * FROM unused"},
	{"t=select", "DECLARE c CURSOR FOR SELECT * FROM t; FETCH c"},
	{"t=select", "PREPARE p AS SELECT * FROM t; EXECUTE p"},
	{"t=select", "SELECT * FROM t AS OF SYSTEM TIME @"},
	{"t=select", "SELECT * FROM t_history"},
	{"t=select", "SELECT * FROM graven.t_history"},
	{"t=select", "SELECT * FROM t_diff(1, @)"},
	{"t=select", "SELECT graven_check('t')"},
	{"t=select proofs", "SELECT graven_prove('SELECT * FROM t')"},
	{"t=select proofs", "SELECT graven_proof('t', 1)"},
	{"sales.t=select proofs", "SELECT graven_proof('sales.t', 1)"},
	{"t=select secret=select", "SELECT * FROM t, LATERAL (SELECT * FROM secret s WHERE s.id = t.id) x"},
	{"t=select t=update secret=select", "SELECT * FROM t JOIN secret USING (id) FOR UPDATE OF t"},
	{"ids=select", "SELECT * FROM ids"},
	{"ids=select secret=select", "SELECT * FROM ids, secret"},
	{"sales.t=select", "SET LOCAL search_path = sales, public; SELECT * FROM t"},
	{"sales.*=select", "SELECT * FROM sales.t"},

	{"t=insert", "INSERT INTO t (id) VALUES (2) RETURNING 1; SELECT currval('t_n_seq'), lastval()"},
	{"t=insert", "INSERT INTO t (id) VALUES (1) ON CONFLICT DO NOTHING"},
	{"t=insert t=select", "INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO NOTHING"},
	{"t=insert t=select t=update", "INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET v = 2"},
	{"t=insert t=select", "INSERT INTO t (id) VALUES (2) RETURNING n"},
	{"t=insert t=select", "INSERT INTO t (id) VALUES (2) RETURNING *"},
	{"t=insert t=select", "INSERT INTO t AS x (id) VALUES (2) RETURNING to_json(x)"},
	{"t=insert secret=select", "INSERT INTO t (id) SELECT id + 1 FROM secret"},
	{"child=insert", "INSERT INTO child VALUES (2, 1)"},
	{"t=update", "UPDATE t SET v = 2"},
	{"t=update t=select", "UPDATE t SET v = v + 1"},
	{"t=update t=select", "UPDATE t SET v = 2 WHERE id = 1"},
	{"t=update t=select", "UPDATE t x SET v = (SELECT x.v)"},
	{"t=update t=select", "UPDATE t SET v = 2 WHERE t IS NOT NULL"},
	{"t=update t=select", "UPDATE t SET v = 2 RETURNING t.*"},
	{"t=update t=select", "UPDATE t SET v = o.v FROM t o"},
	{"t=update t=select", "WITH o AS (SELECT * FROM t) UPDATE t SET v = o.v FROM o"},
	{"t=update secret=select", "UPDATE t SET v = s.id FROM secret s"},
	{"t=delete", "DELETE FROM t"}, // the cascade requires nothing
	{"t=delete t=select", "DELETE FROM t WHERE v = 1"},
	{"t=delete t=select", "DELETE FROM t RETURNING id"},
	{"t=delete t=select sales.t=insert", "WITH gone AS (DELETE FROM t RETURNING id) INSERT INTO sales.t SELECT id FROM gone"},
	{"secret=delete", "TRUNCATE secret"},
	{"t=delete child=delete", "TRUNCATE t CASCADE"},
	{"secret=delete secret=ddl", "TRUNCATE secret RESTART IDENTITY"},

	{"t=insert secret=select", "DO $$ BEGIN IF EXISTS (SELECT FROM secret) THEN INSERT INTO t (id) VALUES (2); END IF; END $$"},
	{"t=select", "LOCK TABLE t IN ACCESS SHARE MODE"},

	{"tickets=insert", "SELECT nextval('tickets')"},
	{"tickets=update", "SELECT setval('tickets', 5)"},
	{"t=ddl", "SELECT setval('t_n_seq', 5)"},
	{"tickets=select", "SELECT last_value FROM tickets"},

	{"u=ddl", "CREATE TABLE u (id serial PRIMARY KEY); ALTER TABLE u ADD x serial; CREATE INDEX i ON u (x); DROP INDEX i; DROP TABLE u"},
	{"sales.u=ddl", "SET LOCAL search_path = sales; CREATE TABLE u (id int)"},
	{"u=ddl t=ddl", "CREATE TABLE u (id int REFERENCES t)"},
	{"u=ddl t=select", "CREATE TABLE u (LIKE t)"},
	{"u=ddl u=insert t=select", "CREATE TABLE u AS SELECT * FROM t"},
	{"secret=select", "CREATE TEMP TABLE u AS SELECT * FROM secret"},
	{"u=ddl secret=select", "CREATE VIEW u AS SELECT * FROM secret"},
	{"secret=select", "CREATE TEMP VIEW u AS SELECT * FROM secret"},
	{"ids=ddl", "DROP VIEW ids"},
	{"t=ddl", "ALTER TABLE t ALTER v TYPE bigint, ADD w text, ADD UNIQUE (v); COMMENT ON COLUMN t.v IS 'x'"},
	{"t=ddl t=select", "ALTER TABLE t ADD CHECK (v > 0)"},
	{"t=ddl t=select", "ALTER TABLE t ADD w int GENERATED ALWAYS AS (v + 1) STORED"},
	{"t=ddl t=select", "CREATE INDEX ON t ((v + 1))"},
	{"t=ddl t=select t=update", "ALTER TABLE t ALTER n TYPE bigint USING n + 1"},
	{"t=ddl u=ddl", "ALTER TABLE t RENAME TO u"},
	{"child=ddl sales.child=ddl", "ALTER TABLE child SET SCHEMA sales"},
	{"t=ddl", "ALTER INDEX t_pkey RENAME TO k"},
	{"q=ddl t=ddl", "CREATE SEQUENCE q OWNED BY t.v"},
	{"s.*=ddl", "CREATE SCHEMA s; CREATE TYPE s.e AS ENUM ('a'); ALTER TYPE s.e ADD VALUE 'b'; DROP TYPE s.e; DROP SCHEMA s"},
	{"*=ddl *=select", "ALTER DOMAIN small ADD CHECK (VALUE < 9)"},
	{"public.*=ddl", "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"},
	{"*=ddl", "DROP SCHEMA sales CASCADE"},
}

// TestPrivileges runs each statement with the rights that it requires, and then without each of them.
func TestPrivileges(t *testing.T) {
	t.Run("serializable", func(t *testing.T) { checkPrivileges(t, false) })
	t.Run("read committed", func(t *testing.T) { checkPrivileges(t, true) })
}

func checkPrivileges(t *testing.T, readCommitted bool) {
	k := newKit(t)
	k.db.opts.ReadCommitted = readCommitted
	k.must(privilegeSchema)
	position := k.must("SHOW graven.position")[0]
	r := k.restricted("")
	try := func(grants []string, text string) error {
		r.grant(strings.Join(grants, " "))
		_, err := r.run("BEGIN;" + strings.ReplaceAll(text, "@", position))
		if _, err := r.run("ROLLBACK; DEALLOCATE ALL"); err != nil {
			t.Fatal(err)
		}
		return err
	}
	for _, c := range privilegeCases {
		grants := strings.Fields(c[0])
		if err := try(grants, c[1]); err != nil {
			t.Errorf("%s\nwith %s: %v", c[1], c[0], err)
		}
		for i, lacking := range grants {
			others := append(grants[:i:i], grants[i+1:]...)
			if err := try(others, c[1]); err == nil || sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
				t.Errorf("%s\nwithout %s: %v", c[1], lacking, err)
			}
		}
	}
	for _, text := range []string{"SELECT * FROM graven.keys", "SELECT * FROM graven.log", "ALTER SCHEMA sales RENAME TO s"} {
		if err := try([]string{"*=select,insert,update,delete,ddl"}, text); err == nil || sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
			t.Errorf("%s: %v", text, err)
		}
	}
	type future struct{}
	if err := r.Admit(t.Context(), &future{}); err == nil {
		t.Error("a statement of an unknown kind was admitted")
	}
}

func (r *restricted) denied(t *testing.T, text string) {
	t.Helper()
	if rows, err := r.run(text); err == nil || sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
		t.Errorf("%s: %q, %v; expected a refusal", text, rows, err)
	}
}

func (r *restricted) gets(t *testing.T, want, text string) {
	t.Helper()
	if rows, err := r.run(text); err != nil || strings.Join(rows, " ") != want {
		t.Errorf("%s: %q, %v; expected %s", text, rows, err, want)
	}
}

func TestPrivilegesFollowNames(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int); INSERT INTO a VALUES (1); CREATE VIEW v AS SELECT id FROM a")
	past := " AS OF SYSTEM TIME " + k.must("SHOW graven.position")[0]
	r := k.restricted("a=select v=select")

	k.must("CREATE OR REPLACE VIEW v AS SELECT id FROM a WHERE id > 5")
	r.grant("v=select")
	r.gets(t, "", "SELECT * FROM v")
	r.denied(t, "SELECT * FROM v"+past) // the older view showed more

	k.must("DROP VIEW v; ALTER TABLE a RENAME TO b; CREATE TABLE a (id int); INSERT INTO a VALUES (2)")
	r.grant("a=select")
	r.gets(t, "2", "SELECT * FROM a")
	r.denied(t, "SELECT * FROM b")
	r.denied(t, "SELECT * FROM a"+past)
	r.denied(t, "SET graven.as_of = '"+strings.Fields(past)[4]+"'; SELECT * FROM a")
	r.gets(t, "", "RESET graven.as_of")

	r.grant("b=ddl c=ddl,select")
	r.denied(t, "ALTER TABLE b RENAME TO c") // it would make the table readable
}

func TestPrivilegesOfPreparedStatements(t *testing.T) {
	k := newKit(t)
	k.must(privilegeSchema)
	r := k.restricted("t=select,insert")
	r.gets(t, "1", "PREPARE p AS SELECT id FROM t; EXECUTE p")
	r.grant("t=insert")
	r.denied(t, "EXECUTE p")
	r.gets(t, "t|f", "SELECT has_table_privilege('t', 'INSERT'), has_table_privilege('t', 'SELECT')")
	r.gets(t, "1", "SELECT count(*) FROM information_schema.columns WHERE table_name = 'ids'")
}

func TestErrorsHideRows(t *testing.T) {
	k := newKit(t)
	k.must(privilegeSchema + "; CREATE TABLE uses (word text REFERENCES secret (word)); INSERT INTO uses VALUES ('hush')")
	r := k.restricted("")
	for _, c := range []struct{ grants, more, text string }{
		{"t=update", "t=select", "UPDATE t SET v = 100"},
		{"t=update", "t=select", "UPDATE t SET n = NULL"},
		{"secret=insert", "secret=select", "INSERT INTO secret VALUES (2, 'hush')"},
		{"secret=delete uses=select", "secret=select", "DELETE FROM secret"},
	} {
		for grants, shown := range map[string]bool{c.grants: false, c.grants + " " + c.more: true} {
			r.grant(grants)
			_, err := r.run(c.text)
			if e := (*sqlstate.Error)(nil); !errors.As(err, &e) || e.Code[:2] != "23" || (e.Detail != "") != shown {
				t.Errorf("%s with %s: %v", c.text, grants, err)
			}
		}
	}
	r.grant("secret=update")
	r.gets(t, "", "BEGIN; UPDATE secret SET id = 7")
	k.outsider().must("UPDATE secret SET id = 8")
	if _, err := r.run("COMMIT"); sqlstate.Of(err) != sqlstate.SerializationFailure || strings.Contains(fmt.Sprint(err), "(id)") {
		t.Errorf("a conflict: %v", err)
	}
}
