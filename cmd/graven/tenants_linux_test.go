package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/jackc/pgx/v5"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// manyTenants is a server with tenants.
type manyTenants struct {
	URL, SQL string
	S3       string
	folder   string            // of the tenants
	vkeys    map[string]string // of each tenant's vault main
	cmd      *proctest.Process
}

const tenantsToken = "0123456789abcdef"

// startTenants makes stores and serves them, each with a user of its own if root starts them. A command that begins with
// under begins the server.
func startTenants(t testing.TB, names, under []string, more ...string) *manyTenants {
	t.Helper()
	// Not one of the test's own folders, into which others may not look.
	dir, err := os.MkdirTemp("", "tenants")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = exec.Command("chattr", "-R", "-f", "-i", dir).Run() // nothing is, without that right
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(tenantsToken), 0o600); err != nil {
		t.Fatal(err)
	}
	m := &manyTenants{folder: dir, vkeys: map[string]string{}}
	for i, name := range names {
		store := filepath.Join(dir, name)
		m.vkeys[name] = strings.TrimSpace(mustRun(t, store, "init"))
		if os.Geteuid() != 0 {
			continue
		}
		if out, err := exec.Command("chown", "-R", fmt.Sprint(40001+i), store).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	cmd := command(t, "unused", append([]string{"serve", "--tenants", dir, "--listen", "127.0.0.1:0", "--sql-listen", "127.0.0.1:0", "--token-file", token, "--drain", "10ms", "-o", "json"}, more...)...)
	if len(under) > 0 {
		cmd.Path, cmd.Args = under[0], append(under, cmd.Args...)
	}
	m.cmd = proctest.Start(t, cmd)
	// The tenants outlive a server that is killed, and would close their stores while the folder is removed.
	t.Cleanup(func() { _ = m.cmd.Stop() })
	m.cmd.Decode(t, m)
	return m
}

func (m *manyTenants) client(t *testing.T, tenant string) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{URL: m.URL + "/t/" + tenant, Vault: "main", State: client.NoState, VKey: m.vkeys[tenant], Token: tenantsToken, Patience: proctest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ask sends a request and returns the answer's code and body.
func (m *manyTenants) ask(t *testing.T, method, path, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, m.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+tenantsToken)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a, string(text)
}

