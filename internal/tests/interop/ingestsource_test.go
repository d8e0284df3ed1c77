package interop

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
)

const postgresPrograms = "/usr/lib/postgresql/15/bin"

// sourcePassword must never appear in output or in a store.
const sourcePassword = "s3cret-of-the-source"

const ingestToken = "a-token-of-the-ingest-tests"

// sourceCluster is a PostgreSQL server of one test.
type sourceCluster struct {
	t        *testing.T
	programs string
	dir      string
	data     string // in dir
	port     int
	user     *syscall.Credential
	server   *ingestProcess
	created  int // databases
}

func newSourceCluster(t *testing.T) *sourceCluster { return newSourceClusterOf(t, postgresPrograms) }

func newSourceClusterOf(t *testing.T, programs string) *sourceCluster {
	if _, err := os.Stat(filepath.Join(programs, "initdb")); err != nil {
		t.Skip("skipped: PostgreSQL is not in " + programs + "; run .ci/install")
	}
	dir, err := os.MkdirTemp("", "graven-source") // t.TempDir is closed to other users
	mustIngest(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	c := &sourceCluster{t: t, programs: programs, dir: dir, data: "data"}
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		u, err := user.Lookup("postgres")
		mustIngest(t, err)
		uid, _ := strconv.Atoi(u.Uid)
		gid, _ := strconv.Atoi(u.Gid)
		c.user = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		mustIngest(t, os.Chown(dir, uid, gid))
	}
	c.port = sure(net.ResolveTCPAddr("tcp", proctest.Address(t))).Port
	if out, err := c.command("initdb", "-D", c.data, "-A", "trust", "-U", "postgres", "--locale=C", "--encoding=UTF8", "-N").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	c.start("logical")
	t.Cleanup(func() { c.server.end(syscall.SIGQUIT) })
	return c
}

func mustIngest(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *sourceCluster) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(c.programs, name), args...)
	cmd.Dir, cmd.SysProcAttr = c.dir, &syscall.SysProcAttr{Credential: c.user}
	return cmd
}

func (c *sourceCluster) url(user, database string) string {
	return fmt.Sprintf("postgres://%s:%s@127.0.0.1:%d/%s?sslmode=disable", user, sourcePassword, c.port, database)
}

// start starts the server. After a kill, that fails until the old backends have gone.
func (c *sourceCluster) start(walLevel string) {
	db, err := sql.Open("postgres", c.url("postgres", "postgres"))
	mustIngest(c.t, err)
	defer db.Close()
	c.server = nil
	awaitIngest(c.t, "PostgreSQL to start", func() bool {
		if c.server == nil || c.server.ended() {
			c.server = startIngestProcess(c.t, c.command("postgres", "-D", c.data, "-k", c.dir, "-h", "127.0.0.1", "-p", strconv.Itoa(c.port), "-c", "wal_level="+walLevel,
				"-c", "fsync=off", "-c", "shared_buffers=16MB", "-c", "max_replication_slots=40", "-c", "autovacuum=off", "-c", "wal_writer_delay=10ms", "-c", "hot_standby_feedback=on"))
		}
		return db.Ping() == nil
	})
}

// whileStopped runs a shell script in the cluster's folder between a shutdown and a start.
func (c *sourceCluster) whileStopped(script string) {
	c.server.end(syscall.SIGINT)
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = c.dir
	mustIngest(c.t, cmd.Run())
	c.start("logical")
}

// awaitIngest polls for something that another process brings about.
func awaitIngest(t *testing.T, what string, done func() bool) {
	t.Helper()
	proctest.Eventually(t, func() error {
		if !done() {
			return fmt.Errorf("gave up waiting for %s", what)
		}
		return nil
	})
}

// ingestProcess is a program in the background.
type ingestProcess struct{ cmd *proctest.Process }

func startIngestProcess(t *testing.T, cmd *exec.Cmd) *ingestProcess {
	return &ingestProcess{proctest.Start(t, cmd)}
}

func (p *ingestProcess) output() string { return p.cmd.Printed() + p.cmd.Logged() }
func (p *ingestProcess) ended() bool    { return p.cmd.Ended() }

// end returns the exit code, which is -1 after a kill.
func (p *ingestProcess) end(signal syscall.Signal) int {
	_ = p.cmd.Process.Signal(signal) // it may have ended
	_ = p.cmd.Wait()
	return p.cmd.ProcessState.ExitCode()
}

// await waits for a text in the output, and returns the rest of its line.
func (p *ingestProcess) await(t *testing.T, text string) string {
	t.Helper()
	awaitIngest(t, text, func() bool { return p.ended() || strings.Contains(p.output(), text) })
	_, rest, found := strings.Cut(p.output(), text)
	if !found {
		t.Fatalf("the process ended without saying %q:\n%s", text, p.output())
	}
	rest, _, _ = strings.Cut(rest, "\n")
	return strings.TrimSpace(rest)
}

// ingestPair is a source database with the publication "p", and a store.
type ingestPair struct {
	*testing.T
	db      *sql.DB
	name    string
	url     string
	store   string
	program string
	server  string   // its URL; empty: there is none
	where   []string // the flags that name the vault
}

func (c *sourceCluster) pair(t *testing.T, options string) *ingestPair {
	c.created++
	p := &ingestPair{T: t, name: fmt.Sprint("db", c.created), store: filepath.Join(t.TempDir(), "store"), program: program}
	p.url, p.where = c.url("postgres", p.name), []string{"--store", p.store}
	admin, err := sql.Open("postgres", c.url("postgres", "postgres"))
	mustIngest(t, err)
	defer admin.Close()
	_, err = admin.Exec("CREATE DATABASE " + p.name + " " + options)
	mustIngest(t, err)
	p.db, err = sql.Open("postgres", p.url)
	mustIngest(t, err)
	t.Cleanup(func() { _ = p.db.Close() })
	p.want(0, []string{"init"})
	return p
}

