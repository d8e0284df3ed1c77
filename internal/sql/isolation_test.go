package sql

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/deploy"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// reopened returns a kit for another DB over a ledger of the same vault, as another node would have.
func (k *kit) reopened(l Ledger, readCommitted bool) *kit {
	k.t.Helper()
	o := k.db.opts
	o.ReadCommitted = readCommitted
	db, err := Open(l, o)
	if err != nil {
		k.t.Fatal(err)
	}
	other := &kit{t: k.t, db: db, vault: k.vault}
	other.Session = other.session("alice")
	return other
}

// outsider returns a kit whose session waits for none of k's locks, so that only the conditions of a commit find a conflict.
func (k *kit) outsider() *kit {
	other := k.reopened(k.db.ledger, k.db.opts.ReadCommitted)
	other.Session = other.session("bob")
	return other
}

func newLockingKit(t testing.TB) *kit {
	k := newKit(t)
	return k.reopened(Vault{k.vault}, true)
}

// stage is a database on which an interleaving runs.
type stage struct {
	connect func(name string) func(text string) (rows []string, tag string, err error)
	blocked func() int // the number of sessions that wait for a lock
}

func outcome(rows []string, tag string, err error) string {
	if err != nil {
		return codeOf(err)
	}
	if len(rows) > 0 {
		return strings.Join(rows, " ; ")
	}
	return tag
}

// play runs one scenario of testdata/isolation.txt.
func (s stage) play(t *testing.T, steps string) {
	type result struct {
		text string
		err  error
	}
	sessions, pending := map[string]func(string) ([]string, string, error){}, map[string]chan result{}
	for line := range strings.Lines("S: CREATE TABLE test (id int PRIMARY KEY, value int); INSERT INTO test VALUES (1, 10), (2, 20)\n" + steps) {
		name, rest, ok := strings.Cut(strings.TrimSpace(line), ":")
		if !ok {
			continue
		}
		text, want, _ := strings.Cut(rest, " => ")
		if sessions[name] == nil {
			sessions[name] = s.connect(name)
		}
		if ask, done := sessions[name], make(chan result, 1); text != "" {
			pending[name] = done
			go func() {
				rows, tag, err := ask(text)
				done <- result{outcome(rows, tag, err), err}
			}()
		}
		for tries := 0; pending[name] != nil && (want != "waits" || s.blocked() < len(pending)); tries++ {
			select {
			case got := <-pending[name]:
				if delete(pending, name); want == "" && got.err != nil || want != "" && got.text != want {
					t.Fatalf("%sgives %s (%v)", line, got.text, got.err)
				}
			case <-time.After(time.Millisecond):
				if tries == 30_000 {
					t.Fatalf("%sdoes not end", line)
				}
			}
		}
	}
}

func TestIsolation(t *testing.T) {
	tally.FromCI(t)
	text, err := os.ReadFile("testdata/isolation.txt")
	if err != nil {
		t.Fatal(err)
	}
	each := func(t *testing.T, make func(t *testing.T, steps string) stage) {
		for _, scenario := range strings.Split(string(text), "\n== ")[1:] {
			name, steps, _ := strings.Cut(scenario, "\n")
			t.Run(name, func(t *testing.T) { make(t, steps).play(t, steps) })
		}
	}
	t.Run("graven", func(t *testing.T) {
		each(t, func(t *testing.T, _ string) stage {
			k := newLockingKit(t)
			return stage{blocked: k.db.locks.Waiting, connect: func(name string) func(string) ([]string, string, error) {
				s := k.session(name)
				return func(text string) ([]string, string, error) { return run(s, text) }
			}}
		})
	})
	t.Run("cluster", func(t *testing.T) {
		each(t, func(t *testing.T, _ string) stage {
			c := newLockCluster(t)
			return stage{blocked: c.leader.db.locks.Waiting, connect: func(name string) func(string) ([]string, string, error) {
				s := c.node().session(name)
				return func(text string) ([]string, string, error) { return run(s, text) }
			}}
		})
	})
	if os.Getenv(deploy.Variable) != "" {
		t.Run("deployed", func(t *testing.T) { each(t, deployedStages(t)) })
	}
	t.Run("postgres", func(t *testing.T) {
		tally.FromCI(t)
		if os.Getenv("GRAVEN_POSTGRES") == "" {
			t.Setenv("GRAVEN_POSTGRES", startPostgres(t))
		}
		each(t, postgresStage)
	})
}

