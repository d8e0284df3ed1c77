package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/speed"
	"graven/internal/testkit/tally"
)

const clusterToken = "0123456789abcdef"

// machines are nodes of a cluster, each a process with a store of its own.
type machines struct {
	t     testing.TB
	dir   string // tickets, stores, the token
	vkey  string
	nodes map[string]*machine
}

type machine struct {
	name, peers, api string // addresses
	s3               string // URL, while it runs
	cmd              *proctest.Process
}

// freeAddress is one of this machine that nobody listens to.
func freeAddress(t testing.TB) string { return proctest.Address(t) }

// newMachines founds a cluster with a vault at the first node. A name may have more behind it, as in
// a,region=eu.
func newMachines(t testing.TB, names ...string) *machines {
	t.Helper()
	return foundMachines(t, func(*machines) {}, names...)
}

// foundMachines is newMachines with a step between making the tickets and starting the nodes.
func foundMachines(t testing.TB, prepare func(*machines), names ...string) *machines {
	t.Helper()
	m := &machines{t: t, dir: t.TempDir(), nodes: map[string]*machine{}}
	if err := os.WriteFile(m.path("token"), []byte(clusterToken), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"cluster", "new", m.path("tickets"), "--shards", "2"}
	for i, text := range names {
		name, more, _ := strings.Cut(text, ",")
		n := &machine{name: name, peers: freeAddress(t), api: freeAddress(t)}
		m.nodes[name], names[i] = n, name
		args = append(args, "--node", strings.TrimSuffix(name+"="+n.peers+",api=http://"+n.api+","+more, ","))
	}
	mustRun(t, "", args...)
	prepare(m)
	m.start(slices.Collect(maps.Values(m.nodes))...) // none begins before all are there
	m.vkey = strings.TrimSpace(m.ask(names[0], "vault", "create", "main"))
	return m
}

func (m *machines) path(name string) string { return filepath.Join(m.dir, name) }

// command is that of a node's process.
func (m *machines) command(n *machine) *exec.Cmd {
	return command(m.t, m.path("store-"+n.name), "serve", "--cluster", m.path("tickets/"+n.name), "--cluster-listen", n.peers, "--listen", n.api, "--s3-listen", "127.0.0.1:0", "--token-file", m.path("token"), "--drain", "50ms", "-o", "json")
}

// start starts nodes together and waits until they are ready.
func (m *machines) start(nodes ...*machine) {
	m.t.Helper()
	for _, n := range nodes {
		n.cmd = proctest.Start(m.t, m.command(n))
	}
	for _, n := range nodes {
		var s serving
		n.cmd.Decode(m.t, &s)
		n.s3 = s.S3
		n.cmd.Await(m.t, s.ready)
	}
}

// stop ends a node, by a signal that leaves it time or not.
func (m *machines) stop(n *machine, signal syscall.Signal) {
	m.t.Helper()
	if err := n.cmd.Process.Signal(signal); err != nil {
		m.t.Fatal(err)
	}
	if err := n.cmd.Wait(); err != nil && signal != syscall.SIGKILL {
		m.t.Errorf("the end of node %s: %v\n%s", n.name, err, n.cmd.Logged())
	}
	n.cmd = nil
}

// ask runs the command against a node.
func (m *machines) ask(node string, args ...string) string {
	m.t.Helper()
	return mustRun(m.t, "", append([]string{"--server", "http://" + m.nodes[node].api, "--token-file", m.path("token")}, args...)...)
}

