package wire

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

func TestErrorFields(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	_, err := c.Exec(t.Context(), `CREATE SCHEMA shop; CREATE DOMAIN shop.price AS int NOT NULL CONSTRAINT positive CHECK (VALUE > 0);
		CREATE TABLE shop.items (id int PRIMARY KEY, price shop.price); CREATE TABLE "a.b" (id int PRIMARY KEY)`)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{ // schema, table, column, constraint, type and routine
		"INSERT INTO shop.items VALUES (1, 1), (1, 1)":                                    "shop|items||items_pkey||",
		"INSERT INTO shop.items VALUES (NULL, 1)":                                         "shop|items|id|||",
		"INSERT INTO shop.items VALUES (1, 0)":                                            "shop|||positive|price|",
		"SELECT NULL::shop.price":                                                         "shop||||price|",
		`INSERT INTO "a.b" VALUES (1), (1)`:                                               "public|a.b||a.b_pkey||",
		"CREATE SCHEMA n; CREATE TABLE n.t (a int NOT NULL); INSERT INTO n.t SELECT NULL": "n|t|a|||",
		"UPDATE shop.items SET id = 'x'::text":                                            "|||||transformAssignedExpr",
		"EXECUTE missing":                                                                 "|||||FetchPreparedStatement",
	} {
		_, err := c.Exec(t.Context(), text)
		e, ok := errors.AsType[*pgconn.PgError](err)
		if !ok || strings.Join([]string{e.SchemaName, e.TableName, e.ColumnName, e.ConstraintName, e.DataTypeName, e.Routine}, "|") != want {
			t.Errorf("%s: got %#v, want %s", text, err, want)
		}
	}
}

// TestPgxSurvivesMigrations expects what pgx does on PostgreSQL: one call fails, and the next prepares again.
func TestPgxSurvivesMigrations(t *testing.T) {
	address := listen(t)
	c, admin := connect(t, address, "admin", secret), connect(t, address, "admin", secret)
	if _, err := admin.Exec(t.Context(), "CREATE TABLE t (name varchar(10), cents int)"); err != nil {
		t.Fatal(err)
	}
	insert := func() error {
		_, err := c.Exec(t.Context(), "INSERT INTO t (name, cents) VALUES ($1, $2) RETURNING *", "ann", 1)
		return err
	}
	if err := insert(); err != nil {
		t.Fatal(err)
	}
	for _, migration := range []string{"ADD COLUMN note text", "ALTER name TYPE varchar(40)", "ALTER cents TYPE bigint"} {
		if _, err := admin.Exec(t.Context(), "ALTER TABLE t "+migration); err != nil {
			t.Fatal(err)
		}
		if e, ok := errors.AsType[*pgconn.PgError](insert()); !ok || e.Code != "0A000" || e.Routine != "RevalidateCachedQuery" {
			t.Errorf("the first call after %s: %#v", migration, e)
		}
		if err := insert(); err != nil {
			t.Errorf("the second call after %s: %v", migration, err)
		}
	}
}

func TestStaleStatementFailsAtBind(t *testing.T) {
	c := connect(t, listen(t), "admin", secret).PgConn()
	if _, err := c.Exec(t.Context(), "CREATE TABLE t (a int)").ReadAll(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Prepare(t.Context(), "all", "TABLE t", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), "ALTER TABLE t ADD b int").ReadAll(); err != nil {
		t.Fatal(err)
	}
	c.Frontend().Send(&pgproto3.Bind{PreparedStatement: "all"})
	c.Frontend().Send(&pgproto3.Sync{})
	if err := c.Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
	m, err := c.ReceiveMessage(t.Context())
	if e, ok := m.(*pgproto3.ErrorResponse); !ok || e.Routine != "RevalidateCachedQuery" {
		t.Errorf("the answer to Bind is %#v (%v)", m, err)
	}
}
