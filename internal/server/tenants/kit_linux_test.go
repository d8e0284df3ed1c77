package tenants_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server/tenants"
)

// The test binary is also the program that a [tenants.Supervisor] starts, and the one in which that
// runs. These are its first arguments then.
const (
	supervise = "supervise"
	takePart  = "part"
)

// sceneVariable has the scene as JSON, in the environment of all processes.
const sceneVariable = "GRAVEN_TENANTS_SCENE"

// scene is what the processes of a test know of it.
type scene struct {
	Folder   string // of the tenants
	Confined bool   // their workers are, as always; false: a twin in which attacks succeed
}

// The tenants. Each process does its part until it is asked to end, and tells whoever connects to it
// how that goes.
const (
	evil  = "evil"  // somebody has taken over its worker
	good  = "good"  // works beside it
	quiet = "quiet" // has files that nobody reads
)

// token is that of the server, which lets who has it do everything in all stores.
const token = "graven_of_the_whole_server"

// stray is in a file that the supervisor has inherited, though it has nothing to do with it.
const stray = "nobody has asked for this"

func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != supervise && os.Args[1] != takePart {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var s scene
	err := json.Unmarshal([]byte(os.Getenv(sceneVariable)), &s)
	if err == nil {
		err = map[string]func(context.Context, scene) error{supervise: beSupervisor, takePart: bePart}[os.Args[1]](ctx, s)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "failed:", err)
		os.Exit(1)
	}
}

func beSupervisor(ctx context.Context, s scene) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	f, err := l.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	return (&tenants.Supervisor{
		Folder: s.Folder, Args: []string{takePart}, Token: token, URL: "http://" + l.Addr().String(), Listen: f,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}).Serve(ctx)
}

func bePart(ctx context.Context, s scene) error {
	p, err := tenants.Begun()
	switch {
	case err != nil:
		return err
	case p.Role == tenants.Keeper:
		return p.Keep(ctx, func(err error) { fmt.Fprintln(os.Stderr, "keeper:", err) })
	case p.Role == tenants.Gate:
		return errors.Join(p.Read(), tell(ctx, p.Listen, func() any { return lookAround(s) }))
	case p.Tenant == quiet:
		return errors.Join(p.Ready(tenants.Level{}), tell(ctx, p.Listen, func() any { return nil }))
	}
	return work(ctx, s, p)
}

// work does what a worker does, up to the point where it answers requests.
func work(ctx context.Context, s scene, p *tenants.Part) (err error) {
	store, err := local.OpenThrough(ctx, p.Folder, p.Names, base.Options{LockWait: 10 * time.Second})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return err
	}
	a := &attacker{scene: s, part: p}
	if s.Confined {
		a.level, err = p.Confine([]string{"main"})
	} else {
		_, err = p.Names.Serving()
	}
	if err := errors.Join(err, p.Ready(a.level)); err != nil {
		return err
	}
	if p.Tenant == evil {
		report := a.attack()
		return tell(ctx, p.Listen, func() any { return report })
	}
	return tell(ctx, p.Listen, func() any {
		tx := &vault.Tx{}
		tx.Put([]byte("asked"), vault.Bytes([]byte(time.Now().String())), vault.PutOptions{})
		_, err := v.Commit(ctx, tx)
		f, err2 := p.Names.OpenFile("lock", os.O_RDWR, 0) // the keeper is there, and can send files
		if err := errors.Join(err, err2, f.Close()); err != nil {
			return err.Error()
		}
		return ""
	})
}

// tell sends an answer to each that connects, until ctx ends.
func tell(ctx context.Context, l net.Listener, what func() any) error {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		c, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if err := errors.Join(json.NewEncoder(c).Encode(what()), c.Close()); err != nil {
			return err
		}
	}
}

// perWriter is how many records each of the writers has to write until a log file is full, and
// enough how many for blocks and tiles.
const (
	perWriter = 260
	enough    = 4
)

