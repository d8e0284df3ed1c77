package faults

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/witness"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestWitnessedClusterUnderLoad writes through all nodes of a vault whose receipts wait for two of three witnesses. It
// rotates the key, kills the leader, and fills the disk of the next leader. Every receipt must verify under the log's
// first key and the witness policy. SQL at the followers must see every acknowledged write meanwhile.
func TestWitnessedClusterUnderLoad(t *testing.T) {
	tally.FromCI(t)
	c := newTrio(t)
	firstKey := strings.TrimSpace(c.ask(0, "vault", "create", "main"))
	panel := newWitnessPanel(t, firstKey)
	c.write("trust.policy", panel.policy)
	c.ask(1, "witnesses", "set", c.path("trust.policy"), "--wait=1m")
	c.sql(0, "CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0)")
	load := c.startLoad(firstKey, 6)
	load.await(30)
	c.countInSQL(0, 1, 2)

	load.during("the rotation", func() {
		// The witnesses learn the new key before it signs, as docs/prove/cosigning.md advises.
		follower, proposal := (c.leader(0)+1)%3, c.path("keys.proposal")
		c.ask(follower, "--vkey", firstKey, "authority", "propose", "--new-keys", "--out", proposal)
		panel.learn(proposedLogKey(t, proposal))
		c.ask(follower, "--vkey", firstKey, "authority", "apply", proposal)
	})
	killed := c.leader(0)
	survivors := []int{(killed + 1) % 3, (killed + 2) % 3}
	load.during("the death of the leader", func() {
		c.kill(killed)
		c.countInSQL(survivors...)
	})
	c.start(killed)
	c.ready(killed)
	full := c.leader(killed)
	healthy := []int{(full + 1) % 3, (full + 2) % 3}
	load.during("the full disk", func() {
		c.fill(full)
		c.until("the node with the full disk hands over", func() bool { return c.leader(healthy[0]) != full })
	})
	c.countInSQL(healthy...)
	receipts := load.end()

	policy, err := proof.ParsePolicy([]byte(panel.policy))
	if err != nil {
		t.Fatal(err)
	}
	first := proof.NewPolicyVerifier(policy)
	var rotated *proof.Verifier
	c.until("the handover has the quorum", func() bool { // it waits only briefly for the witnesses
		handover, err := load.clients[0].LogFile(t.Context(), "handover")
		if err == nil {
			rotated, err = first.Follow(handover)
		}
		return err == nil
	})
	byKey := [2]int{}
	for _, r := range receipts {
		if _, err := first.Verify(r.Proof); err == nil {
			byKey[0]++
		} else if _, again := rotated.Verify(r.Proof); again == nil {
			byKey[1]++
		} else {
			t.Fatalf("the receipt of record %d verifies neither under the first key (%v) nor under its successor (%v)", r.Seq, err, again)
		}
	}
	t.Logf("%d receipts under the first key and %d under its successor have the quorum", byKey[0], byKey[1])
	if byKey[0] == 0 || byKey[1] == 0 {
		t.Error("expected receipts under both keys")
	}
	for i := range c.nodes {
		if said, _ := os.ReadFile(c.path(fmt.Sprint("n", i, ".said"))); strings.Contains(string(said), "different history") {
			t.Errorf("node %d reports a different history", i)
		}
	}
	tally.Add(t, tally.Kills, 1)
	tally.Add(t, tally.FullDisks, 1)
}

func proposedLogKey(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proof.ParseProposal(text)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := record.ParseAuthority(p.Text)
	if err != nil {
		t.Fatal(err)
	}
	return proof.KeysOf(doc, record.RoleLog)[0]
}

// witnessPanel is three witnesses in the test's process.
type witnessPanel struct {
	t      *testing.T
	policy string
	logs   []proof.PolicyLog
	disks  [3]*fsx.Mem

	mu        sync.RWMutex
	witnesses [3]*witness.Witness // guarded by mu
}

func newWitnessPanel(t *testing.T, vkey string) *witnessPanel {
	p := &witnessPanel{t: t, policy: "log " + vkey + "\n", disks: [3]*fsx.Mem{fsx.NewMem(), fsx.NewMem(), fsx.NewMem()}}
	p.learn(vkey)
	for i := range p.witnesses {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			p.mu.RLock()
			defer p.mu.RUnlock()
			p.witnesses[i].Handler().ServeHTTP(w, r)
		}))
		t.Cleanup(func() {
			s.Close()
			_ = p.witnesses[i].Close()
		})
		p.policy += fmt.Sprintf("witness w%d %s %s\n", i, p.witnesses[i].VKeys()[0], s.URL)
	}
	p.policy += "group most 2 w0 w1 w2\nquorum most\n"
	return p
}

