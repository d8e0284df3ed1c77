package vault

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// wipeDisposed removes from the vault's own write-ahead log the copies of values that were disposed of. Writes wait
// meanwhile. It returns at once unless a disposal was carried out since the last call, or again is set and there ever was one.
// The log of a cluster is not the vault's to overwrite.
func (c *committer) wipeDisposed(again bool) error {
	own, is := c.wal.(*wal.WAL)
	seq := c.ledger.LastDisposal()
	if !is || seq == 0 || seq <= c.wiped.Load() && !again {
		return nil
	}
	c.persisting.Lock()
	defer c.persisting.Unlock()
	if err := c.vault.publisher.Settle(); err != nil {
		return err
	}
	// The newest group is the only second copy of the log's end until a published checkpoint covers it.
	size := c.ledger.View().Size()
	if c.vault.Published() != size || c.vault.following && c.vault.publisher.shown != size {
		return errUnpublished
	}
	if err := own.Wipe(); err != nil {
		return c.vault.publisher.behind("overwriting the write-ahead log", err)
	}
	c.wiped.Store(max(seq, c.wiped.Load()))
	return nil
}

var errUnpublished = errors.New("its newest records are not published yet")

// tryWipe is wipeDisposed where nobody gets a report, as on a mirror. What fails is tried again at the next call.
func (c *committer) tryWipe() {
	before, log := c.wiped.Load(), c.ledger.Options.Logger
	if err := c.wipeDisposed(false); err != nil && !errors.Is(err, errUnpublished) {
		log.Warn("disposed values may still be in the write-ahead log", "vault", c.ledger.Name, "err", err)
	}
	if c.wiped.Load() > before {
		for _, text := range c.vault.OwnRemains() {
			log.Warn(text, "vault", c.ledger.Name)
		}
	}
}

// Remains names the places that may still have the bytes of disposed values, and that a disposal must not overwrite.
func (v *Vault) Remains() []string {
	return append(v.OwnRemains(), "earlier backups, archives and disk snapshots can keep disposed values readable, in clear text or under a data key that "+
		"stays for other values, and so does a mirror until it syncs; replace those copies if the values must be gone everywhere")
}

// OwnRemains are those of [Vault.Remains] that are in the store.
func (v *Vault) OwnRemains() (warnings []string) {
	if v.replica.shared != nil {
		warnings = append(warnings, "disposed values that are not shredded can stay in each node's Raft log until its files are reused, and in "+
			"copies that a node has set aside; use an encrypted class and a data subject for what must be erased at once")
	}
	saved, err := v.ledger.Dir.ReadDir(vaultdir.CutFolder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // most vaults have no such folder
		warnings = append(warnings, "bytes that were set aside after a crash or a repair may be in "+vaultdir.CutFolder+
			", and can include disposed values that are not shredded; the folder cannot be listed: "+err.Error())
	}
	if slices.ContainsFunc(saved, func(e fsx.Entry) bool {
		return strings.HasPrefix(e.Name, "wal-") || strings.HasPrefix(e.Name, "block-") || strings.Contains(e.Name, ".blk-")
	}) {
		warnings = append(warnings, "bytes that were set aside after a crash or a repair are in "+vaultdir.CutFolder+
			", and can include disposed values that are not shredded; delete those files when you no longer need them")
	}
	return warnings
}
