package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
)

// borrowKeys finds the vault's keys at the signer.
func (k *keyring) borrowKeys() error {
	var have []string
	err := k.patiently(func() (err error) {
		have, err = k.ledger.Options.Signer.VKeys()
		return err
	})
	if err != nil {
		return err
	}
	if vkeys := k.replacement(); vkeys != nil && slices.Contains(have, vkeys[0]) {
		h, err := k.switchToSigner(vkeys)
		k.signer, k.author, k.cosigner = h.Signer, h.Author, h.Cosigner
		return err
	}
	for _, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub} {
		text, err := vaultdir.PublicKey(k.ledger.Dir, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err != nil || !slices.Contains(have, text) && (name != vaultdir.LogPub || !k.switching(have)) {
			if name == vaultdir.LogPub {
				return fmt.Errorf("%w: %s is missing, and the signer does not have the key %s", base.ErrReadOnly, vaultdir.LogKey, text)
			}
			k.ledger.Notice(notice.NoCosigner.Sprintf("%s is missing, and the signer does not have that key; checkpoints are published without a cosignature", vaultdir.CosignerKey))
			return nil
		}
		key, err := vaultdir.ParseVKey(text)
		if err != nil {
			return err
		}
		b := &signingkeys.Borrowed{Key: key, Signer: k.ledger.Options.Signer, Prove: k.prove}
		if name == vaultdir.LogPub {
			k.signer, k.author = b, b
		} else {
			k.cosigner = b
		}
	}
	return nil
}

// patiently tries again for two seconds what fails because the signer is away: most of all it is
// being started again.
func (k *keyring) patiently(try func() error) error {
	err := try()
	if !errors.Is(err, base.ErrNoSigner) || k.ledger.Host.After == nil {
		return err
	}
	for end := k.ledger.Host.After(2 * time.Second); errors.Is(err, base.ErrNoSigner); err = try() {
		select {
		case <-k.ledger.Host.After(50 * time.Millisecond):
		case <-end:
			return err
		case <-k.vault.stop:
			return err
		}
	}
	return err
}

// reachSigner finds out, before a group's first byte, if nobody would sign it.
func (k *keyring) reachSigner() error {
	b, borrowed := k.vault.View().Authority().Hands.Signer.(*signingkeys.Borrowed)
	if !borrowed {
		return nil
	}
	if err := k.patiently(b.Ready); err != nil {
		return fmt.Errorf("vault %q: %w", k.ledger.Name, err)
	}
	return nil
}

// signed makes the view of a group that is durable. While the signer is away it waits, but nobody
// waits with it for longer than a try takes.
func (c *committer) signed(g *group) (*ledger.View, error) {
	for {
		view, err := c.newView(g.after, g.commit)
		if err == nil && g.before.Next > 0 {
			view.RememberEarlier(&g.before)
		}
		if !errors.Is(err, base.ErrNoSigner) || c.ledger.Options.Scripted || c.ledger.Host.After == nil {
			return view, err
		}
		select {
		case <-c.vault.stop:
			return nil, err
		default:
		}
		c.ledger.Options.Logger.Error("the last write could not be signed; the vault accepts no more writes", "vault", c.ledger.Name, "err", err)
		g.refuse(fmt.Errorf("vault %q: %w: the last write is durable but not signed yet: %w", c.ledger.Name, base.ErrUnknown, err))
		g.waiting = nil
		poke(c.unsigned)
	}
}