// learn restarts the witnesses with one more key of the log.
func (p *witnessPanel) learn(vkey string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key, err := proof.ParseVKey(vkey)
	p.logs = append(p.logs, proof.PolicyLog{Key: key})
	for i, old := range p.witnesses {
		if err == nil && old != nil {
			err = old.Close()
		}
		if err == nil {
			host := base.Host{Disk: p.disks[i], Now: time.Now, Rand: rand.Reader}
			p.witnesses[i], err = witness.Open(host, witness.Options{Logs: p.logs, Name: fmt.Sprint("witness.example/w", i)})
		}
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// trio is three nodes with a tmpfs each. They listen on loopback addresses that are derived from the test's process id,
// so nobody else has their ports, even while a node is down.
type trio struct {
	t            *testing.T
	dir, program string
	counted      int // by countInSQL
	nodes        [3]struct {
		host string
		disk *os.File
		cmd  *proctest.Process
	}
}

const trioSQLPort = "7414"

func newTrio(t *testing.T) *trio {
	c, pid := &trio{t: t, dir: t.TempDir()}, os.Getpid()
	args := []string{"cluster", "new", c.path("tickets"), "--shards", "1"}
	for i := range c.nodes {
		disk, err := mount("tmpfs", map[string]string{"size": "400m"})
		if err != nil {
			tally.Skip(t, tally.FullDisks, 1, err.Error())
		}
		t.Cleanup(func() { _ = disk.Close() })
		c.nodes[i].disk, c.nodes[i].host = disk, fmt.Sprintf("127.%d.%d.%d", 64*(i+1)+pid>>16, pid>>8&255, pid&255)
		args = append(args, "--node", fmt.Sprintf("n%d=%s:%s", i, c.nodes[i].host, peerPort))
	}
	c.program = proctest.Program(t)
	c.write("token", nodeToken)
	c.run(args...)
	t.Cleanup(func() {
		for i := range c.nodes {
			c.kill(i)
			if said, err := os.ReadFile(c.path(fmt.Sprint("n", i, ".said"))); err == nil && t.Failed() {
				t.Logf("node %d said:\n%s", i, tail(string(said)))
			}
		}
	})
	for i := range c.nodes {
		c.start(i)
	}
	for i := range c.nodes {
		c.ready(i)
	}
	return c
}

func (c *trio) path(name string) string { return filepath.Join(c.dir, name) }
func (c *trio) url(i int) string        { return "http://" + c.nodes[i].host + ":" + nodePort }

func (c *trio) write(name, text string) {
	if err := os.WriteFile(c.path(name), []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c *trio) run(args ...string) string {
	c.t.Helper()
	var said strings.Builder
	cmd := exec.Command(c.program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "XDG_STATE_HOME="+c.path("state")), &said
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("graven %s: %v\n%s", strings.Join(args, " "), err, said.String())
	}
	return string(out)
}

func (c *trio) ask(i int, args ...string) string {
	c.t.Helper()
	return c.run(append([]string{"--server", c.url(i), "--token-file", c.path("token")}, args...)...)
}

func (c *trio) start(i int) {
	n, name := &c.nodes[i], fmt.Sprint("n", i)
	said, err := os.OpenFile(c.path(name+".said"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer said.Close()
	cmd := exec.Command(c.program, "--store", fdPath(3)+"/store", "serve", "--cluster", c.path("tickets/"+name),
		"--listen", n.host+":"+nodePort, "--sql-listen", n.host+":"+trioSQLPort, "--token-file", c.path("token"))
	cmd.Stderr, cmd.ExtraFiles = said, []*os.File{n.disk}
	n.cmd = proctest.Start(c.t, cmd)
}

func (c *trio) kill(i int) {
	if cmd := c.nodes[i].cmd; cmd != nil {
		cmd.Kill() // a node with a full disk may have ended by itself
		c.nodes[i].cmd = nil
	}
}

func (c *trio) until(what string, happened func() bool) {
	c.t.Helper()
	proctest.Eventually(c.t, func() error {
		if !happened() {
			return fmt.Errorf("it never happens that %s", what)
		}
		return nil
	})
}

func (c *trio) ready(i int) {
	c.t.Helper()
	c.until(fmt.Sprintf("node %d is ready", i), func() bool {
		a, err := http.Get(c.url(i) + "/readyz")
		return err == nil && a.Body.Close() == nil && a.StatusCode == http.StatusOK
	})
}

// leader asks a node which one contacts the witnesses.
func (c *trio) leader(i int) (leader int) {
	c.t.Helper()
	c.until("the vault has a leader", func() bool {
		r, _ := http.NewRequest(http.MethodGet, c.url(i)+"/witnesses/main", nil)
		r.Header.Set("Authorization", "Bearer "+nodeToken)
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			return false
		}
		defer a.Body.Close()
		var st struct{ Node string }
		_ = json.NewDecoder(a.Body).Decode(&st) // an error names no node
		leader, err = strconv.Atoi(strings.TrimPrefix(st.Node, "n"))
		return err == nil
	})
	return leader
}

// fill takes all free space of a node's disk.
func (c *trio) fill(i int) {
	f, err := os.Create(fdPath(c.nodes[i].disk.Fd()) + "/filler")
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()
	for zeros := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(zeros)
	}
}

// sql runs statements at a node's PostgreSQL port, and returns the first value of the last one.
func (c *trio) sql(i int, text string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), longEnough)
	defer cancel()
	for {
		var results []*pgconn.Result
		conn, err := pgconn.Connect(ctx, fmt.Sprintf("postgres://admin:%s@%s:%s/main?sslmode=disable", nodeToken, c.nodes[i].host, trioSQLPort))
		if err == nil {
			results, err = conn.Exec(ctx, text).ReadAll()
			_ = conn.Close(ctx)
		}
		if said, ok := errors.AsType[*pgconn.PgError](err); ok && said.Code == "57P03" && ctx.Err() == nil {
			continue // an election took ten seconds, and nothing was done
		}
		if err != nil {
			c.t.Fatalf("node %d: %s: %v", i, text, err)
		}
		if rows := results[len(results)-1].Rows; len(rows) > 0 {
			return string(rows[0][0])
		}
		return ""
	}
}

