package remote

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const unverified = "note: this result comes from the server's session and is unverified\n"

func TestSQL(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program := proctest.Program(t)
	for name, test := range map[string]func(user){"as locally": sameAsLocally, "grants": grantsApply, "proxy": behindProxy, "kill": killRollsBack} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newStore(t, program).serve())
		})
	}
}

func TestSQLFollowsTheDefaultLevelOfTheServer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for level, flags := range map[string][]string{"serializable": nil, "read committed": {"--sql-read-committed"}} {
		u := newStore(t, proctest.Program(t)).serve(flags...)
		const script = "BEGIN; SELECT current_setting('transaction_isolation'); COMMIT"
		for _, script := range []string{script, script + "; CREATE TABLE t (a int)"} {
			if got := u.want(0, level, script, "sql"); strings.Contains(got.stderr, unverified) {
				t.Errorf("%s: the level is not that of the verifying session", script)
			}
		}
	}
}

func sameAsLocally(remote user) {
	local := newStore(remote.T, remote.program)
	var wide strings.Builder // more than one request
	for i := range 40 {
		fmt.Fprintf(&wide, "%d,%s\n", 100+i, strings.Repeat("x", 30_000))
	}
	for _, c := range []struct {
		args, stdin string
		code, notes int
	}{
		{"sql", "CREATE TABLE t (id serial PRIMARY KEY, s text DEFAULT 'd'); DROP TABLE IF EXISTS none; INSERT INTO t (s) VALUES (''), (NULL); TABLE t", 0, 0},
		{"sql -o csv", "CREATE SEQUENCE q START 3; INSERT INTO t VALUES (nextval('q'), '-1') RETURNING *, -id, ARRAY[1.50], NULL::bool, ''; SELECT lastval()", 0, 2},
		{"sql -o json", "BEGIN; TABLE t; UPDATE t SET s = 'a'; SAVEPOINT p; DELETE FROM t; ROLLBACK TO p; TABLE t; COMMIT; TABLE t", 0, 1},
		{"sql", "BEGIN; DELETE FROM t WHERE id = 2;\nINSERT INTO t VALUES (1); COMMIT", 7, 0},
		{"sql", "BEGIN; DELETE FROM t", 2, 0},
		{"sql", "DELETE FROM t; SELEC", 2, 0},
		{"sql", "BEGIN; DELETE FROM t WHERE false; SET timezone = 'Asia/Tokyo'; COMMIT; BEGIN; SET timezone = 'UTC'; ROLLBACK; SELECT '2020-01-01Z'::timestamptz", 0, 0},
		{"sql", "SELECT set_config('search_path', '', false); DELETE FROM t", 7, 0},
		{"sql", "PREPARE r AS TABLE t; PREPARE w AS INSERT INTO t VALUES ($1); EXECUTE w(9); EXECUTE r; BEGIN; DECLARE c CURSOR FOR TABLE t; FETCH c; EXECUTE w(8); FETCH c; COMMIT", 0, 1},
		{"sql", "CREATE TEMP TABLE t (a int); TABLE t;\n\\connect main\nTABLE t", 0, 2},
		{"sql", "COPY t FROM STDIN (FORMAT csv);\n" + wide.String() + "1,\"a\nb\"\n\\.\n", 7, 0},
		{"sql", "COPY t FROM STDIN (FORMAT csv);\n" + wide.String() + "\\.\n\\copy (DELETE FROM t WHERE id >= 100 RETURNING *) to rows\n", 0, 1},
		{"sql", "\\copy (DELETE FROM none RETURNING *) to rows\n", 7, 0},
		{"sql", "\\copy t from rows\n\\copy t from missing\n", 3, 0},
		{"sql", "CREATE TABLE a (id int PRIMARY KEY) WITH (append_only = true); INSERT INTO a VALUES (1); DELETE FROM a", 4, 0},
		{"load w - --create --key id --batch 38", "id,s\n" + wide.String(), 0, 0},
		{"load w -", "id,s\n" + wide.String(), 0, 0},
		{"load t - --batch 2", "id,s\n20,a\n21,b\n22,c\n1,d\n", 7, 0},
		{"load t - --dry-run", "id,s\n20,a\n21,b\n22,c\n23,d\n", 0, 0},
		{"load t - --batch 2", "id,s\n20,a\n21,b\n22,c\n23,d\n", 0, 0},
		{"load t -", "{\"id\":30}\n{\"id\":31,\"s\":null}\n{\"id\":32,\"s\":\"x\"}\n", 0, 0},
		{"load z - --create --type at=timestamptz --time-zone Asia/Tokyo", "n,at\n1,2020-01-01 12:00\n", 0, 0},
		{"load e - --create --key id", "id\n1\n2\n", 0, 0},
		{"sql", "DELETE FROM e WHERE id = 1", 0, 0},
		{"load e - --resume", "id\n1\n2\n3\n", 0, 0},
		{"sql", "SELECT 1 / (sum(id) = 5)::int FROM e", 0, 0},
		{"sql", "SELECT id, md5(s) FROM t; SELECT count(*) FROM w; TABLE z", 0, 0},
	} {
		want, got := local.run(c.stdin, strings.Fields(c.args)...), remote.run(c.stdin, strings.Fields(c.args)...)
		notes := strings.Count(got.stderr, unverified)
		if got.stderr = strings.ReplaceAll(got.stderr, unverified, ""); got != want || got.code != c.code || notes != c.notes {
			remote.Errorf("%s %.200q: expected exit code %d and %d notes, got %d notes\nlocal  %+v\nremote %+v", c.args, c.stdin, c.code, c.notes, notes, want, got)
		}
	}
	remote.flags = nil
	remote.want(0, "DELETE 52", "DELETE FROM t", "sql", "--lock-wait=0s") // through the server's socket
}