// process finds a part of the server by its name in the list of processes.
func (m *manyTenants) process(t testing.TB, name string) *os.Process {
	t.Helper()
	pid := 0
	folders, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range folders { // a process that ends meanwhile has no files, and does not match
		status, _ := os.ReadFile(folder + "/status")
		line, _ := os.ReadFile(folder + "/cmdline")
		if bytes.Contains(status, fmt.Appendf(nil, "\nPPid:\t%d\n", m.cmd.Process.Pid)) && bytes.HasSuffix(line, []byte("part\x00"+name+"\x00")) {
			_, _ = fmt.Sscan(filepath.Base(folder), &pid)
		}
	}
	if pid == 0 {
		t.Fatalf("no process %q", name)
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// end ends the server, and returns what it has said.
func (m *manyTenants) end(t testing.TB) string {
	t.Helper()
	if err := m.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	_ = m.cmd.Wait() // 143, as was asked for
	return m.cmd.Logged()
}

// TestTenants uses a server with tenants in all ways, while its processes are killed.
func TestTenants(t *testing.T) {
	t.Parallel()
	m := startTenants(t, []string{"acme", "beta"}, nil)
	m.await(t, "/t/acme/readyz", http.StatusOK)
	m.await(t, "/t/beta/readyz", http.StatusOK)
	var status struct {
		Apart struct {
			Level int
			Lacks []string
		}
	}
	_, text := m.ask(t, "GET", "/t/acme/status", "")
	if err := json.Unmarshal([]byte(text), &status); err != nil || status.Apart.Level < 1 || os.Geteuid() == 0 && slices.Contains(status.Apart.Lacks, "a user of its own") {
		t.Errorf("status: %s %v", text, err)
	}

	// Whoever is killed, nobody who tries again hears of it, and no other tenant notices.
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	done := map[string]*int{"acme": new(int), "beta": new(int)}
	committed := map[string]chan struct{}{"acme": make(chan struct{}), "beta": make(chan struct{})}
	for tenant, n := range done {
		c := m.client(t, tenant)
		writing.Go(func() {
			for ctx.Err() == nil {
				name := fmt.Sprintf("%s %d", tenant, *n)
				tx := new(client.Tx).Put([]byte(name), client.Bytes([]byte(name)), client.PutOptions{})
				tx.ID = name
				_, err := c.Commit(ctx, tx)
				for range 100 {
					if err == nil || ctx.Err() != nil {
						break
					}
					if tenant == "beta" || errors.Is(err, client.ErrLie) {
						t.Errorf("%s: %v", tenant, err)
						return
					}
					time.Sleep(20 * time.Millisecond)
					_, err = c.Commit(ctx, tx)
				}
				if err == nil {
					*n++
					select {
					case committed[tenant] <- struct{}{}:
					default:
					}
				}
			}
		})
	}
	rounds := tally.Cases(2, 5, 50)
	for range rounds {
		for tenant, commits := range committed { // both are busy writing when the worker is killed
			for range 5 {
				select {
				case <-commits:
				case <-time.After(proctest.Limit):
					t.Fatalf("%s commits nothing", tenant)
				}
			}
		}
		if err := m.process(t, "worker acme").Kill(); err != nil {
			t.Fatal(err)
		}
		m.await(t, "/t/acme/readyz", http.StatusOK)
	}
	tally.Add(t, tally.Kills, rounds)
	cancel()
	writing.Wait()
	for tenant, n := range done {
		if *n < 10 {
			t.Errorf("%s: %d transactions: nothing was tried", tenant, *n)
		}
		c := m.client(t, tenant)
		for i := range *n {
			name := fmt.Sprintf("%s %d", tenant, i)
			found, err := c.Get(t.Context(), []byte(name), record.Moment{})
			if err != nil || string(found.Content) != name || found.N != 1 {
				t.Errorf("%s was acknowledged, and is %+v: %v", name, found, err)
			}
		}
	}

	// The other ways in: SQL, long values, uploads that go on, and streams.
	for tenant := range done {
		db, err := pgx.Connect(t.Context(), strings.NewReplacer("admin@", "admin:"+tenantsToken+"@", "TENANT/", tenant+"%2F").Replace(m.SQL))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := db.Exec(t.Context(), "CREATE TABLE t (who text PRIMARY KEY)"); err != nil {
			t.Error(err)
		}
		if _, err := db.Exec(t.Context(), "INSERT INTO t VALUES ($1)", tenant); err != nil {
			t.Error(err)
		}
		if err := db.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if _, text := m.ask(t, "POST", "/t/"+tenant+"/sql/main", `{"sql":"TABLE t"}`); !strings.Contains(text, `[["`+tenant+`"]]`) {
			t.Errorf("%s: %s", tenant, text)
		}
	}
	long := strings.Repeat("long ", 1<<20)
	if a, text := m.ask(t, "PUT", "/t/acme/values/main/long", long); a.StatusCode != http.StatusOK {
		t.Errorf("a long value: %s %s", a.Status, text)
	}
	if _, text := m.ask(t, "GET", "/t/acme/values/main/long", ""); text != long {
		t.Errorf("a long value came back with %d bytes", len(text))
	}
	a, _ := m.ask(t, "POST", "/t/acme/uploads/main", "", "Tus-Resumable", "1.0.0", "Upload-Length", "4")
	if at := a.Header.Get("Location"); !strings.HasPrefix(at, "/t/acme/uploads/main/") {
		t.Errorf("an upload goes on at %q", at)
	} else if a, text := m.ask(t, "PATCH", at, "text", "Tus-Resumable", "1.0.0", "Upload-Offset", "0", "Content-Type", "application/offset+octet-stream"); a.StatusCode != http.StatusNoContent {
		t.Errorf("an upload: %s %s", a.Status, text)
	}

	var h2 http.Protocols
	h2.SetUnencryptedHTTP2(true)
	grpc := ledgerpbconnect.NewLedgerServiceClient(&http.Client{Transport: &http.Transport{Protocols: &h2}}, m.URL, connect.WithGRPC())
	follow := connect.NewRequest(&ledgerpb.FollowRequest{Vault: "main"})
	follow.Header().Set("Graven-Tenant", "acme")
	follow.Header().Set("Authorization", "Bearer "+tenantsToken)
	ctx, cancel = context.WithTimeout(t.Context(), proctest.Limit)
	defer cancel()
	stream, err := grpc.Follow(ctx, follow)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 { // what is there, and what comes
		if !stream.Receive() {
			t.Fatalf("a stream of gRPC ended: %v", stream.Err())
		}
		m.ask(t, "PUT", "/t/acme/values/main/streamed", fmt.Sprint(i))
	}
	cancel()

	// Nobody is somebody else's certificate.
	for _, path := range []string{"/t/acme/status", "/t/none/status"} {
		if a, _ := m.ask(t, "GET", path, "", "Authorization", "Bearer wrong", "Graven-Credential", "cert:dns:admin"); a.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s with a wrong token: %s", path, a.Status)
		}
	}
	if a, text := m.ask(t, "GET", "/t/none/status", ""); a.StatusCode != http.StatusNotFound || !strings.Contains(text, "no tenant none") {
		t.Errorf("a tenant that is not there, with the server's own token: %s %s", a.Status, text)
	}

	if err := m.process(t, "keeper").Kill(); err != nil { // all workers have to begin anew
		t.Fatal(err)
	}
	m.cmd.Await(t, func() error {
		if a, text := m.ask(t, "PUT", "/t/beta/values/main/after", "x"); a.StatusCode != http.StatusOK {
			return fmt.Errorf("without a keeper for good: %s %s", a.Status, text)
		}
		return nil
	})
	// A tenant can be taken away, for work on its store, and comes back.
	aside := m.folder + "-aside"
	for _, move := range []struct {
		from, to string
		code     int
	}{{filepath.Join(m.folder, "beta"), aside, http.StatusNotFound}, {aside, filepath.Join(m.folder, "beta"), http.StatusOK}} {
		if err := os.Rename(move.from, move.to); err != nil {
			t.Fatal(err)
		}
		m.await(t, "/t/beta/values/main/after", move.code)
	}
	temporary := filepath.Dir(filepath.Dir(socketOf(t, m)))
	said := m.end(t)
	if _, err := os.Stat(temporary); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is still there: %v\n%s", temporary, err, said)
	}
}

