package matrix

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// rules must hold for every way in. Each gets a new vault with its name. The last one leaves the entry node unusable.
var rules = []struct {
	name  string
	test  func(*cell)
	alone bool // it does not apply to a cluster, which has no lanes and repairs damage by itself
}{
	{name: "attributed-and-counted", test: ruleCounted},
	{name: "roles", test: ruleRoles},
	{name: "revocation", test: ruleRevocation},
	{name: "actors-must-sign", test: ruleSignatures},
	{name: "closed", test: ruleClosed},
	{name: "default-retention", test: ruleDefaultRetention},
	{name: "witnesses", test: ruleWitnesses},
	{name: "lanes", test: ruleLanes, alone: true},
	{name: "failures-are-logged", test: ruleLogged, alone: true},
	{name: "rate", test: ruleRate},
}

// TestRules checks every rule against every way in. Without -short it does so in a tenant and a cluster too, and
// before a release in a replicated tenant.
func TestRules(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program := proctest.Program(t)
	for _, d := range deployments[:tally.RareCases(1, 3, 4, 4)] {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			d.listeners = []string{"--sql-listen", "--s3-listen", "--debug-listen"}
			s := newSite(t, program, d)
			for _, r := range rules {
				if !r.alone || !d.replicated {
					t.Run(r.name, func(t *testing.T) {
						c := newCell(t, s, r.name)
						for _, w := range ways {
							if w.prepare != nil {
								w.prepare(c, w.name)
							}
						}
						r.test(c)
					})
				}
			}
		})
	}
}

// eachWay runs a subtest for each way in.
func (c *cell) eachWay(test func(*cell, way)) {
	for _, w := range ways {
		c.with(w, test)
	}
}

func (c *cell) with(w way, test func(*cell, way)) {
	c.t.Run(w.name, func(t *testing.T) {
		own := *c
		own.t = t
		test(&own, w)
	})
}

// recordsBy counts an actor's transactions in the entry node's log files.
func (c *cell) recordsBy(actor string) (n int) {
	files, _ := filepath.Glob(c.inVault(c.entry, "log/*.jsonl"))
	if len(files) == 0 {
		c.t.Fatal("the vault has no log files")
	}
	for _, name := range files {
		n += strings.Count(c.read(name), `"actor":"`+actor+`"`)
	}
	return n
}

func (c *cell) awaitRecordBy(actor string) {
	c.t.Helper()
	proctest.Eventually(c.t, func() error {
		if c.recordsBy(actor) == 0 && !c.t.Failed() {
			return fmt.Errorf("the log has no record by %s", actor)
		}
		return nil
	})
}

// refused checks that a write by the actor "clerk" fails with a code, and leaves no record.
func (c *cell) refused(w way, as login, code string) {
	c.t.Helper()
	if err := w.write(c, as, w.name); err == nil || !strings.HasPrefix(err.Error(), code+":") {
		c.t.Errorf("expected %s, got %v", code, err)
	}
	if n := c.recordsBy("clerk"); n != 0 {
		c.t.Errorf("the log has %d records by the refused actor", n)
	}
}

func ruleCounted(c *cell) {
	c.eachWay(func(c *cell, w way) {
		as := c.login(w.name, "append", "read")
		writes, requests := c.writes(), c.requests()
		must(c.t, w.write(c, as, w.name))
		c.awaitRecordBy(w.name)
		if now := c.writes(); now == writes {
			c.t.Errorf("/status still counts %d writes", now)
		}
		proctest.Eventually(c.t, func() error { // a request is counted after its response
			if c.requests() == requests {
				return errors.New("graven_requests_total has not grown")
			}
			return nil
		})
	})
}

func (c *cell) writes() int {
	var status struct{ Writes struct{ Count int } }
	c.decode(c.succeeds(http.MethodGet, "/status", ""), &status)
	return status.Writes.Count
}