func postgresStage(t *testing.T, steps string) stage {
	admin := newOracle(t)
	return stage{
		blocked: func() (n int) {
			rows, _ := admin.run("SELECT 1 FROM pg_stat_activity WHERE pg_blocking_pids(pid) <> '{}'")
			return len(rows)
		},
		connect: func(name string) func(string) ([]string, string, error) {
			patience := "1h" // only the session that is to lose a deadlock looks for one
			for line := range strings.Lines(steps) {
				if strings.HasPrefix(line, name+":") && strings.Contains(line, sqlstate.Deadlock) {
					patience = "10ms"
				}
			}
			return connectStage(t, "host="+os.Getenv("GRAVEN_POSTGRES")+" user=postgres dbname=postgres deadlock_timeout="+patience)
		},
	}
}

// connectStage opens a session of a stage over the network.
func connectStage(t *testing.T, address string) func(text string) (rows []string, tag string, err error) {
	conn, err := pgconn.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return func(text string) (rows []string, tag string, err error) {
		for one := range strings.SplitSeq(text, "; ") { // as run does
			if rows, tag, err = (&oracle{conn: conn}).ask(one); err != nil {
				break
			}
		}
		return rows, tag, err
	}
}

// deployedStages starts the real program in the deployment of this run. Each stage gets a new vault of it.
func deployedStages(t *testing.T) func(*testing.T, string) stage {
	program, store := proctest.Program(t), filepath.Join(t.TempDir(), "store")
	command := func(t *testing.T, args ...string) {
		cmd := exec.Command(program, args...)
		cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+filepath.Dir(store))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	command(t, "--store", store, "init")
	d := deploy.Start(t, deploy.Options{Program: program, Store: store, Token: "the-token-of-this-test", SQL: true, Flags: []string{"--sql-read-committed"}})
	vaults := 0
	return func(t *testing.T, _ string) stage {
		vaults++
		vault := fmt.Sprint("stage", vaults)
		command(t, "--server", d.URL, "--token-file", d.TokenFile, "vault", "create", vault)
		address := strings.Replace(d.SQL, "/main?", "/"+vault+"?", 1)
		watch := connectStage(t, address)
		return stage{
			blocked: func() int {
				rows, _, err := watch("SELECT DISTINCT pid FROM pg_locks WHERE NOT granted")
				if err != nil {
					t.Fatal(err)
				}
				return len(rows)
			},
			connect: func(string) func(string) ([]string, string, error) { return connectStage(t, address) },
		}
	}
}

func TestSerializableByDefault(t *testing.T) {
	k := newKit(t)
	other := k.impatient()
	k.must("CREATE TABLE t (a int PRIMARY KEY, b int); INSERT INTO t VALUES (1, 1)")
	k.wants("serializable", "SHOW default_transaction_isolation")
	for begin, want := range map[string]string{
		"BEGIN": "1", "BEGIN ISOLATION LEVEL REPEATABLE READ": "1", "BEGIN ISOLATION LEVEL READ COMMITTED": "2",
		"BEGIN; SET TRANSACTION ISOLATION LEVEL READ COMMITTED": "2", "SET default_transaction_isolation = 'read committed'; BEGIN": "2",
	} {
		readOnly := k.reopened(Vault{k.vault}, false)
		readOnly.db.opts.ReadOnly = true
		for _, reader := range []*kit{k, readOnly} {
			other.must("UPDATE t SET b = 1")
			reader.wants("1", begin+"; SELECT b FROM t")
			other.must("UPDATE t SET b = 2")
			reader.wants(want, "SELECT b FROM t")
			reader.must("COMMIT; RESET ALL")
		}
		readOnly.fails(sqlstate.ReadOnlyTransaction, "BEGIN; LOCK TABLE t")
	}
}

// impatient returns a kit for another session of the same DB, which fails instead of waiting for a lock.
func (k *kit) impatient() *kit {
	other := &kit{t: k.t, db: k.db, vault: k.vault, Session: k.session("bob")}
	other.must("SET lock_timeout = 1")
	return other
}