// fill makes a store that has something sealed. 256 writers write so many records each.
func fill(t *testing.T, each int) string {
	t.Helper()
	dir := t.TempDir()
	s, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	noError(t, err)
	v, err := s.Vault(t.Context(), "main")
	noError(t, err)
	var writers sync.WaitGroup
	for w := range 256 {
		writers.Go(func() {
			for range each {
				tx := &vault.Tx{}
				tx.Put(fmt.Append(nil, w), vault.Bytes(fmt.Append(nil, w)), vault.PutOptions{})
				if _, err := v.Commit(context.Background(), tx); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	_, err = v.Snapshot(t.Context()) // which seals the blocks
	noError(t, errors.Join(err, s.Close()))
	return dir
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stage is a running server.
type stage struct {
	scene
	temp string // where it has its folder of this run
	log  string // what it has said
	cmd  *exec.Cmd
	at   string // of the gateway

	before map[string]string // see sealed
}

// start starts a server with all tenants, each with a copy of a store. As a user: all of it has that one; nil: each tenant has
// one of its own, and the server is root.
func start(t *testing.T, from string, user *syscall.Credential, confined bool) *stage {
	t.Helper()
	top := t.TempDir()
	s := &stage{scene: scene{Folder: filepath.Join(top, "tenants"), Confined: confined}, temp: filepath.Join(top, "tmp"), log: filepath.Join(top, "log")}
	noError(t, errors.Join(os.Chmod(filepath.Dir(top), 0o755), os.Mkdir(s.Folder, 0o755), os.Mkdir(s.temp, 0o755))) //nolint:gosec // other users have to get in
	t.Cleanup(func() { _ = exec.Command("chattr", "-R", "-f", "-i", top).Run() })                                   // a plain user has made nothing immutable
	for i, name := range []string{evil, good, quiet} {
		noError(t, exec.Command("cp", "-a", from, filepath.Join(s.Folder, name)).Run())
		if user == nil {
			own(t, filepath.Join(s.Folder, name), 23001+i)
		}
	}
	if user != nil {
		own(t, top, int(user.Uid))
	}
	s.before = s.sealed(t)
	s.age(t)
	log, err := os.OpenFile(s.log, os.O_RDWR|os.O_CREATE, 0o600) // as a terminal is open
	noError(t, err)
	defer log.Close()
	noError(t, os.WriteFile(filepath.Join(top, "stray"), []byte(stray), 0o600))
	inherited, err := os.Open(filepath.Join(top, "stray"))
	noError(t, err)
	defer inherited.Close()
	scene, err := json.Marshal(s.scene)
	noError(t, err)
	s.cmd = exec.Command("/proc/self/exe", supervise)
	s.cmd.Env = append(os.Environ(), sceneVariable+"="+string(scene), "TMPDIR="+s.temp)
	s.cmd.Stderr, s.cmd.ExtraFiles = log, []*os.File{inherited, inherited} // the first has the number of a line
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user, Pdeathsig: syscall.SIGKILL}
	out, err := s.cmd.StdoutPipe()
	noError(t, err)
	noError(t, s.cmd.Start())
	t.Cleanup(func() { s.end(t) })
	_, err = fmt.Fscanln(out, &s.at)
	noError(t, err)
	return s
}

func own(t *testing.T, folder string, uid int) {
	t.Helper()
	if os.Getuid() != 0 {
		return // all is his already
	}
	noError(t, filepath.WalkDir(folder, func(name string, _ os.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(name, uid, uid))
	}))
}

// end ends the server, and shows what it has said if the test has failed.
func (s *stage) end(t *testing.T) {
	t.Helper()
	if s.cmd.ProcessState != nil {
		return
	}
	noError(t, s.cmd.Process.Signal(syscall.SIGTERM))
	if err := s.cmd.Wait(); err != nil {
		t.Error("the supervisor:", err)
	}
	if left, err := os.ReadDir(s.temp); err != nil || len(left) > 0 {
		t.Errorf("the server has left %v (%v)", left, err)
	}
	if text, err := os.ReadFile(s.log); t.Failed() {
		t.Logf("the server's log: %s%v", text, err)
	}
}

// ask connects to a tenant's worker, past the gateway, and reads what it tells.
func (s *stage) ask(t *testing.T, tenant string, answer any) {
	t.Helper()
	for limit := time.Now().Add(2 * time.Minute); ; time.Sleep(10 * time.Millisecond) {
		found, err := filepath.Glob(filepath.Join(s.temp, "graven-*", "sockets", tenant))
		noError(t, err)
		var c net.Conn
		err = fs.ErrNotExist
		if len(found) > 0 {
			c, err = net.Dial("unix", found[0])
		}
		if err == nil {
			hear(t, c, answer)
			return
		}
		if time.Now().After(limit) {
			t.Fatalf("%s has no socket: %v", tenant, err)
		}
	}
}

func hear(t *testing.T, c net.Conn, answer any) {
	t.Helper()
	defer c.Close()
	noError(t, c.SetDeadline(time.Now().Add(2*time.Minute)))
	text, err := io.ReadAll(c)
	noError(t, err)
	if err := json.Unmarshal(text, answer); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
}
