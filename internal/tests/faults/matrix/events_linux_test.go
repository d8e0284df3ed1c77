package matrix

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/storage/keeper"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// The RELP listener of each node writes to this stream.
const relpVault, relpStream = "expiry", "relp"

// TestEvents checks what only event streams promise. TestRules and TestProtection have the rest.
func TestEvents(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program := proctest.Program(t)
	for _, d := range deployments[:tally.RareCases(1, 3, 4, 4)] {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			d.listeners = []string{"--s3-listen", "--relp-listen"}
			s, stream := layOutSite(t, program, d), relpVault+"/"+relpStream
			if s.secure(t); d.tenant {
				stream = tenant + "/" + stream
			}
			for _, n := range s.nodes {
				n.flags = append(n.flags, "--relp-stream", stream)
			}
			s.start(t, s.nodes...)
			run := func(vault string, test func(*cell)) {
				t.Run(vault, func(t *testing.T) { test(newCell(t, s, vault)) })
			}
			run("first-writes", testFirstEvents)
			run("other-writes", testStreamRefusesOtherWrites)
			run("signed", testSignedEvents)
			run("recorded-reads", testRecordedSearch)
			run(relpVault, testEventExpiry)
		})
	}
}

// via returns the cell with another entry node.
func (c *cell) via(n *node) *cell {
	own := *c
	own.entry = n
	return &own
}

// shipperLogin may only append to one stream. Its token is of no use if the credential is a certificate.
func (c *cell) shipperLogin(stream, credential string) (as login) {
	var made struct{ Token string }
	grant := map[string]any{"actor": "shipper-" + stream, "roles": []string{"append"}, "prefix": "events/" + stream + "/", "credential": credential}
	c.administer("CreateGrant", map[string]any{"grant": grant}, &made)
	return login{token: made.Token, tokenFile: c.write(c.t, c.file(stream+".token"), made.Token)}
}

// search returns the matching events, and the verdict.
func (c *cell) search(n *node, stream string, flags ...string) (found, verdict string) {
	c.t.Helper()
	p, err := proctest.Launch(c.command(c.through(n, "token", append([]string{"events", "search", stream}, flags...))...))
	if must(c.t, err); p.Wait() != nil {
		c.t.Fatalf("searching %s through node %s: %s", stream, n.name, p.Logged())
	}
	return p.Printed(), p.Logged()
}

// testFirstEvents creates two streams at once, by several ways through every node. Both streams change the one policy.
func testFirstEvents(c *cell) {
	logins := map[string]login{"app": c.shipperLogin("app", ""), "web": c.shipperLogin("web", "")}
	for _, n := range c.nodes { // it then has the grants
		c.via(n).succeeds(http.MethodGet, "/policy/"+c.vault, "")
	}
	var writers sync.WaitGroup
	var bodies []string
	for _, n := range c.nodes {
		for i, ship := range []shipper{shipByHTTP, shipByHTTP, shipByOTLP, shipByCommand} {
			body := fmt.Sprintf("writer %d at %s", i, n.name)
			bodies = append(bodies, body)
			for stream, as := range logins {
				writers.Go(func() {
					if err := ship(c.via(n), as, stream, event{"ada", body}); err != nil {
						c.t.Errorf("%s, stream %s: %v", body, stream, err)
					}
				})
			}
		}
	}
	writers.Wait()
	hasEachOnce := func(where, text string) {
		for _, body := range bodies {
			if n := strings.Count(text, body); n != 1 {
				c.t.Errorf("%s has the event of %s %d times:\n%s", where, body, n, text)
			}
		}
	}
	for _, n := range c.nodes {
		found, _ := c.search(n, "app")
		hasEachOnce("the search at "+n.name, found)
		hasEachOnce("the table at "+n.name, c.via(n).succeeds(http.MethodPost, "/sql/"+c.vault, `{"sql":"SELECT line FROM graven.events WHERE stream = 'web'"}`))
	}
	found, _ := c.search(c.entry, "web", "--prove", c.file("proof"))
	hasEachOnce("the proven search", found)
	c.local(c.t, "verify", c.file("proof"), "--vkey", c.vkey)
	if err := shipByHTTP(c, logins["app"], "web", event{"ada", "astray"}); !strings.HasPrefix(fmt.Sprint(err), "403:") {
		c.t.Errorf("a write with the grant of another stream: %v", err)
	}
}