// countInSQL increments a counter at each of some nodes, and reads it at the next.
func (c *trio) countInSQL(nodes ...int) {
	c.t.Helper()
	for k, i := range nodes {
		c.sql(i, "BEGIN; UPDATE counter SET n = n + 1; COMMIT")
		c.counted++
		if got := c.sql(nodes[(k+1)%len(nodes)], "SELECT n FROM counter"); got != strconv.Itoa(c.counted) {
			c.t.Fatalf("the counter is %s after %d increments", got, c.counted)
		}
	}
}

// witnessedLoad is clients that write without a pause, each request through any node.
type witnessedLoad struct {
	trio    *trio
	clients []*client.Client
	stop    func()

	mu       sync.Mutex // guards what follows
	receipts []*client.Receipt
	times    []time.Time // when each came
}

func (c *trio) startLoad(vkey string, writers int) *witnessedLoad {
	l := &witnessedLoad{trio: c}
	ctx, cancel := context.WithCancel(c.t.Context())
	var work sync.WaitGroup
	l.stop = func() {
		cancel()
		work.Wait()
	}
	c.t.Cleanup(l.stop)
	hosts := []string{c.nodes[0].host, c.nodes[1].host, c.nodes[2].host}
	anyNode := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, hosts[mathrand.IntN(len(hosts))]+":"+nodePort)
	}}
	for w := range writers {
		cl, err := client.New(client.Options{URL: "http://localhost", Vault: "main", State: client.NoState, VKey: vkey, Token: nodeToken, HTTP: &http.Client{Transport: anyNode}, Patience: longEnough})
		if err != nil {
			c.t.Fatal(err)
		}
		l.clients = append(l.clients, cl)
		work.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				tx := new(client.Tx).Put(fmt.Append(nil, w, "/", i), client.Bytes([]byte(strings.Repeat(rand.Text(), 100))), client.PutOptions{})
				r, err := cl.Commit(ctx, tx)
				if err != nil {
					if ctx.Err() == nil {
						c.t.Errorf("writer %d: %v", w, err)
					}
					return
				}
				l.mu.Lock()
				l.receipts, l.times = append(l.receipts, r), append(l.times, time.Now())
				l.mu.Unlock()
			}
		})
	}
	return l
}

func (l *witnessedLoad) acknowledged() []time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.times)
}

// await returns after n more writes.
func (l *witnessedLoad) await(n int) {
	l.trio.t.Helper()
	n += len(l.acknowledged())
	l.trio.until("writes are acknowledged", func() bool { return len(l.acknowledged()) >= n || l.trio.t.Failed() })
	if l.trio.t.Failed() {
		l.trio.t.FailNow()
	}
}

// during causes trouble, waits for more writes, and reports the longest time without one.
func (l *witnessedLoad) during(what string, trouble func()) {
	t := l.trio.t
	t.Helper()
	from := len(l.acknowledged())
	trouble()
	l.await(60)
	var pause time.Duration
	for times, i := l.acknowledged(), from; i < len(times); i++ {
		pause = max(pause, times[i].Sub(times[i-1]))
	}
	t.Logf("%s paused writes for %v", what, pause.Round(time.Millisecond))
	if os.Getenv("GRAVEN_DEEP") != "" && pause > 5*time.Second {
		t.Errorf("%s: writes must resume within 5 seconds", what)
	}
}

func (l *witnessedLoad) end() []*client.Receipt {
	l.stop()
	return l.receipts
}
