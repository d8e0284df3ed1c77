package matrix

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/proctest"
)

const (
	token      = "the-token-of-this-test"
	tenant     = "acme"
	longEnough = proctest.Limit
)

// deployment is a column of the table.
type deployment struct {
	name       string
	tenant     bool
	replicated bool
	listeners  []string // flags of graven serve that get an address
	env        []string // more variables for all commands
}

// site is a running deployment. Its cells run one after the other.
type site struct {
	deployment
	program string
	dir     string
	nodes   []*node
	started []*process
}

// node is one graven serve.
type node struct {
	name    string
	peer    string   // its address for other nodes
	store   string   // the tenant's, if there is one
	flags   []string // of graven serve
	server  *process
	gateway string // the server's URL
	url     string // the same with the tenant's prefix
}

// process is a command that serves until it is stopped.
type process struct {
	*proctest.Process `json:"-"`

	URL   string   `json:"url"`
	VKeys []string `json:"vkeys"`
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually waits until try returns nil.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	proctest.Eventually(t, try)
}

// newSite starts a deployment, which ends with the test.
func newSite(t *testing.T, program string, d deployment) *site {
	s := layOutSite(t, program, d)
	s.start(t, s.nodes...)
	return s
}

// layOutSite creates the files of a deployment, and starts nothing.
func layOutSite(t *testing.T, program string, d deployment) *site {
	dir, err := os.MkdirTemp("", "matrix-") // short enough for a socket
	must(t, err)
	s := &site{deployment: d, program: program, dir: dir}
	t.Cleanup(func() { s.end(t) })
	s.write(t, "token", token)
	must(t, os.Mkdir(s.path("tmp"), 0o700))
	must(t, errors.Join(os.Chmod(dir, 0o711), os.Chmod(s.path("tmp"), 0o711))) // the gateway of tenants may be another user
	if s.provision(t); !d.replicated {
		s.local(t, "--store", s.nodes[0].store, "init")
	}
	return s
}

// provision gives the site new nodes with empty disks.
func (s *site) provision(t *testing.T) {
	if s.nodes = []*node{s.newNode(t, "a")}; !s.replicated {
		return
	}
	s.nodes = append(s.nodes, s.newNode(t, "b"), s.newNode(t, "c"))
	args := []string{"cluster", "new", "tickets", "--shards", "1"}
	for _, n := range s.nodes {
		args = append(args, "--node", n.name+"="+n.peer)
	}
	s.local(t, args...)
}

func (s *site) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

// write creates a file that only its owner can read, and returns its path.
func (s *site) write(t *testing.T, name, text string) string {
	t.Helper()
	must(t, os.WriteFile(s.path(name), []byte(text), 0o600))
	return s.path(name)
}

func (s *site) newNode(t *testing.T, name string) *node {
	t.Helper()
	n := &node{name: name, store: s.path(name, "store")}
	n.flags = []string{"--store", n.store}
	must(t, os.Mkdir(s.path(name), 0o700))
	if s.tenant {
		n.store = s.path(name, "tenants", tenant)
		n.flags = []string{"--tenants", filepath.Dir(n.store), "--allow-connect", "127.0.0.0/8:*"}
		must(t, os.MkdirAll(n.store, 0o700))
		must(t, os.WriteFile(s.path(name, "tenants", ".dispose"), nil, 0o600))
	}
	for _, flag := range s.listeners {
		n.flags = append(n.flags, flag, proctest.Address(t))
	}
	if s.replicated {
		n.peer = proctest.Address(t)
		s.give(t, n, "--cluster", s.path("tickets", name))
	}
	return n
}

// give adds a flag that names a file to a node's next start. With tenants, the flag names a directory with an
// entry for each tenant.
func (s *site) give(t *testing.T, n *node, flag, file string) {
	t.Helper()
	if s.tenant {
		dir := s.path(n.name, strings.TrimPrefix(flag, "--"))
		must(t, errors.Join(os.Mkdir(dir, 0o700), os.Symlink(file, filepath.Join(dir, tenant))))
		file = dir
	}
	n.flags = append(n.flags, flag, file)
}

func (s *site) command(args ...string) *exec.Cmd {
	cmd := exec.Command(s.program, args...)
	cmd.Dir = s.dir
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "XDG_STATE_HOME=" + s.path("state"), "TMPDIR=" + s.path("tmp"), "GOGC=400"}, s.env...)
	return cmd
}

