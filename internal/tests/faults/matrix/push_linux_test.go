package matrix

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestPushes lets devices push to a tenant and to a cluster, over connections that break and that reach any node.
func TestPushes(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program, count := proctest.Program(t), 3
	if tally.Release() {
		count = 100
	}
	for _, d := range deployments {
		if !d.tenant && !d.replicated || d.tenant && d.replicated && !tally.Release() { // package transport covers a single server
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			d.listeners = []string{"--debug-listen"}
			s := layOutSite(t, program, d)
			edges := s.newEdges(t, count)
			s.start(t, s.nodes...)
			s.pushAll(t, edges)
			t.Run("command", func(t *testing.T) { pushByCommand(t, s, edges[0]) })
			t.Run("lanes", func(t *testing.T) { mergeLane(newCell(t, s, "home")) })
			t.Run("restart", func(t *testing.T) {
				for _, n := range s.nodes {
					must(t, n.server.stop())
				}
				s.start(t, s.nodes...)
				s.pushAll(t, edges[1:])
			})
			t.Run("removal", func(t *testing.T) { removeMirror(s.mirrorOf(t, edges[1]), edges[1]) })
		})
	}
}

// edge is a device with a store of its own in the site's folder.
type edge struct {
	name  string // of its store, and of its mirror
	token string
	vkey  string
}

func (e edge) line() string {
	return fmt.Sprintln(e.name, e.vkey, server.TokenCredential(e.token))
}

func (s *site) newEdge(t *testing.T, name string) edge {
	store, err := local.OpenForSync(t.Context(), s.path(name), base.Options{})
	must(t, err)
	v, err := store.CreateVault(t.Context(), base.CreateOptions{})
	must(t, err)
	e := edge{name, rand.Text(), v.VKeys()[0]}
	must(t, store.Close())
	s.write(t, name+".token", e.token)
	return e
}

// newEdges creates devices, and admits them at the next start of the nodes.
func (s *site) newEdges(t *testing.T, count int) (edges []edge) {
	var list strings.Builder
	for i := range count {
		edges = append(edges, s.newEdge(t, fmt.Sprint("sensor-", i)))
		list.WriteString(edges[i].line())
	}
	must(t, os.WriteFile(s.path("edges"), []byte(list.String()), 0o644)) // a tenant's worker may be another user
	for _, n := range s.nodes {
		s.give(t, n, "--edges", s.path("edges"))
	}
	return edges
}

// breakingLine is a connection that ends after so many bytes were written to it.
type breakingLine struct {
	net.Conn
	left int
}

func (c *breakingLine) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p[:min(len(p), c.left)])
	if c.left -= n; err == nil && n < len(p) {
		err = errors.Join(io.ErrClosedPipe, c.Conn.(*net.TCPConn).CloseWrite())
	}
	return n, err
}

// pushAll lets all devices write and push at once. Each connection goes to the next node, and carries a part of a large
// value at most. Then every node must prove the values under the devices' keys.
func (s *site) pushAll(t *testing.T, edges []edge) {
	const lineBytes, largeBytes = 100 << 10, 300 << 10
	var turn atomic.Int32
	lines := &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, network, _ string) (net.Conn, error) {
		c, err := net.Dial(network, strings.TrimPrefix(s.nodes[int(turn.Add(1))%len(s.nodes)].gateway, "http://"))
		return &breakingLine{c, lineBytes}, err
	}}
	values := map[string]string{"small": rand.Text(), "large": randomText(largeBytes)}
	push := func(e edge) (err error) {
		// A snapshot by time could follow the sync, and the device's log would be longer than the report says.
		store, err := local.OpenForSync(t.Context(), s.path(e.name), base.Options{SnapshotEvery: -1})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, store.Close()) }()
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			return err
		}
		tx := &vault.Tx{Actor: e.name}
		for key, value := range values {
			content, err := v.Stage(t.Context(), strings.NewReader(e.name+value))
			if err != nil {
				return err
			}
			tx.Put([]byte(key), content, vault.PutOptions{})
		}
		if _, err := v.Commit(t.Context(), tx); err != nil {
			return err
		}
		to := &transport.Remote{URL: s.nodes[0].url, Vault: e.name, Token: e.token, Transport: lines}
		report, err := transport.Sync(t.Context(), delta.SourceOf(v), to, transport.Options{Patience: longEnough})
		if err == nil && (report.Breaks < largeBytes/lineBytes || report.Size != v.View().Size()) {
			err = fmt.Errorf("the report is %+v, expected breaks and size %d", report, v.View().Size())
		}
		return err
	}
	var pushing sync.WaitGroup
	for _, e := range edges {
		pushing.Go(func() {
			if err := push(e); err != nil {
				t.Errorf("%s: %v", e.name, err)
			}
		})
	}
	if pushing.Wait(); t.Failed() {
		t.FailNow()
	}
	for _, e := range edges {
		c := s.mirrorOf(t, e)
		for key, value := range values {
			for _, n := range s.nodes {
				c.has(n, key, e.name+value)
			}
		}
	}
}

// mirrorOf returns a cell whose clients verify with a device's key.
func (s *site) mirrorOf(t *testing.T, e edge) *cell {
	return &cell{site: s, t: t, vault: e.name, vkey: e.vkey, entry: s.nodes[0]}
}

