package wire

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// anyRoom is for answers that may be of any size.
func anyRoom(int) error { return nil }

// TestJSONErrorsChangeNothing: a request that is answered with an error has changed nothing, also if it is its answer
// that has no room.
func TestJSONErrorsChangeNothing(t *testing.T) {
	db := newDB(t)
	room := 1000
	ask := func(body string) (any, error) {
		answer, _, err := AnswerJSON(t.Context(), db, "alice", func(context.Context, sql.Need) error { return nil }, func(n int) error {
			if n > room {
				return base.ErrBusy
			}
			return nil
		}, []byte(body))
		return answer, err
	}
	if _, err := ask(`{"sql": "CREATE TABLE a (id bigserial PRIMARY KEY, n int); INSERT INTO a (n) VALUES (0)"}`); err != nil {
		t.Fatal(err)
	}
	long := `repeat('x', 1000)`
	for _, body := range []string{
		`{"sql": "INSERT INTO a (n) SELECT 1 FROM generate_series(1, 20) RETURNING repeat('x', 1000000)"}`,
		`{"sql": "UPDATE a SET n = 1 RETURNING ` + long + `"}`,
		`{"sql": "DELETE FROM a RETURNING ` + long + `"}`,
		`{"sql": "BEGIN; UPDATE a SET n = 1 RETURNING ` + long + `; COMMIT"}`,
		`[{"sql": "BEGIN"}, {"sql": "UPDATE a SET n = 1 RETURNING ` + long + `"}, {"sql": "COMMIT"}]`,
		`[{"sql": "UPDATE a SET n = 1"}, {"sql": "SELECT ` + long + `"}]`,
		`[{"sql": "UPDATE a SET n = 1"}, {"sql": "COMMIT"}, {"sql": "SELECT 1 / 0"}]`,
		`{"sql": "UPDATE a SET n = 1; COMMIT; SELECT 1"}`,
		`[{"sql": "UPDATE a SET n = 1"}, {"sql": "SELEC"}]`,
	} {
		if _, err := ask(body); err == nil {
			t.Errorf("%s: there is an answer", body)
		}
		now, err := ask(`{"sql": "SELECT n FROM a"}`)
		if err != nil || len(now.(Answer).Rows) != 1 || string(now.(Answer).Rows[0][0]) != "0" {
			t.Fatalf("%s: changed the table: %v, %v", body, now, err)
		}
	}
	for _, body := range []string{`{"sql": "UPDATE a SET n = 1 RETURNING n"}`, `{"sql": "BEGIN; UPDATE a SET n = n + 1 RETURNING n; COMMIT"}`} {
		if _, err := ask(body); err != nil {
			t.Errorf("%s: %v", body, err)
		}
	}
	if now, err := ask(`{"sql": "SELECT n FROM a"}`); err != nil || string(now.(Answer).Rows[0][0]) != "2" {
		t.Errorf("%v, %v", now, err)
	}
}