// testStreamRefusesOtherWrites tries to change a batch and to add a key, with all rights.
func testStreamRefusesOtherWrites(c *cell) {
	as := c.login("officer", "admin")
	must(c.t, shipByHTTP(c, as, "app", event{"ada", "the only event"}))
	batch := c.batches("app")[0]
	header, stored, err := exchange(c.requestToS3(as, http.MethodGet, "/"+batch, "", nil), http.StatusOK)
	must(c.t, err)
	version := header.Get("X-Amz-Version-Id")
	if version == "" {
		c.t.Fatal("the batch has no version id")
	}
	refused := func(what, code string, err error) {
		if !strings.HasPrefix(fmt.Sprint(err), code+":") {
			c.t.Errorf("%s: expected %s, got %v", what, code, err)
		}
	}
	apply := func(format string, args ...any) error {
		return c.commandAs(as, "apply", c.write(c.t, c.file("ops"), fmt.Sprintf(format+"\n", args...)))
	}
	forged, values := jsonLines(event{"ada", "forged"}), c.entry.url+"/values/"+c.vault+"/"
	for _, key := range []string{batch, batch + "2", "events/app/notes"} {
		refused("PutObject "+key, "403", c.sendToS3(as, http.MethodPut, "/"+key, forged))
		refused("PUT "+key, "403", send(c.requestAs(as, http.MethodPut, values+key, forged)))
		refused("apply put "+key, "exit 4", apply(`{"op":"put","key":%q,"text":%q}`, key, forged))
	}
	refused("DeleteObject", "403", c.sendToS3(as, http.MethodDelete, "/"+batch, ""))
	refused("DeleteObject of the version", "403", c.sendToS3(as, http.MethodDelete, "/"+batch+"?versionId="+version, ""))
	refused("DELETE", "403", send(c.requestAs(as, http.MethodDelete, values+batch, "")))
	refused("apply delete", "exit 4", apply(`{"op":"delete","key":%q}`, batch))
	// The type of a batch does not open an existing key.
	refused("apply put of a batch", "exit 4", apply(`{"op":"put","key":%q,"text":%q,"type":%q}`, batch, forged, header.Get("Content-Type")))
	// S3 may answer that a missing key is deleted, but must leave no marker.
	_ = c.sendToS3(as, http.MethodDelete, "/"+batch+"3", "")

	_, listing, err := exchange(c.requestToS3(as, http.MethodGet, "?versions=", "", nil), http.StatusOK)
	if must(c.t, err); strings.Count(listing, "<Key>") != 1 || !strings.Contains(listing, batch+"</Key>") {
		c.t.Errorf("expected only the batch in %s", listing)
	}
	if found, _ := c.search(c.entry, "app"); found != afterStoredTime(stored) {
		c.t.Errorf("the search finds %q, expected the event of %q", found, stored)
	}
}

// afterStoredTime returns a batch of JSON events from the first one on. A batch may store an event's time before it.
func afterStoredTime(batch string) string { return batch[max(0, strings.IndexByte(batch, '{')):] }

// testSignedEvents adds events to a vault that takes only signed writes.
func testSignedEvents(c *cell) {
	as := c.login("shipper-app", "append", "prove") // a signature names the vault's first record
	key := firstLine(c.local(c.t, "keygen", "shipper-app", "--out", c.file("skey")))
	c.admin("policy", "set", "--key", "shipper-app="+key, "--others", "refuse")
	file := c.write(c.t, c.file("events"), jsonLines(event{"ada", "signed"}))
	must(c.t, c.commandAs(as, "events", "add", "app", file, "--actor", "shipper-app", "--sign", c.file("skey")))
	found, _ := c.search(c.entry, "app")
	c.contains(found, "signed")
}

// testRecordedSearch expects a record of each way out.
func testRecordedSearch(c *cell) {
	must(c.t, shipByHTTP(c, c.shipperLogin("app", ""), "app", event{"ada", "born in 1815"}))
	batch, as := c.batches("app")[0], c.login("alice", "audit")
	c.admin("policy", "set", "--reads", "strict", "--purpose", "wanted")
	waysOut := map[string][]string{
		"a search": {"events", "search", "app"},
		"a proof":  {"events", "search", "app", "--prove", c.file("proof")},
		"a query":  {"sql", "SELECT line FROM graven.events WHERE stream = 'app'"},
	}
	for purpose, args := range waysOut {
		c.contains(c.local(c.t, c.through(c.entry, as.tokenFile, append(args, "--read-for", purpose))...), "1815")
	}
	auditor := *c // the read ledger has a key of its own
	auditor.vkey = firstLine(c.local(c.t, "--store", c.entry.store, "--vault", c.vault+".reads", "key"))
	list := auditor.admin("--read-for", "audit", "reads", "--by", "alice", "--prefix", batch, "-o", "json")
	for purpose := range waysOut {
		c.contains(list, purpose)
	}
}

