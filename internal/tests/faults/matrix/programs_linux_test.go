package matrix

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/testkit/proctest"
	"graven/internal/tests/conformance"
)

// programs are those of other makers that some ways need. Each is prepared on first use, and serves all sites. A way whose
// program is missing is skipped, or fails with GRAVEN_CLIENTS=required.
type programs struct {
	owner *testing.T

	mu         sync.Mutex
	typescript string // the variable that names the compiled client
	postgres   string // the server's URL
}

// lasting reports to a subtest, but keeps its files and processes until the owner ends.
type lasting struct {
	testing.TB
	owner testing.TB
}

func (l lasting) Cleanup(f func()) { l.owner.Cleanup(f) }
func (l lasting) TempDir() string  { return l.owner.TempDir() }

func byPython(s *sample) error {
	return s.drive(conformance.Python(s.t), "../../../../clients/python/tests/driver.py", "PYTHONDONTWRITEBYTECODE=1")
}

func byTypeScript(s *sample) error {
	return s.drive(conformance.Node(s.t), "../../../../clients/typescript/test/driver.js", s.programs.compiledClient(s.t))
}

func (p *programs) compiledClient(t *testing.T) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.typescript == "" {
		p.typescript = conformance.Unpack(lasting{t, p.owner}, conformance.Pack(t, "../../../.."))
	}
	return p.typescript
}

func (s *sample) drive(interpreter, script, variable string) error {
	driver, err := conformance.StartDriver(interpreter, script, variable, "TMPDIR="+s.path("tmp"))
	must(s.t, err)
	defer driver.Stop()
	for _, q := range []conformance.Request{
		{Op: "open", URL: s.entry.url, Vault: s.vault, Token: token, LogKey: s.vkey, State: s.path(s.file(s.id)), PatienceMS: int(longEnough.Milliseconds())},
		{Op: "commit", Ops: []conformance.Op{{Op: "put", Key: []byte(s.key()), Value: []byte(s.value), Stream: s.large}}},
	} {
		refusal, err := driver.Ask(q, new(any))
		if must(s.t, err); refusal != nil {
			return refusal
		}
	}
	return nil
}

// byPostgresIngest stores one version of the row with the first copy, and another one from the stream of changes.
func byPostgresIngest(s *sample) error {
	server := s.programs.postgresURL(s.t)
	name := strings.ReplaceAll(fmt.Sprintf("%s_%s_%s", s.name, s.vault, s.id), "-", "_")
	must(s.t, inPostgres(s.t, server+"postgres", "CREATE DATABASE "+name))
	for _, change := range []string{s.script() + "CREATE PUBLICATION " + name + " FOR TABLE " + s.id, "UPDATE " + s.id + " SET id = 2"} {
		must(s.t, inPostgres(s.t, server+name, change))
		if err := s.graven("", "ingest", server+name, "--publication", name, "--once"); err != nil {
			return err
		}
	}
	return nil
}

func inPostgres(t *testing.T, url, script string) error {
	conn, err := pgconn.Connect(t.Context(), url)
	if err != nil {
		return err
	}
	defer conn.Close(t.Context())
	return conn.Exec(t.Context(), script).Close()
}

// postgresURL returns a URL that lacks only the name of the database.
func (p *programs) postgresURL(t *testing.T) string {
	const folder = "/usr/lib/postgresql/15/bin"
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.postgres != "" {
		return p.postgres
	}
	if _, err := os.Stat(filepath.Join(folder, "initdb")); err != nil {
		conformance.Missing(t, "PostgreSQL 15")
	}
	dir, err := os.MkdirTemp("", "matrix-postgres-") // t.TempDir is closed to other users
	must(t, err)
	p.owner.Cleanup(func() { _ = os.RemoveAll(dir) })
	var as *syscall.Credential
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		u, err := user.Lookup("postgres")
		must(t, err)
		uid, _ := strconv.Atoi(u.Uid)
		gid, _ := strconv.Atoi(u.Gid)
		as = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		must(t, os.Chown(dir, uid, gid))
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(folder, name), append(args, "-D", "data")...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: as, Pdeathsig: syscall.SIGQUIT}
		return cmd
	}
	if out, err := command("initdb", "-A", "trust", "-U", "postgres", "--locale=C", "--encoding=UTF8", "-N").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	address := proctest.Address(lasting{t, p.owner})
	host, port, err := net.SplitHostPort(address)
	must(t, err)
	server, err := proctest.Launch(command("postgres", "-k", dir, "-h", host, "-p", port, "-F", "-B", "16MB",
		"--wal_level=logical", "--max_replication_slots=40", "--autovacuum=off", "--wal_writer_delay=10ms"))
	must(t, err)
	p.owner.Cleanup(func() { _, _ = server.Process.Signal(syscall.SIGQUIT), server.Wait() }) // its data is not needed
	url := "postgres://postgres@" + address + "/"
	server.Await(t, func() error { return inPostgres(t, url+"postgres", "SELECT 1") })
	p.postgres = url
	return url
}