// socketOf is where a worker answers, from the arguments of no process: the supervisor's open files.
func socketOf(t *testing.T, m *manyTenants) string {
	t.Helper()
	b, err := os.ReadFile("/proc/net/unix")
	if err != nil {
		t.Fatal(err)
	}
	inodes := map[string]string{}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) == 8 {
			inodes["socket:["+f[6]+"]"] = f[7]
		}
	}
	folder := fmt.Sprintf("/proc/%d/fd", m.cmd.Process.Pid)
	files, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if to, err := os.Readlink(filepath.Join(folder, f.Name())); err == nil && inodes[to] != "" {
			return inodes[to]
		}
	}
	t.Fatal("the supervisor has no sockets")
	return ""
}

// TestTenantsApart asks for a level that cannot be had: whoever starts the server may not make files immutable.
func TestTenantsApart(t *testing.T) {
	t.Parallel()
	var under []string
	if os.Geteuid() == 0 {
		setpriv, err := exec.LookPath("setpriv")
		if err != nil {
			tally.Skip(t, tally.Kills, 0, "setpriv is not here, and root can make files immutable")
		}
		under = []string{setpriv, "--bounding-set=-linux_immutable"}
	}
	m := startTenants(t, []string{"acme"}, under, "--apart", "W2")
	for range 2 { // a worker that ends is started again, and ends again
		if a, text := m.ask(t, "GET", "/t/acme/status", ""); a.StatusCode == http.StatusOK {
			t.Errorf("it is served: %s", text)
		}
	}
	m.awaitLog(t, "--apart requires W2")
}