// testEventExpiry gives each way in a stream with events about three people. One is erased, one is under a hold for a
// while, and one only expires.
func testEventExpiry(c *cell) {
	const size = 32 << 10
	c.admin("retention", "set", boundClass, "--keep", "1s", "--encrypt")
	c.admin("hold", "place", matter, "--data-subject", "ada", "--future", "--reason", "subpoena")
	var events []event
	for _, person := range []string{"ada", "alan", "grace"} {
		events = append(events, event{person, strings.Repeat("x", size)})
	}
	shippers := map[string]shipper{"command": shipByCommand, "http": shipByHTTP, "otlp": shipByOTLP, relpStream: shipToRELPPort}
	if !c.tenant && !c.replicated {
		shippers["local"] = shipToStore
	}
	if err := shipToRELPPort(c, login{}, relpStream, events...); !strings.Contains(fmt.Sprint(err), "refused with status 40") {
		c.t.Errorf("RELP with a certificate that has no grant: %v", err)
	}
	for stream, ship := range shippers {
		c.admin("events", "set", stream, "--class", boundClass, "--subject-field", personField)
		credential := ""
		if stream == relpStream {
			credential = "cert:dns:" + certifiedName
		}
		must(c.t, ship(c, c.shipperLogin(stream, credential), stream, events...))
	}
	c.awaitRecordBy("shipper-" + relpStream)

	r := &trial{cell: c}
	r.connect()
	ciphertexts := r.awaitExpiry(len(shippers) * len(events))
	expect := func(erased int, people ...string) {
		c.t.Helper()
		for stream := range shippers {
			var want string
			for _, person := range people {
				want += fmt.Sprintf("1\t%s\n", person)
			}
			found, verdict := c.search(c.entry, stream, "--count-by", personField)
			if found != want || !strings.Contains(verdict, fmt.Sprintf("which may have had matches: %d.", erased)) {
				c.t.Errorf("stream %s: expected %q and %d erased batches, got %q\n%s", stream, people, erased, found, verdict)
			}
		}
	}
	c.contains(c.failsAt(c.entry, exitDenied, "shred", "--data-subject", "ada", "--reason", "request"), matter)
	c.admin("shred", "--data-subject", "alan", "--reason", "request")
	expect(1, "ada", "grace")
	for i := 0; c.tenant && i < len(c.nodes); i++ {
		must(c.t, os.WriteFile(keeper.DisposalFile(c.nodes[i].store), nil, 0o600))
	}
	c.admin("dispose")
	expect(2, "ada")
	for key, text := range ciphertexts {
		if strings.HasSuffix(key, "ada") && !bytes.Contains(c.blocks(c.entry), text) {
			c.t.Errorf("no block has %s, which is under a hold", key)
		}
	}

	c.admin("hold", "release", matter, "--reason", "settled")
	for _, n := range c.nodes { // only the leader seals open blocks
		c.at(n, "dispose")
	}
	expect(3)
	for _, n := range c.nodes { // each removes a block when it publishes the record
		eventually(c.t, func() error {
			blocks := c.blocks(n)
			for key, text := range ciphertexts {
				if bytes.Contains(blocks, text) {
					return fmt.Errorf("node %s still stores %s", n.name, key)
				}
			}
			if len(blocks) >= size {
				return fmt.Errorf("the blocks of node %s have %d bytes, which is more than one event", n.name, len(blocks))
			}
			return nil
		})
	}
}

// shipToStore adds events without the server.
func shipToStore(c *cell, _ login, stream string, events ...event) error {
	must(c.t, c.entry.server.Stop())
	c.local(c.t, "--store", c.entry.store, "--vault", c.vault, "events", "add", stream, c.write(c.t, c.file(stream), jsonLines(events...)))
	c.start(c.t, c.entry)
	return nil
}

// awaitExpiry waits for the end of all batches' periods. It returns the last stored bytes of each, by its key and person.
func (r *trial) awaitExpiry(batches int) map[string][]byte {
	w, tails := r.onDisk(), map[string][]byte{}
	for e, err := range w.List(ledger.Query{Prefix: []byte("events/")}) {
		if must(r.t, err); events.IsPointer(e.Key) { // it leads to a batch, and has no events
			continue
		}
		ops, err := w.Ops(e.Seq)
		must(r.t, err)
		op := &ops[slices.IndexFunc(ops, func(op record.Op) bool { return bytes.Equal(op.Key, e.Key) })]
		stored, err := contents(w.StoredValueOf(op))
		must(r.t, err)
		plain, err := contents(w.ValueOf(op))
		must(r.t, err)
		var first struct{ Attributes struct{ Person string } }
		r.decode(afterStoredTime(string(plain)), &first)
		tails[fmt.Sprintf("%s about %s", e.Key, first.Attributes.Person)] = stored[len(stored)-64:]
		eventually(r.t, func() error {
			versions, err := r.officer.Retention().Show(r.t.Context(), e.Key)
			if must(r.t, err); first.Attributes.Person != "ada" && versions[0].Kept {
				return fmt.Errorf("%s has not expired", e.Key)
			}
			return nil
		})
	}
	if len(tails) != batches {
		r.t.Fatalf("the streams have %d batches, expected %d", len(tails), batches)
	}
	return tails
}

// blocks returns the contents of a node's block files and stubs.
func (c *cell) blocks(n *node) (all []byte) {
	must(c.t, filepath.WalkDir(c.inVault(n, "blocks"), func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			var text []byte
			text, err = os.ReadFile(name)
			all = append(all, text...)
		}
		if errors.Is(err, fs.ErrNotExist) { // the node has just removed it
			return nil
		}
		return err
	}))
	return all
}
