package upgrade_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/proctest"
)

// node is a server, alone or in a cluster. It keeps its addresses when it is restarted.
type node struct {
	name        string // also of its store
	address, s3 string
	release     formatgate.Release // of its last start
	process     *proctest.Process
}

func newNode(t *testing.T, name string) *node {
	return &node{name: name, address: proctest.Address(t), s3: proctest.Address(t)}
}

func (n *node) url() string { return "http://" + n.address }
func (n *node) up() bool    { return !n.process.Ended() }

// start serves the store with the shell's release.
func (n *node) start(s shell, flags ...string) {
	n.release = s.release
	n.process = s.start(append([]string{"--store", n.name, "serve", "--listen", n.address, "--s3-listen", n.s3, "--token-file", "token", "--drain", "1ms"}, flags...)...)
}

// call makes an HTTP request, which the node answers with its own code. A command would run queries itself.
func (n *node) call(method, path, body string) (string, error) {
	request, err := http.NewRequest(method, n.url()+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	r := send(request)
	if r.code != 0 {
		return "", fmt.Errorf("%s: %s %s: status %d: %s", n.name, method, path, r.code, r.stderr)
	}
	return r.stdout, nil
}

func (n *node) ready() error {
	_, err := n.call(http.MethodGet, "/readyz", "")
	return err
}

func (n *node) put(vault, key, value string) error {
	_, err := n.call(http.MethodPut, "/values/"+vault+"/"+key, value)
	return err
}

func (n *node) hasValue(vault, key, expected string) error {
	value, err := n.call(http.MethodGet, "/values/"+vault+"/"+key, "")
	if err == nil && value != expected {
		return fmt.Errorf("%s: %s is %.40q, expected %.40q", n.name, key, value, expected)
	}
	return err
}

func (n *node) sql(vault, statement string) (string, error) {
	return n.call(http.MethodPost, "/sql/"+vault, fmt.Sprintf(`{"sql": %q}`, statement))
}

// hasRows requires texts in the table notes.
func (n *node) hasRows(vault string, texts ...string) error {
	rows, err := n.sql(vault, "SELECT note FROM notes")
	for _, text := range texts {
		if err == nil && !strings.Contains(rows, fmt.Sprintf("[%q]", text)) {
			return fmt.Errorf("%s lacks the row %q", n.name, text)
		}
	}
	return err
}

// cluster is three nodes with one group for all vaults. Its methods take the test that calls them, which may be a
// subtest of the one that owns the processes.
type cluster struct {
	shell shell
	nodes []*node
}

func newCluster(t *testing.T, r formatgate.Release, env ...string) *cluster {
	c := &cluster{shell: newShell(t, "main", env...)}
	line := "cluster new tickets --shards 1"
	for _, name := range []string{"node-a", "node-b", "node-c"} {
		c.nodes = append(c.nodes, newNode(t, name))
		line += fmt.Sprintf(" --node %s=%s", name, proctest.Address(t))
	}
	c.shell.as(r).run(line)
	for _, n := range c.nodes { // a scenario switches signed changes on
		name := c.shell.path("tickets/" + n.name + "/cluster.json")
		text, err := os.ReadFile(name)
		var ticket map[string]json.RawMessage
		must(t, errors.Join(err, json.Unmarshal(text, &ticket)))
		delete(ticket, "membership")
		text, err = json.Marshal(ticket)
		must(t, errors.Join(err, os.WriteFile(name, text, 0o600)))
	}
	c.start(t, r, c.nodes...)
	c.at(t, c.nodes[0]).run("vault create main >vkey")
	return c
}

// at returns a shell for a node, with the node's release.
func (c *cluster) at(t *testing.T, n *node) shell {
	s := c.shell.as(n.release).at(n)
	s.t = t
	return s
}

// start returns when the nodes are ready.
func (c *cluster) start(t *testing.T, r formatgate.Release, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		c.launch(r, n)
	}
	for _, n := range nodes {
		c.awaitReady(t, n)
	}
}

func (c *cluster) launch(r formatgate.Release, n *node) {
	n.start(c.shell.as(r), "--cluster", "tickets/"+n.name)
}

func (c *cluster) awaitReady(t *testing.T, n *node) {
	t.Helper()
	n.process.Await(t, n.ready)
	c.at(t, n).run("cluster transfer") // after this, the node does not ask to lead
}

// leaderAt returns the node that leads the vaults, as n sees it, or nil.
func (c *cluster) leaderAt(t *testing.T, n *node) *node {
	var status struct {
		Nodes []struct {
			ID   uint64
			Name string
		}
		Groups []struct{ Leader uint64 } // the first is the directory
	}
	must(t, json.Unmarshal([]byte(c.at(t, n).graven("cluster", "status", "-o", "json").stdout), &status))
	for _, m := range status.Nodes {
		if m.ID == status.Groups[1].Leader {
			return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == m.Name })]
		}
	}
	return nil
}

// makeLeader moves the vaults' leadership to a node. A leader chooses its successor itself, so the third node is
// stopped meanwhile.
func (c *cluster) makeLeader(t *testing.T, n *node) {
	t.Helper()
	n.process.Await(t, func() error {
		leader := c.leaderAt(t, n)
		if leader == n {
			return nil
		}
		if leader != nil {
			third := c.nodes[slices.IndexFunc(c.nodes, func(m *node) bool { return m != n && m != leader })]
			must(t, third.process.Stop())
			leader.process.Await(t, func() error { return leader.put("main", "ahead", "of the third node") })
			c.at(t, leader).run("cluster transfer")
			c.start(t, third.release, third)
		}
		return fmt.Errorf("%s does not lead", n.name)
	})
}

// stopAndCheck ends the cluster. Each store must pass the check of a release.
func (c *cluster) stopAndCheck(t *testing.T, r formatgate.Release) {
	t.Helper()
	for _, n := range c.nodes {
		must(t, n.process.Stop())
		c.at(t, n).as(r).run("--store " + n.name + " check")
		if _, err := os.Stat(c.shell.path(n.name + "/aside")); err == nil {
			t.Errorf("%s had to rebuild a replica", n.name)
		}
	}
}