// client talks to a node, or to the first other one that is there, if others are named.
func (m *machines) client(first string, others ...string) *client.Client {
	m.t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var errs []error
		for _, name := range append([]string{first}, others...) {
			c, err := new(net.Dialer).DialContext(ctx, "tcp", m.nodes[name].api)
			if err == nil {
				return c, nil
			}
			errs = append(errs, err)
		}
		return nil, errors.Join(errs...)
	}
	c, err := client.New(client.Options{
		State: client.NoState,
		URL:   "http://localhost", Vault: "main", VKey: m.vkey, Token: clusterToken, Patience: proctest.Limit,
		HTTP: &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

// load writes through all nodes at once, each key once, until it is ended.
type load struct {
	end     func()        // waits for what is under way
	done    [6]int        // writes of each writer that were acknowledged
	sum     atomic.Int64  // of done
	last    atomic.Int64  // when one was acknowledged last, in Unix nanoseconds
	longest time.Duration // without any
	mu      sync.Mutex    // guards longest
}

func (m *machines) load(prefix string) *load {
	l := &load{}
	l.last.Store(time.Now().UnixNano())
	ctx, cancel := context.WithCancel(m.t.Context())
	var writing sync.WaitGroup
	l.end = func() {
		cancel()
		writing.Wait()
	}
	names := []string{"a", "b", "c"}
	for i := range l.done {
		c := m.client(names[i%3], names[(i+1)%3], names[(i+2)%3])
		writing.Go(func() {
			for ctx.Err() == nil {
				key := fmt.Sprintf("%s/%d/%d", prefix, i, l.done[i])
				tx := new(client.Tx).Put([]byte(key), client.Bytes([]byte(key)), client.PutOptions{})
				tx.ID = key
				// What is under way is waited for, so that all that is not acknowledged failed.
				if _, err := c.Commit(context.WithoutCancel(ctx), tx); err != nil {
					m.t.Errorf("%s: %v", key, err)
					return
				}
				l.done[i]++
				l.sum.Add(1)
				now := time.Now().UnixNano()
				l.mu.Lock()
				l.longest = max(l.longest, time.Duration(now-l.last.Swap(now)))
				l.mu.Unlock()
				if testing.Short() {
					time.Sleep(20 * time.Millisecond) // leaves the processors to the nodes that start
				}
			}
		})
	}
	return l
}

// holds checks that a node shows every write that was acknowledged, once, and proves it.
func (m *machines) holds(node, prefix string, l *load) {
	m.t.Helper()
	found := map[string]uint64{} // key → versions
	for p, err := range m.client(node).List(m.t.Context(), record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(prefix + "/")}, client.ListOptions{}) {
		if err != nil {
			m.t.Fatalf("node %s: %v", node, err)
		}
		if p.Value != record.IDOf(p.Key) {
			m.t.Errorf("node %s has another value for %s", node, p.Key)
		}
		found[string(p.Key)] = p.N
	}
	sum := 0
	for i, done := range l.done {
		for n := range done {
			sum++
			if key := fmt.Sprintf("%s/%d/%d", prefix, i, n); found[key] != 1 {
				m.t.Errorf("%s was acknowledged, and node %s has %d versions of it", key, node, found[key])
			}
		}
	}
	if sum < 2*len(l.done) || len(found) != sum {
		m.t.Errorf("%d writes were acknowledged, and node %s has %d keys", sum, node, len(found))
	}
}

// leader is the node that leads the vault.
func (m *machines) leader(ask string) (leader *machine) {
	m.t.Helper()
	m.eventually(ask, func(out string) bool {
		for line := range strings.Lines(out) {
			if strings.HasSuffix(line, "leads\n") {
				leader = m.nodes[strings.Fields(line)[0]]
			}
		}
		return leader != nil
	}, "cluster", "residency", "main")
	return leader
}

// BenchmarkFailover bounds the time without a write after a leader is killed.
func BenchmarkFailover(b *testing.B) {
	speed.Run(b, func(t testing.TB) { newMachines(t, "a", "b", "c").killLeaders() })
}

// killLeaders kills the leader several times while clients write.
func (m *machines) killLeaders() {
	t, kills := m.t, tally.RareCases(1, 2, 10, 100)
	for round := range kills {
		prefix := fmt.Sprintf("killed%d", round)
		l := m.load(prefix)
		l.wait(t, 50)
		lead := m.leader("a")
		m.stop(lead, syscall.SIGKILL)
		l.wait(t, 50)
		m.start(lead)
		l.end()
		t.Logf("%s was killed; the longest time without a write was %v", lead.name, l.longest)
		speed.AtMost(t, "the failover", l.longest, 3*time.Second)
		for name := range m.nodes {
			m.holds(name, prefix, l)
		}
	}
	tally.Add(t, tally.Kills, kills)
}

// TestCluster: three processes hold a vault. One of them is killed while clients write, all are
// started again one by one, one moves to another address, the vault gets another group, one node loses
// its disk, and another takes its place.
func TestCluster(t *testing.T) {
	t.Parallel()
	m := newMachines(t, "a", "b", "c")
	m.killLeaders()

	l := m.load("rolling")
	for _, name := range []string{"a", "b", "c"} {
		l.wait(t, 20)
		m.stop(m.nodes[name], syscall.SIGTERM)
		l.wait(t, 20)
		m.start(m.nodes[name])
	}
	l.end()
	t.Logf("all were started again; the longest time without a write was %v", l.longest)
	for name := range m.nodes {
		m.holds(name, "rolling", l)
	}

	moved := m.nodes["c"]
	m.stop(moved, syscall.SIGTERM)
	moved.peers = freeAddress(t)
	m.ask("b", "cluster", "address", "c", moved.peers, "--authority", m.path("tickets/authority"))
	l = m.load("moved")
	l.wait(t, 20)
	m.start(moved)
	l.end()
	for name := range m.nodes {
		m.holds(name, "moved", l)
	}

	l = m.load("group")
	l.wait(t, 20)
	for _, group := range []string{"1", "2"} { // it can be in one of them only
		m.ask("a", "cluster", "move-vault", "main", group)
		l.wait(t, 20)
	}
	l.end()
	t.Logf("the vault has another group; the longest time without a write was %v", l.longest)
	for name := range m.nodes {
		m.holds(name, "group", l)
	}

	lost := m.nodes["b"]
	m.stop(lost, syscall.SIGKILL)
	if err := os.RemoveAll(m.path("store-b")); err != nil {
		t.Fatal(err)
	}
	again := m.command(lost)
	out, err := again.CombinedOutput()
	if err == nil || again.ProcessState.ExitCode() != cli.ExitConflict || !strings.Contains(string(out), "graven cluster remove") {
		t.Errorf("a node without its disk is let in: %v\n%s", err, out)
	}
	for _, name := range []string{"a", "c"} {
		m.eventually(name, func(out string) bool { return strings.Contains(out, "b does not answer") }, "cluster", "status")
	}
	m.ask("a", "cluster", "remove", "b", "--authority", m.path("tickets/authority"))
	delete(m.nodes, "b")

	next := &machine{name: "d", peers: freeAddress(t), api: freeAddress(t)}
	m.nodes["d"] = next
	add := []string{"cluster", "add", "d", "--address", next.peers, "--authority", m.path("tickets/authority")}
	typo := command(t, "", append(add, "--region", "nowhere", "--server", "http://"+m.nodes["a"].api, "--token-file", m.path("token"))...)
	if out, err := typo.CombinedOutput(); err == nil || !strings.Contains(string(out), "--new-region") {
		t.Errorf("a node of a region that nobody knows is let in: %v\n%s", err, out)
	}
	m.ask("a", add...)
	began := time.Now()
	m.start(next) // it gets all that was ever written
	t.Logf("a new node had everything after %v", time.Since(began))
	m.holds("d", "group", l)
	if got := m.ask("d", "cluster", "members"); strings.Contains(got, "b\t") || strings.Count(got, "\n") != 3 {
		t.Errorf("the members are\n%s", got)
	}
	m.stop(next, syscall.SIGKILL)
	if err := os.RemoveAll(m.path("store-d")); err != nil {
		t.Fatal(err)
	}
	again = m.command(next)
	if out, err := again.CombinedOutput(); err == nil || again.ProcessState.ExitCode() != cli.ExitConflict {
		t.Errorf("a node that joined, and lost its disk, is let in: %v\n%s", err, out)
	}
}

// TestFarVault asks a node for a vault of another region: it says who has it.
func TestFarVault(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := newMachines(t, "a,region=eu", "b,region=us")
	cmd := command(t, m.path("nowhere"), "--server", "http://"+m.nodes["b"].api, "--token-file", m.path("token"), "--trust-first-key", "get", "k")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "ask http://"+m.nodes["a"].api) {
		t.Errorf("%v\n%s", err, out)
	}
}

// wait returns when so many more writes were acknowledged.
func (l *load) wait(t testing.TB, n int64) {
	t.Helper()
	awaitCount(t, &l.sum, n)
}
