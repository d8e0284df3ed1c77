package faults

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"graven/client"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/proof"
	"graven/record"
)

// TestUpgradeFromFirstRelease replaces the nodes of a cluster of release 0.1.0 one at a time, while
// clients write. In each mixed phase, an old node and a new node take turns as leader.
//
// It builds the release from the repository's history, unless OLD_GRAVEN names its binary.
func TestUpgradeFromFirstRelease(t *testing.T) {
	tally.FromRelease(t)
	newWires(t, 1, tally.Histories, 1)
	older, newer := buildFirstRelease(t), proctest.Program(t)
	c := newNodes(t, older, 3, tally.Histories, 1)
	crowd, files := newCrowd(c, 3, 20*time.Millisecond), newFileWriter(c)
	endCrowd := sync.OnceValues(crowd.end)
	defer func() { _, _ = endCrowd() }() // after a failure
	defer files.end()
	load := func() {
		t.Helper()
		crowd.wait(20)
		files.wait()
		if err := errors.Join(crowd.problem(), files.problem()); err != nil {
			t.Fatal(err)
		}
	}
	witnesses := c.startWitness("before", "7420", c.vkey)

	for i, m := range c.all {
		if i == 0 {
			c.makeLeader(m) // the second node is replaced while it follows, and the third while it leads
			load()
		}
		c.stop(m, syscall.SIGTERM)
		load()
		m.program = newer
		c.start(m)
		c.ready(m)
		c.makeLeader(m)
		load()
		if i == len(c.all)-1 {
			break
		}
		// A feature that old nodes lack must be refused, or must not disturb them.
		old := c.all[len(c.all)-1]
		for _, leader := range []*node{m, old} {
			c.makeLeader(leader)
			for _, args := range [][]string{
				{"key", "rotate"}, {"witnesses", "set", witnesses, "--wait"}, {"snapshot", "make"}, {"policy", "set", "--once", m.name + leader.name},
			} {
				said, err := c.try(m, append(args, "--log-key", c.vkey)...)
				t.Logf("%s at %s while %s leads: %s", args[0], m.name, leader.name, said)
				if err != nil && !strings.Contains(said, "upgrade") {
					t.Errorf("%q while %s leads: %v, and no advice to upgrade: %s", args, leader.name, err, said)
				}
			}
			load()
		}
	}

	rotated, _, _ := strings.Cut(c.ask(c.all[0], "--log-key", c.vkey, "key", "rotate"), "\n")
	if rotated == c.vkey {
		t.Error("the rotation kept the key")
	}
	witnesses = c.startWitness("after", "7421", rotated)
	c.ask(c.all[0], "witnesses", "set", witnesses, "--wait")
	load()
	c.makeLeader(c.all[1])
	load()
	seen, err := endCrowd()
	files.end()
	if err = errors.Join(err, files.problem()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(witnesses)
	if err != nil {
		t.Fatal(err)
	}
	policy, err := proof.ParsePolicy(text)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := proof.NewPolicyVerifier(policy).Verify(files.written[len(files.written)-1].receipt.Proof); err != nil {
		t.Errorf("the last receipt lacks the new key or the witness: %v", err)
	}

	var readers sync.WaitGroup
	for _, m := range c.all {
		readers.Go(func() {
			if err := c.readBack(m, seen, files.written); err != nil {
				t.Errorf("node %s: %v", m.name, err)
			}
		})
	}
	readers.Wait()
	c.alike()
	if err := judge(seen, c.lines(c.all[0])); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.all {
		c.run(m, "--store", c.path(m.name), "check")
		if _, err := os.Stat(c.path(m.name + "/aside")); err == nil {
			t.Errorf("node %s had to rebuild a replica", m.name)
		}
	}
	t.Logf("%d small reads and writes, %d files", len(seen), len(files.written))
	tally.Add(t, tally.Histories, 1)
}

// buildFirstRelease returns the binary of release 0.1.0, or skips the test if its source is missing.
func buildFirstRelease(t *testing.T) string {
	t.Helper()
	if program := os.Getenv("OLD_GRAVEN"); program != "" {
		return program
	}
	program, err := proctest.BuildRelease(t.TempDir(), "0.1.0")
	if errors.Is(err, proctest.ErrNoHistory) {
		tally.Skip(t, tally.Histories, 1, fmt.Sprintf("OLD_GRAVEN is not set: %v", err))
	}
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// try runs a command against a node, and returns all that it printed. The command may fail.
func (c *nodes) try(m *node, args ...string) (string, error) {
	var said strings.Builder
	cmd := exec.Command(m.program, append([]string{"--server", "http://127.0.0.1:" + nodePort, "--token-file", c.path("token")}, args...)...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+c.path("state"))
	cmd.Stdout, cmd.Stderr = &said, &said
	err := m.place.start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	return said.String(), err
}

// makeLeader moves the leadership of the vault to a node. A leader hands over to the follower that has the
// most entries, so the third node is cut off until it lags.
func (c *nodes) makeLeader(m *node) {
	c.t.Helper()
	why := ""
	c.until("node "+m.name+" leads", func() bool {
		why, _ = c.try(m, "cluster", "residency", "main")
		from := slices.IndexFunc(c.all, func(n *node) bool { return strings.Contains(why, n.name+"\t\tleads") })
		if from < 0 || c.all[from] == m {
			return from >= 0
		}
		third := 3 - from - slices.Index(c.all, m)
		if err := c.wires.lose(from, third, true); err != nil {
			c.t.Fatal(err)
		}
		cl, _ := c.client(5*time.Second, c.all[from])
		_, err := cl.Commit(c.t.Context(), new(client.Tx).Put([]byte("ahead"), client.Bytes(nil), client.PutOptions{}))
		if err = errors.Join(err, cl.Close()); err != nil {
			c.t.Fatal(err)
		}
		var transfer sync.WaitGroup
		transfer.Go(func() { _, _ = c.try(c.all[from], "cluster", "transfer") }) // the next round sees whether it worked
		time.Sleep(200 * time.Millisecond)                                       // other groups may choose the third node
		err = c.wires.heal()
		if transfer.Wait(); err != nil {
			c.t.Fatal(err)
		}
		return false
	}, &why)
}

// startWitness runs a witness on the spare machine, and returns a witness policy file that requires it.
// Each node reaches it through a port of its own loopback interface.
func (c *nodes) startWitness(name, witnessPort, vkey string) string {
	c.t.Helper()
	must := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	must(os.WriteFile(c.path(name+".logs"), fmt.Appendf(nil, "log %s\nquorum none\n", vkey), 0o600))
	spare := c.wires.places[len(c.all)]
	cmd := exec.Command(c.all[0].program, "witness", "-o", "json", "--dir", c.path(name), "--logs", c.path(name+".logs"), "--name", "witness.example/"+name, "--listen", "127.0.0.1:0")
	out, err := cmd.StdoutPipe()
	must(err)
	must(spare.start(cmd))
	c.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	var said struct {
		URL   string
		VKeys []string
	}
	line, err := bufio.NewReader(out).ReadBytes('\n')
	must(errors.Join(err, json.Unmarshal(line, &said)))
	port := said.URL[strings.LastIndexByte(said.URL, ':')+1:]
	forward := &http.Server{Handler: &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "127.0.0.1:"+port },
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return spare.dial(ctx, port) }},
	}}
	c.t.Cleanup(func() { _ = forward.Close() })
	address := "127.0.0.1:" + witnessPort
	for _, m := range c.all {
		var l net.Listener
		must(m.place.do(func() { l, err = net.Listen("tcp", address) }))
		must(err)
		go func() { _ = forward.Serve(l) }() // until it is closed
	}
	must(os.WriteFile(c.path(name+".policy"), fmt.Appendf(nil, "log %s\nwitness w %s http://%s\nquorum w\n", vkey, said.VKeys[0], address), 0o600))
	return c.path(name + ".policy")
}