// TestDeployedTenants starts a server with the unit's umask, and no more rights than the unit gives it.
func TestDeployedTenants(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	setpriv, err := exec.LookPath("setpriv")
	if os.Geteuid() != 0 || err != nil {
		t.Skip("wanted root, and setpriv")
	}
	set := "-all"
	args := strings.Fields(unitCommand(t, "graven-tenants.service"))
	for line := range strings.Lines(deployed(t, "graven-tenants.service")) {
		if rights, ok := strings.CutPrefix(line, "CapabilityBoundingSet="); ok {
			for _, right := range strings.Fields(rights) {
				set += ",+" + strings.ToLower(strings.TrimPrefix(right, "CAP_"))
			}
		}
	}
	if i := slices.Index(args, "--apart"); i < 0 || args[i+1] != "W2" || !slices.Contains(args, "--tenants") {
		t.Fatalf("the unit runs %q", args)
	}
	m := startTenants(t, []string{"acme", "beta"}, []string{"/bin/sh", "-c", `umask 077; exec "$@"`, "sh", setpriv, "--no-new-privs", "--bounding-set=" + set}, "--apart", "W2")
	for _, tenant := range []string{"acme", "beta"} {
		if a, text := m.ask(t, "PUT", "/t/"+tenant+"/values/main/a", "x"); a.StatusCode != http.StatusOK {
			t.Errorf("%s: %s %s", tenant, a.Status, text)
		}
	}
	said := m.end(t)
	if strings.Contains(said, "level=") {
		t.Errorf("it said: %s", said)
	}
}

// TestTenantFull fills the disk of one tenant. The others write on, and so does he when there is room.
func TestTenantFull(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := startTenants(t, []string{"acme"}, nil)
	folder := filepath.Join(m.folder, "full")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("graven-test", folder, "tmpfs", 0, "size=24m"); err != nil {
		tally.Skip(t, tally.FullDisks, 1, "a small disk needs the right to mount a tmpfs (CAP_SYS_ADMIN): "+err.Error())
	}
	defer func() {
		m.end(t)
		if err := syscall.Unmount(folder, 0); err != nil {
			t.Errorf("unmount: %v", err)
		}
	}()
	mustRun(t, folder, "init")
	put := func(tenant string, i int) int {
		a, _ := m.ask(t, "PUT", "/t/"+tenant+"/values/main/k", fmt.Sprint(i)+strings.Repeat("x", 200_000))
		return a.StatusCode
	}
	m.cmd.Await(t, func() error {
		if code := put("full", 0); code != http.StatusOK { // the server has to find it first
			return fmt.Errorf("status %d", code)
		}
		return nil
	})
	n := 1
	for ; ; n++ {
		code := put("full", n)
		if code == http.StatusInsufficientStorage {
			break
		}
		if code != http.StatusOK || n > 200 {
			t.Fatalf("put %d: status %d, wanted %d in the end", n, code, http.StatusInsufficientStorage)
		}
	}
	if code := put("acme", n); code != http.StatusOK {
		t.Errorf("another tenant beside it: status %d", code)
	}
	if err := syscall.Mount("graven-test", folder, "tmpfs", syscall.MS_REMOUNT, "size=64m"); err != nil {
		t.Fatal(err)
	}
	if code := put("full", n); code != http.StatusOK {
		t.Errorf("with room again: status %d", code)
	}
	tally.Add(t, tally.FullDisks, 1)
}

// TestTenantsTemporary gives the server a folder for temporary files that the gateway's user cannot pass through. It must say so,
// and not that there are no tenants.
func TestTenantsTemporary(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("all processes have one user, who made the folder")
	}
	closed := t.TempDir()
	if err := os.Chmod(closed, 0o700); err != nil {
		t.Fatal(err)
	}
	setEnv(t, "TMPDIR", closed)
	m := startTenants(t, []string{"acme"}, nil)
	m.awaitLog(t, "set TMPDIR")
}