// TestJSONTriesAgain: statements that change one row at the same time all do, with their answers.
func TestJSONTriesAgain(t *testing.T) {
	db := newDB(t)
	ask := func(body string) error {
		_, _, err := AnswerJSON(t.Context(), db, "alice", func(context.Context, sql.Need) error { return nil }, anyRoom, []byte(body))
		return err
	}
	if err := ask(`{"sql": "CREATE TABLE a (n int); INSERT INTO a VALUES (0)"}`); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10 {
				if err := ask(`{"sql": "UPDATE a SET n = n + 1 RETURNING n"}`); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if err := ask(`{"sql": "SELECT 1 / (CASE WHEN n = 80 THEN 1 ELSE 0 END) FROM a"}`); err != nil {
		t.Error("some changes are lost:", err)
	}
}

// TestJSON runs statements as they come over HTTP.
func TestJSON(t *testing.T) {
	db := newDB(t)
	ask := func(body string, may error) string {
		t.Helper()
		answer, _, err := AnswerJSON(t.Context(), db, "alice", func(_ context.Context, what sql.Need) error {
			if what == sql.ToWrite {
				return may
			}
			return nil
		}, anyRoom, []byte(body))
		if err != nil {
			return sqlstate.Of(err)
		}
		out, err := json.Marshal(answer)
		if err != nil {
			t.Fatal(err)
		}
		return string(out)
	}
	for _, x := range [][2]string{
		{`{"sql": "CREATE TABLE a (id bigint PRIMARY KEY, name text, tags text[], d jsonb, p numeric, ok boolean, at date)"}`, `{"columns":[],"rows":[],"tag":"CREATE TABLE"}`},
		{`{"sql": "INSERT INTO a VALUES ($1, $2, $3, $4, $5, $6, $7)", "args": [9007199254740993, "é\"", ["x", null], {"b": [1.50]}, 12.50, true, "2026-01-02"]}`, `{"columns":[],"rows":[],"tag":"INSERT 0 1"}`},
		{`{"sql": "INSERT INTO a VALUES ($1, $2, $3, $4, $5, $6, $7)", "args": ["2", null, "{y}", "text", "1e2", "f", null]}`, `{"columns":[],"rows":[],"tag":"INSERT 0 1"}`},
		{`{"sql": "SELECT * FROM a ORDER BY id DESC"}`, `{"columns":[{"name":"id","type":"bigint"},{"name":"name","type":"text"},{"name":"tags","type":"text[]"},{"name":"d","type":"jsonb"},{"name":"p","type":"numeric"},{"name":"ok","type":"boolean"},{"name":"at","type":"date"}],` +
			`"rows":[[9007199254740993,"é\"",["x",null],{"b":[1.50]},12.50,true,"2026-01-02"],[2,null,["y"],"text",100,false,null]],"tag":"SELECT 2"}`},
		{`{"sql": "SELECT '{NaN,-inf,1.50}'::numeric[] AS a"}`, `{"columns":[{"name":"a","type":"numeric[]"}],"rows":[[["NaN","-Infinity",1.50]]],"tag":"SELECT 1"}`},
		{`{"sql": "SELECT '-infinity'::float8 AS a, 1e300::float8 AS b"}`, `{"columns":[{"name":"a","type":"double precision"},{"name":"b","type":"double precision"}],"rows":[["-Infinity",1e+300]],"tag":"SELECT 1"}`},
		// a list is one transaction
		{`[{"sql": "DELETE FROM a WHERE id = $1", "args": [2]}, {"sql": "SELECT count(*) FROM a"}]`, `[{"columns":[],"rows":[],"tag":"DELETE 1"},{"columns":[{"name":"count","type":"bigint"}],"rows":[[1]],"tag":"SELECT 1"}]`},
		{`[{"sql": "DELETE FROM a"}, {"sql": "SELECT 1 / 0"}]`, sqlstate.DivisionByZero},
		{`{"sql": "DELETE FROM a; SELECT 1 / 0"}`, sqlstate.DivisionByZero},
		{`{"sql": "BEGIN; DELETE FROM a"}`, sqlstate.NoTransaction},
		{`{"sql": "SELECT count(*) AS n FROM a"}`, `{"columns":[{"name":"n","type":"bigint"}],"rows":[[1]],"tag":"SELECT 1"}`},
		{`[]`, `[]`},
		{``, sqlstate.Syntax},
		{`{"sql": ""}`, sqlstate.Syntax},
		{`{"sql": "SELECT 1"} {"sql": "SELECT 2"}`, sqlstate.Syntax},
		{`{"query": "SELECT 1"}`, sqlstate.Syntax},
		{`{"SQL": "SELECT 1"}`, sqlstate.Syntax},
		{`{"sql": "SELECT 1", "sql": "SELECT 2"}`, sqlstate.Syntax},
		{`{"sql": "SELECT $1::int", "args": [1], "\u0061rgs": [2]}`, sqlstate.Syntax},
		{"{\"sql\": \"SELECT '\xff'\"}", sqlstate.Syntax},
		{`{"sql": "SELECT $1::int", "args": []}`, sqlstate.UndefinedParameter},
		{`{"sql": "SELECT $1::int", "args": [{}]}`, sqlstate.InvalidParameter},
		{`{"sql": "SELECT $1::int", "args": ["x"]}`, sqlstate.BadText},
		{`{"sql": "COPY a FROM STDIN"}`, sqlstate.FeatureNotSupported},
		{`{"sql": "SELECT repeat('x', 1000000) FROM generate_series(1, 20)"}`, sqlstate.LimitExceeded},
	} {
		if got := ask(x[0], nil); got != x[1] {
			t.Errorf("%s:\n%s\nwanted\n%s", x[0], got, x[1])
		}
	}
	for _, body := range []string{`{"sql": "DELETE FROM a"}`, `[{"sql": "SELECT 1"}, {"sql": "DELETE FROM a"}]`} {
		if got := ask(body, base.ErrDenied); got != sqlstate.InsufficientPrivilege {
			t.Errorf("%s, by who may only read: %s", body, got)
		}
	}
	if got := ask(`{"sql": "SELECT count(*) AS n FROM a"}`, errors.New("he only reads")); !strings.Contains(got, "[[1]]") {
		t.Error(got)
	}
}
