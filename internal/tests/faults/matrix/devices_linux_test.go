package matrix

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/server/signer/device/devicetest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestKeyDevices has sites of its own, because every node needs a signer.
func TestKeyDevices(t *testing.T) {
	tally.FromCI(t)
	program := proctest.Program(t)
	for _, d := range deployments {
		if d.tenant != d.replicated { // interop covers a single server
			t.Run(d.name, func(t *testing.T) {
				t.Parallel()
				testKeyDevices(newCell(t, newSite(t, program, d), "files"))
			})
		}
	}
}

func testKeyDevices(c *cell) {
	const exitUsage = 2
	t, transit := c.t, devicetest.NewTransit(c.t)
	// newKeys leaves the entry node's signer without the reference until complete is called.
	newKeys := func(origin, name string) (log, cosigner string, complete func()) {
		ref := transit.Reference(t, origin, name)
		pair, err := proof.GenerateKey(origin, proof.TypeMLDSA44, rand.Reader)
		must(t, err)
		give := func(folder string) { c.write(t, folder+name+".keyref", string(ref.Encode())) }
		give("")
		for _, n := range c.nodes {
			must(t, os.MkdirAll(c.path(n.name+"-signer"), 0o700))
			if c.write(t, n.name+"-signer/"+name+".skey", pair.SKey); n != c.entry {
				give(n.name + "-signer/")
			}
		}
		return ref.VKey.String(), pair.VKey, func() { give(c.entry.name + "-signer/") }
	}
	rotate := func(c *cell, name string, oldKeys ...string) {
		log, cosigner, complete := newKeys(firstLine(c.admin("checkpoint")), name)
		c.admin("authority", "propose", "--key", log, "--key", cosigner, "--out", name+".proposal")
		for _, key := range append(oldKeys, name) {
			c.local(t, "authority", "sign", name+".proposal", "--sign", key+".keyref")
		}
		c.contains(c.failsAt(c.entry, exitUsage, "authority", "apply", name+".proposal"), "does not list the key")
		complete()
		c.admin("authority", "apply", name+".proposal")
		c.vkey = log
		for _, n := range c.nodes {
			eventually(t, func() error {
				if files, _ := filepath.Glob(c.inVault(n, "meta/keys/priv/*")); len(files) > 0 {
					return fmt.Errorf("node %s has %s", n.name, files)
				}
				return nil
			})
		}
	}

	first, _, complete := newKeys("example.com/born", "first")
	for _, n := range c.nodes {
		must(t, n.server.stop())
		c.spawn(t, "signer", "signer", "--dir", n.name+"-signer", "--socket", c.path(n.name+".socket"))
		c.give(t, n, "--signer-socket", c.path(n.name+".socket"))
	}
	c.start(t, c.nodes...)
	create := []string{"--server", c.nodes[len(c.nodes)-1].url, "--token-file", "token", "vault", "create", "born", "--origin", "example.com/born"}
	c.contains(c.fails(exitUsage, create...), "one Ed25519 key")
	complete()
	c.contains(c.local(t, create...), first)
	born := &cell{site: c.site, t: t, entry: c.entry, vault: "born", vkey: first}
	born.put(c.entry, "before", "v")
	born.allHave("before", "v")
	rotate(born, "second", "first")

	c.put(c.entry, "before", "v")
	c.admin("policy", "set", "--reads", "strict")
	c.allHave("before", "v")
	ledger := &cell{site: c.site, t: t, entry: c.entry, vault: "files.reads"}
	ledger.vkey = firstLine(c.local(t, "--store", c.entry.store, "--vault", ledger.vault, "key"))
	rotate(ledger, "reads")
	admin := c.write(t, "admin.token", firstLine(c.admin("grant", "ann", "--role", "admin")))
	c.contains(c.fails(exitDenied, ledger.through(c.entry, admin, []string{"authority", "apply", "reads.proposal"})...), "only the server writes")
	policy := strings.Replace(c.read(c.path("reads.proposal")), "\nauthority ", "\npolicy ", 1)
	_, refusal := c.entry.request(t, http.MethodPost, "/documents/files.reads", policy)
	c.contains(refusal, "only its authority")
	rotate(c, "files")

	for _, n := range c.nodes {
		n.server.Kill()
	}
	c.start(t, c.nodes...)
	for _, c := range []*cell{c, born} {
		c.put(c.entry, "after", "v")
		c.allHave("before", "v")
	}
	c.admin("check")
	c.vkey = ledger.vkey
	c.contains(c.admin("reads"), "before")
}
