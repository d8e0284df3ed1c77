package wire

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestStatementThatWaitsForMigration(t *testing.T) {
	ctx, address := t.Context(), listen(t)
	c, admin, watcher := connect(t, address, "admin", secret).PgConn(), connect(t, address, "admin", secret), connect(t, address, "admin", secret)
	exec := func(text string) {
		t.Helper()
		if _, err := admin.Exec(ctx, text); err != nil {
			t.Fatal(err)
		}
	}
	clients := map[string]func(text string) *pgconn.Result{
		"psql": func(text string) *pgconn.Result {
			results, err := c.Exec(ctx, text).ReadAll()
			if err != nil {
				return &pgconn.Result{Err: err}
			}
			return results[0]
		},
		// Parse, Bind, Describe of the portal, Execute, Sync.
		"psycopg": func(text string) *pgconn.Result { return c.ExecParams(ctx, text, nil, nil, nil, []int16{0}).Read() },
		"described": func(text string) *pgconn.Result {
			if _, err := c.Prepare(ctx, "", text, nil); err != nil {
				return &pgconn.Result{Err: err}
			}
			return c.ExecPrepared(ctx, "", nil, nil, nil).Read()
		},
	}
	for name, run := range clients {
		for _, in := range []string{"SELECT", "BEGIN ISOLATION LEVEL READ COMMITTED"} {
			for _, one := range []struct{ migration, text, last string }{
				{"ADD k int DEFAULT 7", "SELECT * FROM m FOR UPDATE SKIP LOCKED", "7"},
				{"ADD k int DEFAULT 7", "INSERT INTO m VALUES (2, 'b') RETURNING *", "7"},
				{"ALTER v TYPE varchar(20)", "UPDATE m SET v = 'c' RETURNING v", "c"},
			} {
				exec("DROP TABLE IF EXISTS m; CREATE TABLE m (id int PRIMARY KEY, v varchar(5)); INSERT INTO m VALUES (1, 'a')")
				exec("BEGIN; ALTER TABLE m " + one.migration)
				if err := c.Exec(ctx, in).Close(); err != nil {
					t.Fatal(err)
				}
				done := make(chan *pgconn.Result, 1)
				go func() { done <- run(one.text) }()
				for waits := false; !waits; {
					if err := watcher.QueryRow(ctx, "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted").Scan(&waits); err != nil || len(done) > 0 {
						t.Fatalf("%s, %s: %s did not wait: %v", name, in, one.text, err)
					}
				}
				exec("COMMIT")
				r := <-done
				if name == "described" {
					if e, is := errors.AsType[*pgconn.PgError](r.Err); !is || e.Code != "0A000" || e.Routine != "RevalidateCachedQuery" {
						t.Errorf("%s, %s: %s: %v", name, in, one.text, r.Err)
					}
				} else if n := len(r.FieldDescriptions); r.Err != nil || len(r.Rows) != 1 || len(r.Rows[0]) != n || string(r.Rows[0][n-1]) != one.last {
					t.Errorf("%s, %s: %s: %+v", name, in, one.text, r)
				}
				if err := c.Exec(ctx, "ROLLBACK").Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}
