package matrix

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"graven/internal/keeper"
)

// ruleClosed refuses every way in after the closing.
func ruleClosed(c *cell) {
	as := c.login("clerk", "append", "read")
	c.admin("vault", "close", c.vault)
	c.eachWay(func(c *cell, w way) { c.refused(w, as, w.codes.denied) })
}

// testEnd closes and removes a vault. Every node must be left with a tombstone that verifies.
func testEnd(c *cell) {
	c.put(c.entry, "a", "value")
	c.admin("snapshot", "make") // which seals a block
	c.contains(c.admin("vault", "close", c.vault), "closed at record")
	c.admin("hold", "place", "case-17", "--key", "a", "--reason", "subpoena")
	remove := []string{"vault", "remove", c.vault, "--yes"}
	for i := 0; c.tenant && i < len(c.nodes); i++ {
		c.contains(c.failsAt(c.entry, exitDenied, remove...), "the operator has created the file")
		must(c.t, os.WriteFile(keeper.RemovalFile(c.nodes[i].store, c.vault), nil, 0o600))
	}
	c.contains(c.failsAt(c.entry, exitDenied, remove...), "case-17")
	c.admin("hold", "release", "case-17", "--reason", "settled")
	c.contains(c.admin(remove...), "removed by record")
	for _, n := range c.nodes {
		eventually(c.t, func() error {
			if _, err := os.Stat(c.inVault(n, "")); !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("%s still has the vault's folder: %v", n.name, err)
			}
			return nil
		})
		c.contains(c.local(c.t, "verify", filepath.Join(n.store, "removed", c.vault, "removal.proof"), "--vkey", c.vkey), "removed at record")
		c.contains(c.failsAt(n, exitGone, "get", "a"), "was removed")
	}
}
