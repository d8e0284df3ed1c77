package faults

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const (
	nodePort   = "7410" // where clients come in
	peerPort   = "7412" // where other nodes do
	nodeToken  = "0123456789abcdef"
	longEnough = proctest.Limit
)

// nodes are processes of `graven serve --cluster`, each on a machine of its own in a network of
// our own. They hold one vault.
type nodes struct {
	t     *testing.T
	dir   string // tickets, stores, what the nodes say
	wires *wires
	vkey  string
	all   []*node
}

type node struct {
	name    string
	place   *place
	program string // that it runs when it is started the next time
	cmd     *proctest.Process
}

// newNodes founds a cluster of n nodes, with a vault and a place for one more, or skips the test,
// which was to try so many cases of a kind.
func newNodes(t *testing.T, program string, n int, kind tally.Kind, cases int) *nodes {
	t.Helper()
	c := &nodes{t: t, dir: t.TempDir(), wires: newWires(t, n+1, kind, cases)}
	if err := os.WriteFile(c.path("token"), []byte(nodeToken), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"cluster", "new", c.path("tickets"), "--shards", "1"}
	for i := range n {
		m := &node{name: fmt.Sprint("n", i), place: c.wires.places[i], program: program}
		c.all = append(c.all, m)
		args = append(args, "--node", fmt.Sprintf("%s=%s:%s", m.name, addressOf(i), peerPort))
	}
	t.Cleanup(c.end)
	c.run(c.all[0], args...)
	for _, m := range c.all { // none begins before all are there
		c.start(m)
	}
	for _, m := range c.all {
		c.ready(m)
	}
	c.vkey = strings.TrimSpace(c.ask(c.all[0], "vault", "create", "main"))
	return c
}

func (c *nodes) path(name string) string { return filepath.Join(c.dir, name) }

// end kills whoever is left. If the test failed it shows what they said.
func (c *nodes) end() {
	for _, m := range c.all {
		if m.cmd != nil {
			m.cmd.Kill()
		}
		if said, err := os.ReadFile(c.path(m.name + ".said")); err == nil && c.t.Failed() {
			c.t.Logf("node %s said:\n%s", m.name, tail(string(said)))
		}
	}
}

// run runs the command on a node's machine.
func (c *nodes) run(m *node, args ...string) string {
	c.t.Helper()
	var out, said strings.Builder
	cmd := exec.Command(m.program, args...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+c.path("state"))
	cmd.Stdout, cmd.Stderr = &out, &said
	err := m.place.start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		c.t.Fatalf("graven %s: %v\n%s", strings.Join(args, " "), err, said.String())
	}
	return out.String()
}

// ask runs the command against the node itself.
func (c *nodes) ask(m *node, args ...string) string {
	c.t.Helper()
	return c.run(m, append([]string{"--server", "http://127.0.0.1:" + nodePort, "--token-file", c.path("token")}, args...)...)
}

// start starts a node.
func (c *nodes) start(m *node) {
	c.t.Helper()
	said, err := os.OpenFile(c.path(m.name+".said"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer said.Close()
	cmd := exec.Command(m.program, "--store", c.path(m.name), "serve", "--cluster", c.path("tickets/"+m.name),
		"--listen", "127.0.0.1:"+nodePort, "--token-file", c.path("token"), "--drain", "50ms")
	cmd.Stderr = said
	m.cmd = proctest.StartWith(c.t, cmd, m.place.start)
}

// stop ends a node, by a signal that leaves it time or not.
func (c *nodes) stop(m *node, signal syscall.Signal) {
	c.t.Helper()
	c.alive(m)
	c.signal(m, signal)
	if err := m.cmd.Wait(); err != nil && signal != syscall.SIGKILL {
		c.t.Errorf("node %s: %v", m.name, err)
	}
	m.cmd = nil
}

func (c *nodes) signal(m *node, signal syscall.Signal) {
	c.t.Helper()
	if err := m.cmd.Process.Signal(signal); err != nil {
		c.t.Fatalf("node %s: %v", m.name, err)
	}
}

// alive fails the test if a node has ended that nobody ended.
func (c *nodes) alive(m *node) {
	c.t.Helper()
	if m.cmd.Ended() {
		c.t.Fatalf("node %s has ended: %v", m.name, m.cmd.ProcessState)
	}
}

// ready waits until a node says that it can answer.
func (c *nodes) ready(m *node) {
	c.t.Helper()
	why := ""
	c.until("node "+m.name+" is ready", func() bool {
		c.alive(m)
		why = c.problem(m)
		return why == ""
	}, &why)
}

// problem is why a node is not ready; "": it is.
func (c *nodes) problem(m *node) string {
	way := &http.Client{Timeout: time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return m.place.dial(ctx, nodePort) },
	}}
	a, err := way.Get("http://node/readyz")
	if err != nil {
		return err.Error()
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err == nil && a.StatusCode == http.StatusOK {
		return ""
	}
	return fmt.Sprint("it says ", string(text), err)
}

// until waits for what must happen at last. why is what to say if it does not.
func (c *nodes) until(what string, happened func() bool, why *string) {
	c.t.Helper()
	proctest.Eventually(c.t, func() error {
		if !happened() {
			return fmt.Errorf("it never happens that %s: %s", what, *why)
		}
		return nil
	})
}

// lines reads the log of a node's replica, from its files.
func (c *nodes) lines(m *node) (lines []string) {
	files, err := filepath.Glob(c.path(m.name + "/vaults/main/log/log-*.jsonl"))
	if err != nil {
		c.t.Fatal(err)
	}
	slices.Sort(files)
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			c.t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if whole, ok := strings.CutSuffix(line, "\n"); ok {
				lines = append(lines, whole)
			}
		}
	}
	return lines
}

// alike waits until the replicas of all nodes have the same files. Nobody writes any more.
func (c *nodes) alike() {
	c.t.Helper()
	why := ""
	c.until("all replicas have the same files", func() bool {
		first := c.files(c.all[0])
		for _, m := range c.all[1:] {
			other := c.files(m)
			for name := range maps.Keys(first) {
				if other[name] != first[name] {
					why = fmt.Sprintf("%s of %s and %s", name, c.all[0].name, m.name)
					return false
				}
			}
			if len(other) != len(first) {
				why = fmt.Sprintf("%s has %d files, %s has %d", c.all[0].name, len(first), m.name, len(other))
				return false
			}
		}
		why = "there are none"
		return len(first) > 0
	}, &why)
}

// files are the hashes of those files of a replica that must be the same everywhere.
func (c *nodes) files(m *node) map[string]record.ID {
	files, root := map[string]record.ID{}, c.path(m.name+"/vaults/main")
	for _, folder := range []string{"log", "blocks/sealed", "tile"} {
		_ = filepath.WalkDir(filepath.Join(root, folder), func(name string, e os.DirEntry, err error) error {
			if err != nil || e.IsDir() || e.Name() == "current" { // a hint of each node's own
				return nil // what is missing shows in the comparison
			}
			text, err := os.ReadFile(name)
			if err == nil && len(text) > 0 { // room for a group that was not decided may have needed a file
				files[strings.TrimPrefix(name, root)] = record.IDOf(text)
			}
			return nil
		})
	}
	return files
}