func grantsApply(admin user) {
	admin.ok("CREATE TABLE t (id int); CREATE TABLE other (id int)", "sql")
	app := admin.grant("app", "--table=t=insert")
	for _, u := range []user{app, admin.grant("writer", "--role=append")} {
		u.want(0, "COMMIT", "BEGIN; INSERT INTO t VALUES (1); COMMIT", "sql")
		u.want(4, "42501", "DELETE FROM t", "sql")
		u.want(4, "42501", "INSERT INTO t VALUES (1) RETURNING *", "sql")
	}
	app.want(4, "42501", "INSERT INTO other VALUES (1)", "sql")
	admin.grant("reader", "--role=read").want(4, "denied", "id\n1\n", "load", "t", "-")
	admin.grant("part", "--role=append,read", "--prefix=p/").want(4, "denied", "DELETE FROM t", "sql")
	admin.want(2, "--store", "DELETE FROM t", "sql", "--actor=x")
	admin.want(0, "\n2\n", "SELECT count(*) FROM t", "sql")
	admin.want(0, "\nadmin\n", "SELECT current_user", "sql")
	admin.want(0, "\n1\n", "CREATE TABLE u AS SELECT current_user::text AS who; SELECT count(*) FROM u WHERE who = current_user", "sql")
}

// through puts a proxy before the server. sent gets each request that has bytes for a session, and returns a status to
// refuse it with, or 0. The session's answer is cut off where it would contain lose.
func (u user) through(sent func(r *http.Request, body []byte) int, lose string) user {
	to, _ := url.Parse(u.url)
	forward := httputil.NewSingleHostReverseProxy(to)
	forward.ModifyResponse = func(a *http.Response) error {
		if lose != "" && a.Header.Get("Graven-Session") != "" {
			a.Body = losing{a.Body, lose}
		}
		return nil
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Body = io.NopCloser(bytes.NewReader(body)); sent != nil && strings.Contains(r.URL.Path, "/sessions/") {
			if status := sent(r, body); status != 0 {
				w.WriteHeader(status)
				return
			}
		}
		forward.ServeHTTP(w, r)
	}))
	u.Cleanup(proxy.Close)
	return u.with("--server=" + proxy.URL)
}

type losing struct {
	io.ReadCloser
	text string
}

func (l losing) Read(p []byte) (int, error) {
	n, err := l.ReadCloser.Read(p)
	if bytes.Contains(p[:n], []byte(l.text)) {
		return 0, io.EOF
	}
	return n, err
}

func behindProxy(u user) {
	u.ok("CREATE TABLE t (id int, s text)", "sql")
	rows := func(n int) {
		u.Helper()
		u.want(0, fmt.Sprintf("\n%d\n", n), "SELECT count(*) FROM t; DELETE FROM t", "sql")
	}
	other := "Bearer " + strings.TrimSpace(u.ok("", "grant", "other", "--role=admin").stdout)
	// This proxy limits bodies, and delivers each twice. The session does not exist for another caller.
	u.through(func(r *http.Request, body []byte) int {
		if len(body) > 8<<10 {
			return http.StatusRequestEntityTooLarge
		}
		for token, status := range map[string]int{other: http.StatusNotFound, r.Header.Get("Authorization"): http.StatusOK} {
			again, _ := http.NewRequest(http.MethodPost, u.url+r.URL.RequestURI(), bytes.NewReader(body))
			again.Header.Set("Authorization", token)
			if a, err := http.DefaultClient.Do(again); err != nil || a.Body.Close() != nil || a.StatusCode != status {
				u.Errorf("got %v, %v; expected the status %d", a, err, status)
			}
		}
		return 0
	}, "").ok("INSERT INTO t VALUES (1); INSERT INTO t VALUES (2, '"+strings.Repeat("x", 20_000)+"')", "sql")
	rows(2)

	u.through(nil, "INSERT 0").want(5, "outcome is unknown", "INSERT INTO t VALUES (1)", "sql")
	u.through(nil, "INSERT 0").want(5, "rolled back", "BEGIN; INSERT INTO t VALUES (1); COMMIT", "sql")
	rows(1)

	const file = "id\n1\n2\n3\n"
	u.through(nil, "COMMIT").want(5, "outcome is unknown", file, "load", "t", "-", "--batch=2")
	u.want(0, "loaded 1 row", file, "load", "t", "-")
	rows(3)

	// Another load of the same file finishes after this one has looked at the table.
	var once sync.Once
	u.through(func(_ *http.Request, body []byte) int {
		if bytes.Contains(body, []byte("BEGIN")) {
			once.Do(func() { u.run(file, "load", "t", "-") })
		}
		return 0
	}, "").want(6, "another load", file, "load", "t", "-")
	rows(3)
}

func killRollsBack(u user) {
	u.ok("CREATE TABLE t (id int); INSERT INTO t VALUES (1)", "sql")
	cmd := u.command("sql", "BEGIN; LOCK TABLE t; DELETE FROM t RETURNING id; COPY t FROM STDIN; COMMIT")
	if _, err := cmd.StdinPipe(); err != nil {
		u.Fatal(err)
	}
	p := proctest.Start(u.T, cmd)
	p.Line(u.T)
	p.Kill()
	u.want(0, "UPDATE 1", "UPDATE t SET id = 2", "sql")
}