// pushByCommand runs graven sync: with a rotated key, in parts, with a fork, and for a device that is admitted later.
func pushByCommand(t *testing.T, s *site, e edge) {
	c, entry := s.mirrorOf(t, e), s.nodes[0]
	if s.replicated {
		entry = s.balancer(t)
	}
	sync := func(store string, to *node, as edge) []string {
		return []string{"sync", store, to.url, "--vault", "main", "--as", as.name, "--token-file", as.name + ".token"}
	}
	must(t, exec.Command("cp", "-a", s.path(e.name), s.path("twin")).Run())
	random := make([]byte, 1200<<10) // more than the balancer allows in a request
	_, _ = rand.Read(random)         // it never fails
	value := string(random)
	s.local(t, "--store", e.name, "key", "rotate")
	s.local(t, "--store", e.name, "put", "scan", s.write(t, "scan", value))
	s.local(t, "--store", e.name, "sql", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (42)")
	s.local(t, sync(e.name, entry, e)...)
	c.allHave("scan", value)
	for _, n := range s.nodes {
		_, rows := n.request(t, http.MethodPost, "/sql/"+e.name, `{"sql":"SELECT id + 4200 FROM t"}`)
		c.contains(rows, "4242")
	}
	c.admin("check")
	c.admin("backup", "backup-of-mirror")
	c.contains(c.failsAt(entry, exitDenied, "put", "key", "scan"), "mirror")

	for _, key := range []string{"a", "b", "c", "d", "e", "f"} { // until it is longer than the mirror
		s.local(t, "--store", "twin", "put", key, s.write(t, "other", "other"))
	}
	for _, n := range s.nodes {
		c.contains(c.fails(exitFailed, sync("twin", n, e)...), "meta/host/fork")
	}
	counted := 0.0
	for _, n := range s.nodes {
		counted += n.contradictions(t, e)
	}
	if counted != float64(len(s.nodes)) {
		t.Errorf("the metrics count %v contradictions, expected %d", counted, len(s.nodes))
	}

	late := s.newEdge(t, "late")
	c.fails(exitDenied, sync(late.name, entry, late)...)
	list, err := os.ReadFile(s.path("edges"))
	must(t, err)
	must(t, os.WriteFile(s.path("edges"), append(list, late.line()...), 0o644))
	s.local(t, sync(late.name, entry, late)...)
	asAt := slices.Index(sync(late.name, entry, late), "--as") + 1
	for _, n := range s.nodes { // a line admits one credential to one mirror
		c.fails(exitDenied, slices.Replace(sync(late.name, n, late), asAt, asAt+1, e.name)...)
	}

	// A file that replaces the list takes effect too, in a tenant by a restart of its worker.
	must(t, os.WriteFile(s.path("edges.new"), list, 0o644))
	must(t, os.Rename(s.path("edges.new"), s.path("edges")))
	for _, n := range s.nodes {
		eventually(t, func() error {
			if out, code := s.run(t, sync(late.name, n, late)...); code != exitDenied {
				return fmt.Errorf("a device that was removed gets exit code %d: %s", code, out)
			}
			return nil
		})
	}
	s.local(t, sync(e.name, entry, e)...)
}

// contradictions returns how many pushes of another history a node has refused.
func (n *node) contradictions(t *testing.T, e edge) (count float64) {
	metrics := &node{name: n.name, url: "http://" + n.flag("--debug-listen") + strings.TrimPrefix(n.url, n.gateway)}
	_, text := metrics.request(t, http.MethodGet, "/metrics", "")
	if _, rest, ok := strings.Cut(text, fmt.Sprintf("graven_mirror_contradictions_total{vault=%q}", e.name)); ok {
		_, err := fmt.Sscan(rest, &count)
		must(t, err)
	}
	return count
}

// mergeLane writes in a lane, merges it with a conflict, and refreshes it. In a cluster each request goes to the next node.
func mergeLane(c *cell) {
	if c.replicated {
		c.entry = c.balancer(c.t)
	}
	device := func(args ...string) string {
		return c.local(c.t, append([]string{"--store", "phone", "--token-file", "token"}, args...)...)
	}
	c.admin("put", "list", c.write(c.t, "list", "milk"))
	key := device("lane", "init", "--home", c.entry.url+"/log/"+c.vault, "--vkey", c.vkey)
	large := randomText(300_000)
	device("put", "photo", c.write(c.t, "photo", large))
	device("put", "list", c.write(c.t, "list", "milk, tea"))
	c.admin("put", "list", c.write(c.t, "list", "milk, eggs"))
	c.contains(c.admin("lane", "merge", "phone", "--vkey", key), "1 transaction applied, 1 conflict")
	c.contains(c.admin("lane", "merge", "phone"), "0 transactions applied, 0 conflicts")
	c.contains(c.admin("lane", "status"), "phone")
	number, _, _ := strings.Cut(strings.TrimPrefix(c.admin("lane", "conflicts"), "conflict "), ":")
	c.admin("lane", "resolve", number, "--take", "lane")
	c.allHave("list", "milk, tea")
	c.allHave("photo", large)
	c.admin("put", "news", c.write(c.t, "news", "from home"))
	c.contains(device("lane", "refresh"), "unmerged   0")
	c.contains(device("get", "news"), "from home")
}