// run returns a command's output and exit code. If the code is not 0, the output includes standard error.
func (s *site) run(t *testing.T, args ...string) (string, int) {
	t.Helper()
	p, err := proctest.Launch(s.command(args...))
	must(t, err)
	if p.Wait() != nil {
		return p.Printed() + p.Logged(), p.ProcessState.ExitCode()
	}
	return p.Printed(), 0
}

// local runs a command that must succeed.
func (s *site) local(t *testing.T, args ...string) string {
	t.Helper()
	out, code := s.run(t, args...)
	if code != 0 {
		t.Fatalf("graven %s: exit code %d\n%s", strings.Join(args, " "), code, out)
	}
	return out
}

// spawn starts a command, and returns when it has printed where it serves.
func (s *site) spawn(t *testing.T, name string, args ...string) *process {
	t.Helper()
	p := s.launch(t, name, args...)
	p.Decode(t, p)
	return p
}

func (s *site) launch(t *testing.T, name string, args ...string) *process {
	t.Helper()
	cmd := s.command(append(args, "-o", "json")...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, err := proctest.Launch(cmd) // it may outlive the cell that starts it
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	p := &process{Process: started}
	s.started = append(s.started, p)
	return p
}

func (p *process) said() string { return p.Logged() }
func (p *process) stop() error  { return p.Stop() }

// start starts nodes together, as founders must be, and waits until they are ready.
func (s *site) start(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		n.server = s.launch(t, n.name, append([]string{"serve", "--listen", "127.0.0.1:0", "--token-file", s.path("token"), "--drain", "0s"}, n.flags...)...)
	}
	s.awaitStarted(t, nodes...)
}

func (s *site) awaitStarted(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		n.server.Decode(t, n.server)
		n.gateway, n.url = n.server.URL, n.server.URL
		if s.tenant {
			n.url += "/t/" + tenant
		}
		n.awaitReady(t)
	}
}

func (n *node) awaitReady(t *testing.T) {
	t.Helper()
	n.server.Await(t, func() error {
		if a, text := n.requestOnce(t, http.MethodGet, "/readyz", ""); a.StatusCode != http.StatusOK {
			return fmt.Errorf("node %s is not ready: %s", n.name, text)
		}
		return nil
	})
}

// request is like requestOnce, but repeats a request while the node is unavailable, as during an election.
func (n *node) request(t *testing.T, method, path, body string) (a *http.Response, text string) {
	t.Helper()
	eventually(t, func() error {
		if a, text = n.requestOnce(t, method, path, body); a.StatusCode == http.StatusServiceUnavailable {
			return fmt.Errorf("node %s, %s %s: %s", n.name, method, path, text)
		}
		return nil
	})
	return a, text
}

// requestOnce sends an HTTP request with the server's token, and returns the response and its body.
func (n *node) requestOnce(t *testing.T, method, path, body string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, n.url+path, strings.NewReader(body))
	must(t, err)
	r.Header.Set("Authorization", "Bearer "+token)
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	a, err := httpClient().Do(r)
	must(t, err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	must(t, err)
	return a, string(text)
}

// end stops all processes and removes their files. After a failure it shows what they logged.
func (s *site) end(t *testing.T) {
	for _, p := range s.started {
		if t.Failed() {
			t.Log(p.Report())
		}
		_ = p.Cmd.Process.Signal(syscall.SIGTERM) // all at once, so that no node waits for a successor
	}
	for _, p := range s.started {
		if err := p.Wait(); errors.Is(err, proctest.ErrHangs) {
			t.Errorf("%v: %v", p.Cmd, err)
		}
	}
	if err := removeAll(s.dir); err != nil {
		t.Error(err)
	}
}

func removeAll(dir string) error {
	// A tenant's sealed files are immutable if the test runs as root.
	_ = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			makeMutable(name)
		}
		return nil
	})
	return os.RemoveAll(dir)
}

func makeMutable(name string) {
	const immutable = 0x10 // FS_IMMUTABLE_FL
	f, err := os.Open(name)
	if err != nil {
		return
	}
	defer f.Close()
	if flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS); err == nil && flags&immutable != 0 {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags&^immutable)) // RemoveAll reports a failure
	}
}
