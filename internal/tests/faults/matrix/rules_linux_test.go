package matrix

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
)

// writeOnce checks that no node lets a key with the prefix be overwritten or deleted.
func (c *cell) writeOnce(prefix string) {
	c.t.Helper()
	c.put(c.entry, prefix+"1", "first")
	for _, n := range c.nodes {
		if _, err := c.commit(n, putOf(prefix+"1", "second")); connect.CodeOf(err) != connect.CodePermissionDenied {
			c.t.Errorf("overwriting through node %s: %v", n.name, err)
		}
		if a, text := n.request(c.t, http.MethodDelete, "/values/"+c.vault+"/"+prefix+"1", ""); a.StatusCode != http.StatusForbidden {
			c.t.Errorf("deleting through node %s: %s, %s", n.name, a.Status, text)
		}
	}
	c.allHave(prefix+"1", "first")
}

func testPolicy(c *cell) {
	c.put(c.entry, "sealed/0", "a draft")
	c.put(c.entry, "sealed/0", "allowed before the rule")
	c.admin("policy", "set", "--once", "sealed/")
	c.writeOnce("sealed/")
	for _, n := range c.nodes {
		c.contains(c.at(n, "policy", "show"), "sealed/")
	}
}

func testAuthority(c *cell) {
	safe, handOver, change := c.file("skey"), c.file("authority"), c.file("policy")
	outside := firstLine(c.local(c.t, "keygen", "safe", "--out", safe))
	c.admin("authority", "propose", "--add", outside, "--remove", "log", "--out", handOver)
	c.local(c.t, "authority", "sign", handOver, "--sign", safe)
	c.admin("authority", "apply", handOver)
	for _, n := range c.nodes {
		c.failsAt(n, exitDenied, "policy", "set", "--once", "sealed/")
	}
	c.admin("policy", "set", "--once", "sealed/", "--propose", change)
	c.failsAt(c.entry, exitDenied, "authority", "apply", change)
	c.local(c.t, "authority", "sign", change, "--sign", safe)
	c.admin("authority", "apply", change)
	c.writeOnce("sealed/")
}

func testRoles(c *cell) {
	c.put(c.entry, "k", "v")
	grant := func(role string) string {
		return c.write(c.t, c.file(role), firstLine(c.admin("grant", role+"-user", "--role", role)))
	}
	reader, admin := grant("read"), grant("admin")
	c.admin("snapshot", "make")
	c.contains(c.local(c.t, c.through(c.entry, reader, []string{"get", "k"})...), "v")
	for _, command := range []string{
		"policy set --once k", "authority propose --new-keys --out " + c.file("proposal"), "key rotate", "witnesses clear",
		"retention set trades --keep 1y", "hold place case --all --reason test", "snapshot make", "snapshot drop 1",
		"check", "backup " + c.file("backup"), "grant another --role admin",
	} {
		c.fails(exitDenied, c.through(c.entry, reader, strings.Fields(command))...)
	}
	if now := firstLine(c.admin("key")); now != c.vkey {
		c.t.Errorf("the key has changed to %s", now)
	}
	c.put(c.entry, "k", "not write-once")
	c.local(c.t, c.through(c.entry, admin, []string{"policy", "set", "--once", "sealed/"})...)
	c.writeOnce("sealed/")
}

// putPersonal stores a value about a data subject under that subject's name.
func (c *cell) putPersonal(class, subject, value string) {
	c.t.Helper()
	tx := putOf(subject, value)
	tx.Class, tx.DataSubject = class, subject
	_, err := c.commit(c.entry, tx)
	must(c.t, err)
}

func testRetention(c *cell) {
	const secret = "a trade that must be kept"
	c.admin("retention", "set", "trades", "--keep", "6y", "--mode", "compliance", "--encrypt")
	c.putPersonal("trades", "ada", secret)
	c.failsAt(c.entry, exitDenied, "retention", "set", "trades", "--keep", "1d", "--override", "--reason", "test")
	for _, n := range c.nodes {
		c.failsAt(n, exitDenied, "shred", "--data-subject", "ada", "--reason", "test")
		c.has(n, "ada", secret)
		if name, _ := c.findInBlocks(n, secret); name != "" {
			c.t.Errorf("%s has the plaintext", name)
		}
	}
}

func testHoldsAndShredding(c *cell) {
	c.admin("retention", "set", "people", "--encrypt")
	c.putPersonal("people", "ada", "born in 1815")
	c.putPersonal("people", "alan", "born in 1912")
	c.admin("hold", "place", "case-17", "--data-subject", "ada", "--reason", "subpoena")
	for _, n := range c.nodes {
		c.contains(c.failsAt(n, exitDenied, "shred", "--data-subject", "ada", "--reason", "request"), "case-17")
	}
	c.allHave("ada", "born in 1815")
	c.admin("hold", "release", "case-17", "--reason", "settled")
	c.admin("shred", "--data-subject", "ada", "--reason", "request")
	for _, n := range c.nodes {
		c.contains(c.failsAt(n, exitGone, "get", "ada"), "shred")
	}
	c.allHave("alan", "born in 1912")
}

func testWitnesses(c *cell) {
	logs := c.write(c.t, c.file("logs"), "log "+c.vkey+"\nquorum none\n")
	text := "log " + c.vkey + "\n"
	var witnesses []*process
	for _, name := range []string{"w1", "w2", "w3"} {
		w := c.spawn(c.t, name, "witness", "--dir", name, "--logs", logs, "--name", "witness.example/"+name, "--listen", "127.0.0.1:0")
		witnesses, text = append(witnesses, w), text+fmt.Sprintf("witness %s %s %s\n", name, w.VKeys[0], w.URL)
	}
	text += "group most 2 w1 w2 w3\nquorum most\n"
	policy, err := proof.ParsePolicy([]byte(text))
	must(c.t, err)
	quorum, file := proof.NewPolicyVerifier(policy), c.write(c.t, c.file("policy"), text)
	if _, err := quorum.Verify(c.put(c.entry, "before", "v").Proof); !errors.Is(err, proof.ErrQuorum) {
		c.t.Fatalf("a receipt from before there were witnesses: %v", err)
	}
	c.admin("witnesses", "set", file, "--wait=20s")
	must(c.t, witnesses[0].stop()) // two are enough
	for _, n := range c.nodes {
		if _, err := quorum.Verify(c.put(n, n.name, "v").Proof); err != nil {
			c.t.Errorf("the receipt of node %s: %v", n.name, err)
		}
	}
	c.admin("prove", "before", "--cosigned", "--out", c.file("proof"))
	c.local(c.t, "verify", c.file("proof"), "--policy", file, "--subject", "before")
	c.awaitStatus("w1 does not cosign")
	c.admin("witnesses", "clear")
	must(c.t, errors.Join(witnesses[1].stop(), witnesses[2].stop()))
	c.put(c.entry, "after", "no longer waits")
}