// TestWhoWaits runs two open transactions, on one node and on two, with the default level serializable.
func TestWhoWaits(t *testing.T) {
	const (
		begin, committed = "BEGIN; ", "BEGIN ISOLATION LEVEL READ COMMITTED; "
		update, lockRow  = "UPDATE t SET n = n + 1 WHERE id = 1", "SELECT * FROM t WHERE id = 1 FOR UPDATE"
		upsert           = "INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = 5"
		insert, alter    = "INSERT INTO t VALUES (3, 0)", "ALTER TABLE t ADD m int"
	)
	one, cluster := newKit(t), newLockCluster(t)
	for _, pair := range [][2]*kit{{one, one.impatient()}, {cluster.node().kit, cluster.node().impatient()}} {
		a, b := pair[0], pair[1]
		a.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
		for _, k := range pair {
			k.must("SET default_transaction_isolation = serializable")
		}
		for _, c := range []struct {
			first, second string
			waits         bool
		}{
			{begin + update, begin + update, true},
			{begin + update, update, true},
			{begin + upsert, begin + upsert, true},
			{begin + insert, begin + insert, true},
			{begin + update, begin + alter, true},
			{begin + alter, begin + alter, true},
			{begin + update, begin + insert, false},
			{begin + update, begin + "TABLE t", false},
			{begin + lockRow, begin + "UPDATE t SET n = 1 WHERE id = 2", false},
			{begin + "LOCK TABLE t IN EXCLUSIVE MODE", begin + "TABLE t", false},
			{begin + lockRow, begin + lockRow, true},
			{begin + lockRow, begin + update, true},
			{begin + lockRow, begin + upsert, true},
			{begin + lockRow, begin + alter, true},
			{begin + lockRow, "DELETE FROM t", true},
			{begin + update, begin + lockRow, true},
			{begin + alter + "; " + lockRow, begin + update, true},
			{begin + update, begin + "LOCK TABLE t IN SHARE MODE", true},
			{begin + "LOCK TABLE t IN SHARE MODE", insert, true},
			{begin + "LOCK TABLE t", "TABLE t", true},
			{begin + "TABLE t", begin + "LOCK TABLE t", true},
			{begin + insert, committed + insert, true},
			{committed + update, begin + update, true},
		} {
			a.must(update) // from now on the node grants soft locks itself
			a.must(c.first)
			_, _, err := run(b.Session, c.second)
			if err != nil && codeOf(err) != lockNotAvailable || (err != nil) != c.waits {
				t.Errorf("%s after %s: got %v, want waiting %v", c.second, c.first, err, c.waits)
			}
			a.must("ROLLBACK")
			b.must("ROLLBACK")
		}
	}
}

// TestPositionPinsSnapshot covers client/sqldriver, which proves what a transaction reads at the position that it was shown.
func TestPositionPinsSnapshot(t *testing.T) {
	k := newLockingKit(t)
	k.must("CREATE TABLE t (a int); BEGIN ISOLATION LEVEL SERIALIZABLE; SHOW graven.position")
	k.reopened(Vault{k.vault}, true).must("INSERT INTO t VALUES (1)")
	k.wants("0", "SELECT count(*) FROM t")
}