// readBack reads every acknowledged write from one node, with a client that verifies it and knows only the
// vault's first key.
func (c *nodes) readBack(m *node, acts []*act, files []writtenFile) error {
	ctx := c.t.Context()
	cl, way := c.client(longEnough, m)
	way.DisableKeepAlives = false
	defer way.CloseIdleConnections()
	defer cl.Close()
	for _, a := range acts {
		if a.id == "" || a.refused {
			continue
		}
		found, err := cl.Get(ctx, []byte(a.key), record.Moment{At: a.seq})
		if err != nil {
			return fmt.Errorf("%v: %w", a, err)
		}
		if found.Seq != a.seq || string(found.Content) != a.value {
			return fmt.Errorf("%v: read %q of record %d", a, found.Content, found.Seq)
		}
	}
	for _, f := range files {
		found, err := cl.Lookup(ctx, f.key, record.Moment{})
		if err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
		value := cl.Value(ctx, f.key, found.Version)
		content, err := io.ReadAll(value)
		if err = errors.Join(err, value.Close()); err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
		if found.Seq != f.receipt.Seq || record.IDOf(content) != f.id {
			return fmt.Errorf("%s: read other content, of record %d instead of %d", f.key, found.Seq, f.receipt.Seq)
		}
	}
	return nil
}

