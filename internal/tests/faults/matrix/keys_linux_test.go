package matrix

import (
	"fmt"
	"os"
	"strings"
)

const (
	logKey      = "meta/keys/priv/log.skey"
	cosignerKey = "meta/keys/priv/cosigner.skey"
)

func testRotation(c *cell) {
	c.put(c.entry, "before", "v")
	oldKey := c.read(c.inVault(c.entry, logKey))
	rotated := firstLine(c.admin("key", "rotate"))
	for _, n := range c.nodes {
		c.put(n, n.name, "v") // by a client that knows only the old key
		file, handover := c.file(n.name+".proof"), c.file(n.name+".handover")
		c.at(n, "prove", "before", "--out", file)
		c.at(n, "key", "handover", "--out", handover)
		c.local(c.t, "verify", file, "--vkey", c.vkey, "--handover", handover, "--subject", "before")
		if n == c.entry {
			c.local(c.t, "verify", file, "--vkey", rotated)
			c.fails(exitFailed, "verify", file, "--vkey", c.vkey)
		}
		c.awaitOtherKey(n, oldKey)
	}
}

// awaitOtherKey waits until a node has replaced the file with the log's signing key, and returns its content.
func (c *cell) awaitOtherKey(n *node, old string) (key string) {
	c.t.Helper()
	eventually(c.t, func() error {
		text, err := os.ReadFile(c.inVault(n, logKey))
		if key = string(text); key == old {
			return fmt.Errorf("node %s still has the old signing key", n.name)
		}
		return err
	})
	return key
}

// restart stops the entry node, lets change work on its store, and starts it again.
func (c *cell) restart(change func(n *node, offline func(args ...string) string)) {
	c.t.Helper()
	n := c.entry
	must(c.t, n.server.stop())
	change(n, func(args ...string) string {
		c.t.Helper()
		return c.local(c.t, append([]string{"--store", n.store, "--vault", c.vault}, args...)...)
	})
	c.start(c.t, n)
	for _, n := range c.nodes {
		n.awaitReady(c.t)
	}
}

func testSigner(c *cell) {
	c.put(c.entry, "before", "v")
	c.allHave("before", "v")
	dir, socket := c.path("signer"), c.path("signer.socket")
	c.restart(func(n *node, offline func(...string) string) {
		must(c.t, os.Mkdir(dir, 0o700))
		must(c.t, os.Rename(c.inVault(n, logKey), dir+"/log.skey"))
		must(c.t, os.Rename(c.inVault(n, cosignerKey), dir+"/cosigner.skey"))
		c.local(c.t, "signer", "accept", "--dir", dir, c.write(c.t, c.file("checkpoint"), offline("checkpoint")))
		c.spawn(c.t, "signer", "signer", "--dir", dir, "--socket", socket)
		c.give(c.t, n, "--signer-socket", socket)
	})
	heads := c.read(dir + "/heads")
	c.put(c.entry, "after", "signed elsewhere")
	c.allHave("after", "signed elsewhere")
	if c.read(dir+"/heads") == heads {
		c.t.Error("the signer has signed nothing")
	}
	if _, err := os.Stat(c.inVault(c.entry, logKey)); err == nil {
		c.t.Error("the signing key is back in the store")
	}
}

func testPassphrase(c *cell) {
	c.put(c.entry, "before", "v")
	c.allHave("before", "v")
	c.restart(func(n *node, offline func(...string) string) {
		file := c.write(c.t, c.file("passphrase"), "correct horse battery staple")
		offline("key", "encrypt", "--new-passphrase-file", file)
		c.give(c.t, n, "--passphrase-file", file)
	})
	encrypted := c.read(c.inVault(c.entry, logKey))
	c.admin("key", "rotate")
	c.put(c.entry, "after", "v")
	c.allHave("after", "v")
	for _, key := range []string{encrypted, c.awaitOtherKey(c.entry, encrypted)} {
		if !strings.Contains(key, "AGE ENCRYPTED FILE") {
			c.t.Error("a signing key is not encrypted")
		}
	}
}