func TestWaitForRowIsCancelled(t *testing.T) {
	k := newLockingKit(t)
	k.must("CREATE TABLE t (a int PRIMARY KEY); INSERT INTO t VALUES (1); BEGIN; DELETE FROM t")
	for _, text := range []string{"DELETE FROM t", "SELECT * FROM t FOR SHARE", "INSERT INTO t VALUES (1)", "DROP TABLE t"} {
		other, done := k.session("bob"), make(chan error)
		ctx, cancel := context.WithCancel(t.Context())
		other.ctx = ctx
		go func() {
			_, _, err := run(other, text)
			done <- err
		}()
		k.untilLockIsAwaited()
		cancel()
		if err := <-done; codeOf(err) != sqlstate.Canceled {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestWriterWithoutLocks lets another node commit in the middle of a transaction at READ COMMITTED. The transaction
// must fail where its locks would have made that node wait, and only there.
func TestWriterWithoutLocks(t *testing.T) {
	tally.FromCI(t)
	for _, c := range []struct{ ours, theirs, after, code string }{
		{"UPDATE p SET n = n + 5 WHERE id = 1", "UPDATE p SET n = 50 WHERE id = 1", "UPDATE p SET n = n + 10", "40001"},
		{"SELECT * FROM p WHERE id = 1 FOR UPDATE", "UPDATE p SET n = 50 WHERE id = 1", "UPDATE p SET n = 7 WHERE id = 1", "40001"},
		{"INSERT INTO p VALUES (3, 3)", "INSERT INTO p VALUES (4, 3)", "", "40001"},
		{"INSERT INTO c VALUES (1)", "DELETE FROM p WHERE id = 1", "", "40001"},
		{"DELETE FROM p WHERE id = 1", "INSERT INTO c VALUES (1)", "DELETE FROM p WHERE id = 2", "40001"},
		{"INSERT INTO p VALUES (3, 3)", "CREATE INDEX ON p (id, n)", "INSERT INTO p VALUES (4, 4)", "40001"},
		{"CREATE INDEX ON p (id, n)", "INSERT INTO p VALUES (3, 3)", "", "40001"},
		{"TRUNCATE c", "INSERT INTO c VALUES (1)", "", "40001"},
		{"SELECT * FROM p; INSERT INTO c VALUES (1)", "UPDATE p SET n = n + 10", "", ""},
		{"SAVEPOINT s; DELETE FROM p; ROLLBACK TO s", "INSERT INTO c VALUES (1); UPDATE p SET n = n + 10", "UPDATE p SET n = -n", ""},
	} {
		k := newLockingKit(t)
		k.must("CREATE TABLE p (id int PRIMARY KEY, n int UNIQUE); CREATE TABLE c (p int REFERENCES p); INSERT INTO p VALUES (1, 1), (2, 2)")
		k.must("BEGIN; " + c.ours)
		k.reopened(Vault{k.vault}, false).must(c.theirs)
		if _, _, err := run(k.Session, "SELECT count(*) FROM p; "+c.after+"; COMMIT"); codeOf(err) != c.code {
			t.Errorf("%s beside %s: got %v, want code %q", c.ours, c.theirs, err, c.code)
		}
	}
}

// transfers runs concurrent transactions that keep the sum of all balances, and returns what is wrong afterwards.
func transfers(t *testing.T, nodes []*kit, retried ...string) (wrong []string) {
	nodes[0].must(`CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL); INSERT INTO account SELECT generate_series(0, 3), 0;
		CREATE TABLE tag (name int PRIMARY KEY, uses int); CREATE TABLE entry (tag int REFERENCES tag ON DELETE CASCADE)`)
	var all sync.WaitGroup
	var mu sync.Mutex
	for seed := range 4 {
		s := nodes[seed%len(nodes)].session("bob")
		all.Go(func() {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			for range 40 {
				a, b := random.IntN(4), random.IntN(4)
				_, _, err := run(s, "BEGIN")
				if err == nil {
					_, _, err = run(s, fmt.Sprintf([]string{
						"UPDATE account SET balance = balance - 7 WHERE id = %d; UPDATE account SET balance = balance + 7 WHERE id = %d",
						"UPDATE account SET balance = balance - 1 WHERE id = %d; UPDATE account SET balance = balance + 1 WHERE id IN (SELECT id FROM account WHERE id = %d FOR UPDATE)",
						"INSERT INTO tag VALUES (%d, 1) ON CONFLICT (name) DO UPDATE SET uses = tag.uses + 1; INSERT INTO entry VALUES (%[1]d) -- %d\n",
						"DELETE FROM tag WHERE name = %d AND uses > %d",
					}[random.IntN(4)], a, b)+"; COMMIT")
				}
				if _, _, _ = run(s, "ROLLBACK"); err != nil && !strings.Contains(strings.Join(retried, " "), codeOf(err)) {
					mu.Lock()
					wrong = append(wrong, err.Error())
					mu.Unlock()
				}
			}
		})
	}
	all.Wait()
	return append(wrong, nodes[0].must(`SELECT 'the sum is ' || sum(balance) FROM account HAVING sum(balance) <> 0
		UNION ALL SELECT 'wrong uses of ' || name FROM tag WHERE uses <> (SELECT count(*) FROM entry WHERE tag = name)
		UNION ALL SELECT 'an entry without ' || tag FROM entry WHERE tag NOT IN (SELECT name FROM tag)`)...)
}

func TestConcurrentInvariants(t *testing.T) {
	k := newLockingKit(t)
	if wrong := transfers(t, []*kit{k}, sqlstate.Deadlock); wrong != nil {
		t.Errorf("one node: %q", wrong)
	}
	k = newLockingKit(t)
	nodes := []*kit{k, k.reopened(Vault{k.vault}, true), k, k.reopened(Vault{k.vault}, false)}
	if wrong := transfers(t, nodes, sqlstate.Deadlock, sqlstate.SerializationFailure, sqlstate.UniqueViolation); wrong != nil {
		t.Errorf("three nodes: %q", wrong)
	}
}

// TestLostUpdateIsNoticed plants a bug: the transaction's conditions follow the newest versions instead of those
// that it has read. The invariant of TestConcurrentInvariants must break.
func TestLostUpdateIsNoticed(t *testing.T) {
	k := newLockingKit(t)
	k.must("CREATE TABLE account (id int PRIMARY KEY, balance int); INSERT INTO account VALUES (1, 0), (2, 0), (3, 0)")
	const transfer = "UPDATE account SET balance = balance + CASE id WHEN 1 THEN -1 ELSE 1 END WHERE id IN (1, $1)"
	for _, planted := range []bool{false, true} {
		k.must("BEGIN")
		k.must(transfer, "2")
		k.reopened(Vault{k.vault}, true).must(transfer, "3")
		for key := range k.txn.reader.Points {
			if e, err := k.vault.View().In(record.SpaceSQL).Get([]byte(key)); planted && !errors.Is(err, base.ErrNotFound) {
				k.txn.reader.Points[key] = e.Seq
			}
		}
		_, _, _ = run(k.Session, "COMMIT")
		if sum := k.must("SELECT sum(balance) FROM account")[0]; (sum != "0") != planted {
			t.Errorf("planted %v: the sum is %s", planted, sum)
		}
	}
}