// requests adds up the requests in the metrics that can write data.
func (c *cell) requests() (sum int) {
	a, err := http.Get("http://" + c.entry.flag("--debug-listen") + strings.TrimPrefix(c.entry.url, c.entry.gateway) + "/metrics")
	must(c.t, err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	must(c.t, err)
	for line := range strings.Lines(string(text)) {
		labels, count, _ := strings.Cut(strings.TrimSpace(line), "} ")
		if strings.HasPrefix(labels, "graven_requests_total{") && !strings.Contains(labels, `"GET `) && !strings.Contains(labels, "Grant") {
			n, err := strconv.Atoi(count)
			must(c.t, err)
			sum += n
		}
	}
	return sum
}

func ruleRoles(c *cell) {
	as := c.login("clerk", "read")
	c.eachWay(func(c *cell, w way) { c.refused(w, as, w.codes.denied) })
}

func ruleRevocation(c *cell) {
	as := c.login("clerk", "append", "read")
	c.useOnce(as) // so that the server has seen both credentials
	for _, credential := range as.credentials {
		c.administer("RevokeGrant", map[string]any{"credential": credential}, new(any))
	}
	c.eachWay(func(c *cell, w way) { c.refused(w, as, w.codes.unknown) })
}

// useOnce sends one request with each credential of a login.
func (c *cell) useOnce(as login) {
	must(c.t, send(c.requestAs(as, http.MethodGet, c.entry.url+"/status", "")))
	must(c.t, c.sendToS3(as, http.MethodHead, "", ""))
}

func ruleSignatures(c *cell) {
	as := c.login("clerk", "append", "read")
	key := firstLine(c.local(c.t, "keygen", "clerk", "--out", c.file("skey")))
	c.admin("policy", "set", "--key", "clerk="+key, "--others", "refuse")
	c.eachWay(func(c *cell, w way) { c.refused(w, as, w.codes.denied) })
}

// ruleDefaultRetention sets a bucket's default retention, which locks every key. Tables have their own class instead.
func ruleDefaultRetention(c *cell) {
	as := c.login("officer", "admin")
	must(c.t, c.sendToS3(as, http.MethodPut, "?object-lock", `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
		<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`))
	c.eachWay(func(c *cell, w way) {
		key := w.name
		if must(c.t, w.write(c, as, w.name)); w.stream {
			key = c.batches(w.name)[0]
		}
		if !w.table {
			c.contains(c.admin("retention", "show", key), "compliance")
		}
	})
}

// ruleWitnesses holds the witness's answers back. Every write must then become durable, and none may be acknowledged.
func ruleWitnesses(c *cell) {
	logs := c.write(c.t, c.file("logs"), "log "+c.vkey+"\nquorum none\n")
	witness := c.spawn(c.t, "witness", "witness", "--dir", "witness", "--logs", logs, "--name", "witness.example/w", "--listen", "127.0.0.1:0")
	address, err := url.Parse(witness.URL)
	must(c.t, err)
	var held sync.RWMutex
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		held.RLock()
		defer held.RUnlock()
		httputil.NewSingleHostReverseProxy(address).ServeHTTP(w, r)
	}))
	defer gate.Close()
	policy := fmt.Sprintf("log %s\nwitness w %s %s\nquorum w\n", c.vkey, witness.VKeys[0], gate.URL)
	c.admin("witnesses", "set", c.write(c.t, c.file("policy"), policy), "--wait=10m")
	c.eachWay(func(c *cell, w way) {
		as := c.login(w.name, "append", "read")
		var released atomic.Bool
		var writing sync.WaitGroup
		defer writing.Wait()
		held.Lock()
		defer held.Unlock()
		defer released.Store(true)
		writing.Go(func() {
			if err := w.write(c, as, w.name); err != nil || !released.Load() {
				c.t.Errorf("the write ended with the error %v; the witness could answer: %t", err, released.Load())
			}
		})
		c.awaitRecordBy(w.name)
		c.admin("grant", "other", "--role", "read") // it does not wait, and an early answer arrives before it ends
	})
	c.admin("witnesses", "clear")
	must(c.t, witness.Stop())
}

// ruleLanes serves a lane, which takes only the writes of its own device.
func ruleLanes(c *cell) {
	must(c.t, c.entry.server.Stop())
	c.vault = "device"
	home := firstLine(c.local(c.t, "--store", "home", "--vault", c.vault, "init"))
	c.vkey = firstLine(c.local(c.t, "--store", c.entry.store, "--vault", c.vault, "lane", "init", "--home", "home", "--vkey", home))
	c.start(c.t, c.entry)
	as := c.login("clerk", "append", "read")
	c.eachWay(func(c *cell, w way) {
		if w.name == "lane_merge" { // no lane can have a lane as its home
			out, _ := c.run(c.t, "--store", "second", "--vault", c.vault, "--token-file", "token", "lane", "init", "--home", c.entry.url, "--vkey", c.vkey)
			c.contains(out, "home is itself a lane")
			return
		}
		c.refused(w, as, w.codes.readOnly)
	})
}

// ruleLogged damages the caller's grants, which every way in has to read.
func ruleLogged(c *cell) {
	as := c.login("clerk", "append", "read")
	name, offset := c.findInBlocks(c.entry, `{"actor":"clerk"`)
	block, err := os.OpenFile(name, os.O_WRONLY, 0)
	must(c.t, err)
	defer block.Close()
	intact := c.read(name)[offset:]
	_, err = block.WriteAt([]byte(strings.ReplaceAll(intact, `"clerk"`, `"thief"`)), int64(offset))
	must(c.t, err)
	defer block.WriteAt([]byte(intact), int64(offset))
	failures := func() int { return strings.Count(c.entry.server.Logged(), "a request failed") }
	c.eachWay(func(c *cell, w way) {
		before := failures()
		c.refused(w, as, w.codes.damaged)
		proctest.Eventually(c.t, func() error {
			if failures() == before {
				return errors.New("the server has not logged the failure")
			}
			return nil
		})
	})
}

// ruleRate allows each credential one request in days, and spends it on a read.
func ruleRate(c *cell) {
	as := c.login("clerk", "append", "read")
	must(c.t, c.entry.server.Stop())
	c.entry.flags = append(c.entry.flags, "--rate", "0.000001")
	c.start(c.t, c.entry)
	c.useOnce(as)
	var all sync.WaitGroup // together, because the command repeats a refused request for some seconds
	for _, w := range ways {
		all.Go(func() { c.with(w, func(c *cell, w way) { c.refused(w, as, w.codes.busy) }) })
	}
	all.Wait()
}
