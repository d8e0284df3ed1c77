package vault

import (
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
)

// ownKeys are the verifier keys of the signing keys that were here when the vault was
// opened, and those that the log has had.
func (k *keyring) ownKeys() []string {
	if k.vault.following {
		return append(vaultdir.PublicKeys(k.ledger.Dir), vaultdir.KeysSoFar(k.ledger.Dir)...)
	}
	keys := []string{k.signer.VKey()}
	if k.cosigner != nil {
		keys = append(keys, k.cosigner.VKey())
	}
	if k.vault.recovery.adopting != nil && k.vault.recovery.adopting.next != nil {
		keys = append(keys, vaultdir.PublicKeys(k.ledger.Dir)...)
	}
	return append(keys, vaultdir.KeysSoFar(k.ledger.Dir)...)
}

// coverPublished refuses a vault that lost what it once published: going on
// would sign a second history. A checkpoint that is missing is only a slow
// start; it is published again.
func (p *publisher) coverPublished(s *logscan.Scanner) error {
	head, note, err := vaultdir.ReadCheckpointBy(p.ledger.Dir, p.vault.keyring.ownKeys()...)
	if errors.Is(err, fs.ErrNotExist) {
		if p.ledger.ReadOnly.Text == "" && !p.vault.following {
			p.ledger.Made("checkpoint", "the file was missing")
		}
		return nil
	}
	if errors.Is(err, base.ErrDamaged) {
		if claimed := vaultdir.CheckpointSize(p.ledger.Dir); claimed > s.Size {
			return fmt.Errorf("%w; the checkpoint claims size %d, but the log and blocks hold %d records; restore the lost records from a copy, or remove the checkpoint if no records were lost", err, claimed, s.Size)
		}
		// It is a copy of what was signed; log and blocks are the truth. Those
		// who hold the true one will notice if it does not extend.
		p.ledger.Made("checkpoint", err.Error()+"; the damaged file was saved in meta/host/cut")
		return vaultdir.SetAside(p.ledger.Dir, "checkpoint", note)
	}
	if err != nil {
		return err
	}
	if n, clean := vaultdir.ReadClean(p.ledger.Dir); clean && !p.vault.recovery.restoring {
		if err := vaultdir.Agree(n, head); err != nil {
			return err
		}
	}
	if head.Size > s.Size {
		return fmt.Errorf("%w: the published checkpoint has size %d, but the log and blocks hold %d records; restore the lost records from a copy", base.ErrDamaged, head.Size, s.Size)
	}
	root, err := merkle.RootFrom(head.Size, p.ledger.NewestHashes())
	if err != nil {
		return p.ledger.Damaged(err)
	}
	if root != head.Root {
		return fmt.Errorf("%w: at size %d the log has root %v, the published checkpoint says %v", base.ErrDamaged, head.Size, root, head.Root)
	}
	p.shown = head.Size
	if p.vault.keyring.cosigner != nil && p.ledger.ReadOnly.Text == "" && !vaultdir.Cosigned(note, p.vault.keyring.ownKeys()) {
		p.ledger.Made("checkpoint", vaultdir.NotCosigned)
		return nil // it is published again
	}
	p.published.Store(head.Size)
	return nil
}