// fileSizes are below and above the limits for values in the Raft log and in one request.
var fileSizes = []int{5 << 10, 200 << 10, 300 << 10, 4<<20 + 1}

// fileWriter stores large values under new keys, through all nodes.
type fileWriter struct {
	nodes *nodes
	more  chan struct{} // asks for a value of the largest size
	end   func()

	mu      sync.Mutex // guards what follows
	written []writtenFile
	failed  error
}

type writtenFile struct {
	key     []byte
	id      record.ID
	receipt *client.Receipt
}

// newFileWriter starts a writer. It writes the smaller sizes all the time, and the largest once for each wait.
func newFileWriter(c *nodes) *fileWriter {
	w := &fileWriter{nodes: c, more: make(chan struct{}, 1)}
	over := make(chan struct{})
	var work sync.WaitGroup
	w.end = sync.OnceFunc(func() { close(over); work.Wait() })
	work.Go(func() {
		random := rand.NewChaCha8([32]byte{})
		for n := 0; w.problem() == nil; n++ {
			size := fileSizes[n%(len(fileSizes)-1)]
			select {
			case <-over:
				return
			case <-w.more:
				size = fileSizes[len(fileSizes)-1]
			case <-time.After(100 * time.Millisecond):
			}
			content := make([]byte, size)
			_, _ = random.Read(content) // it never fails
			f := writtenFile{key: fmt.Append(nil, "files/", n), id: record.IDOf(content)}
			err := w.write(&f, content)
			w.mu.Lock()
			if w.failed = err; err == nil {
				w.written = append(w.written, f)
			}
			w.mu.Unlock()
		}
	})
	return w
}

// write stores a value through one node after the other until one acknowledges it. An upload belongs to
// the node that has received it.
func (w *fileWriter) write(f *writtenFile, content []byte) (err error) {
	for n, end := rand.IntN(3), time.Now().Add(longEnough); time.Now().Before(end); n++ {
		m := w.nodes.all[n%len(w.nodes.all)]
		way := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return m.place.dial(ctx, nodePort) }}
		var cl *client.Client
		if cl, err = client.New(client.Options{URL: "http://localhost", Vault: "main", State: client.NoState, VKey: w.nodes.vkey, Token: nodeToken, HTTP: &http.Client{Transport: way}, Patience: 100 * time.Millisecond}); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), longEnough)
		value := client.Bytes(content)
		if len(content) > 256<<10 {
			value, err = cl.Stage(ctx, bytes.NewReader(content), int64(len(content)))
		}
		if err == nil {
			tx := new(client.Tx).Put(f.key, value, client.PutOptions{})
			tx.ID = string(f.key)
			f.receipt, err = cl.Commit(ctx, tx)
		}
		cancel()
		if _ = cl.Close(); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s of %d bytes: %w", f.key, len(content), err)
}

func (w *fileWriter) problem() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// wait returns when a value of the largest size, or one that was under way, and one more have been written.
func (w *fileWriter) wait() {
	w.nodes.t.Helper()
	count := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.written)
	}
	want, why := count()+2, "the writer is stuck"
	select {
	case w.more <- struct{}{}:
	default:
	}
	w.nodes.until("large values are written", func() bool { return count() >= want || w.problem() != nil }, &why)
}