// exec runs each text as one source transaction.
func (p *ingestPair) exec(transactions ...string) {
	p.Helper()
	for _, text := range transactions {
		if _, err := p.db.Exec(text); err != nil {
			p.Fatalf("%s: %v", text, err)
		}
	}
}

func (p *ingestPair) command(words ...string) *exec.Cmd {
	cmd := exec.Command(p.program, slices.Concat(p.where, words)...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+p.store+".state")
	return cmd
}

// want runs graven, checks its exit code and its output, and returns its standard output.
func (p *ingestPair) want(code int, words []string, texts ...string) string {
	p.Helper()
	cmd := p.command(words...)
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	_ = cmd.Run() // the code says it
	all := out.String() + said.String()
	if cmd.ProcessState.ExitCode() != code || strings.Contains(all, sourcePassword) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		p.Fatalf("graven %.300s: %v, expected code %d and %q without the password:\n%.3000s", strings.Join(words, " "), cmd.ProcessState, code, texts, all)
	}
	return out.String()
}

func (p *ingestPair) words(flags ...string) []string {
	return append([]string{"ingest", p.url, "--publication", "p"}, flags...)
}

func (p *ingestPair) catchUp(texts ...string) {
	p.Helper()
	p.want(0, p.words("--once"), append(texts, "consistent=true")...)
}

func (p *ingestPair) follow(flags ...string) *ingestProcess {
	return startIngestProcess(p.T, p.command(p.words(flags...)...))
}

// ledgerRows returns the rows of statements in the ledger, as text by column.
func (p *ingestPair) ledgerRows(script string) (rows []map[string]*string) {
	p.Helper()
	file := p.store + ".sql"
	mustIngest(p.T, os.WriteFile(file, []byte(script), 0o600))
	for in := json.NewDecoder(strings.NewReader(p.want(0, []string{"sql", "-o", "json", "-f", file}))); in.More(); {
		var row map[string]*string
		mustIngest(p.T, in.Decode(&row))
		rows = append(rows, row)
	}
	return rows
}

// tamper changes the ledger's tables behind the ingest's back, by passing for it.
func (p *ingestPair) tamper(script string) {
	p.Helper()
	if script = "UPDATE graven_ingest SET step = step + 1; " + script; p.server == "" {
		p.want(0, []string{"sql", "BEGIN; " + script + "; COMMIT"})
		return
	}
	body, _ := json.Marshal(map[string]string{"sql": script})
	request, err := http.NewRequest(http.MethodPost, p.server+"/sql/main", bytes.NewReader(body))
	mustIngest(p.T, err)
	request.Header.Set("Authorization", "Bearer "+ingestToken)
	answer, err := http.DefaultClient.Do(request)
	mustIngest(p.T, err)
	if mustIngest(p.T, answer.Body.Close()); answer.StatusCode != http.StatusOK {
		p.Fatalf("%s: %s", script, answer.Status)
	}
}

// wantValue checks the one value of a query in the ledger.
func (p *ingestPair) wantValue(query, expected string) {
	p.Helper()
	if got := p.ledgerRows("SELECT (" + query + ")::text AS v")[0]["v"]; got == nil || *got != expected {
		text, _ := json.Marshal(got)
		p.Fatalf("%s: got %s, expected %q", query, text, expected)
	}
}

// differences compares tables by psql and graven sql, and so without the code that is tested.
func (p *ingestPair) differences(tables ...string) (found []string) {
	p.Helper()
	for _, table := range tables {
		query := "COPY (SELECT * FROM " + table + ") TO STDOUT"
		psql := exec.Command(filepath.Join(postgresPrograms, "psql"), "-XAtqc", "SET TimeZone = UTC; SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 1; SET bytea_output = hex; "+query, p.url)
		psql.Env = append(os.Environ(), "PGCLIENTENCODING=UTF8")
		out, err := psql.Output()
		mustIngest(p.T, err)
		source, ledger := slices.Sorted(strings.Lines(string(out))), slices.Sorted(strings.Lines(p.want(0, []string{"sql", query})))
		if !slices.Equal(source, ledger) {
			found = append(found, fmt.Sprintf("%s has %d rows in the source and %d in the ledger:\n%.2000s\n%.2000s", table, len(source), len(ledger), strings.Join(source, ""), strings.Join(ledger, "")))
		}
	}
	return found
}

// wantEqual ingests, and checks the tables.
func (p *ingestPair) wantEqual(tables ...string) {
	p.Helper()
	p.catchUp()
	for _, text := range p.differences(tables...) {
		p.Fatal(text)
	}
}

// serve starts a server over the store, and makes later commands use it.
func (p *ingestPair) serve(address string) (server *ingestProcess, at string) {
	token := p.store + ".token"
	mustIngest(p.T, os.WriteFile(token, []byte(ingestToken), 0o600))
	p.where = []string{"--store", p.store}
	key := strings.Fields(p.want(0, []string{"key"}))[0]
	server = startIngestProcess(p.T, p.command("serve", "--listen", address, "--token-file", token, "--drain", "0s"))
	_, at, _ = strings.Cut(server.await(p.T, "url "), "http://")
	p.server = "http://" + at
	p.where = []string{"--server", p.server, "--token-file", token, "--vkey", key}
	return server, at
}
