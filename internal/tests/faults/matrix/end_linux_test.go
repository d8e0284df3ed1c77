package matrix

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/format/record/retention"
	"graven/internal/storage/keeper"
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
	if dry := c.admin("vault", "remove", c.vault, "--dry-run"); c.tenant {
		c.contains(dry, "the operator has created the file")
	}
	c.admin("hold", "place", "case-17", "--key", "a", "--reason", "subpoena")
	remove := []string{"vault", "remove", c.vault}
	for i := 0; c.tenant && i < len(c.nodes); i++ {
		c.contains(c.failsAt(c.entry, exitDenied, remove...), "the operator has created the file")
		must(c.t, os.WriteFile(keeper.RemovalFile(c.nodes[i].store, c.vault), nil, 0o600))
	}
	refusal := c.failsAt(c.entry, exitDenied, remove...)
	c.contains(refusal, "case-17")
	_, advised, _ := strings.Cut(refusal, "graven hold list --server ")
	c.contains(advised, " --vault "+c.vault+" ")
	c.admin("hold", "release", "case-17", "--reason", "settled")
	c.contains(c.admin(remove...), "removed by record")
	for _, n := range c.nodes {
		c.awaitDeletion(n)
		c.contains(c.local(c.t, "verify", filepath.Join(n.store, "removed", c.vault, "removal.proof"), "--vkey", c.vkey), "removed at record")
		c.contains(c.failsAt(n, exitGone, "get", "a"), "was removed")
	}
}

// removeAfterRelease removes a vault through a follower of a cluster that archives. The report would have a warning if the
// archive had not been told of the released hold.
func removeAfterRelease(c *cell) {
	c.put(c.entry, "a", "value")
	c.admin("hold", "place", "case-17", "--key", "a", "--reason", "subpoena")
	c.admin("vault", "close", c.vault)
	c.admin("hold", "release", "case-17", "--reason", "settled")
	var report retention.RemovalReport
	if c.decode(c.admin("vault", "remove", c.vault, "-o", "json"), &report); report.Removed == 0 || len(report.Warnings) > 0 {
		c.t.Errorf("removed by record %d, with the warnings %q", report.Removed, report.Warnings)
	}
}

// removeMirror removes a device's mirror once the device has closed its vault.
func removeMirror(c *cell, e edge) {
	remove := []string{"vault", "remove", e.name}
	sync := []string{"sync", e.name, c.entry.url, "--vault", "main", "--as", e.name, "--token-file", e.name + ".token"}
	for i := 0; c.tenant && i < len(c.nodes); i++ {
		must(c.t, os.WriteFile(keeper.RemovalFile(c.nodes[i].store, e.name), nil, 0o600))
	}
	c.contains(c.failsAt(c.entry, exitDenied, remove...), "at the source")
	c.local(c.t, "--store", e.name, "vault", "close", "main")
	c.local(c.t, sync...)
	c.contains(c.admin("status"), "closed     it accepts no new data")
	c.contains(c.local(c.t, "--store", e.name, "status"), "closed     it accepts no new data")
	c.at(c.nodes[len(c.nodes)-1], remove...)
	for _, n := range c.nodes {
		c.awaitDeletion(n)
		c.contains(c.local(c.t, "verify", filepath.Join(n.store, "removed", e.name, "closing.proof"), "--vkey", e.vkey), "closed at record")
	}
	c.contains(c.fails(exitConflict, sync...), "removed")
	c.contains(c.failsAt(c.entry, exitDenied, "get", "small"), "A mirror has no record of its removal")
	c.admin(remove...)
	c.admin("vault", "close", e.name, "--prove", "again.proof")
	c.contains(c.local(c.t, "verify", "again.proof", "--vkey", e.vkey), "closed at record")
}

func (c *cell) awaitDeletion(n *node) {
	eventually(c.t, func() error {
		if _, err := os.Stat(c.inVault(n, "")); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s still has the vault's folder: %v", n.name, err)
		}
		return nil
	})
}
