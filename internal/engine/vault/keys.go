package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
)

// keyring has the signing keys that were here when the vault was opened. Those in force are in the authority's hands.
type keyring struct {
	component
	signer   rules.Signer        // fixed: the log's key; nil if read-only
	author   rules.MessageSigner // fixed: the same key, for documents
	cosigner rules.Cosigner      // fixed: nil if read-only, or its key is not here
	changing sync.Mutex          // held while keys change, from their making to the end
}

// change keeps changes of keys apart, until the result is called. On a replica the committer does; see stageKeys.
func (k *keyring) change() (done func()) {
	if k.vault.replica.shared != nil {
		return func() {}
	}
	k.changing.Lock()
	return k.changing.Unlock
}

// writePublicKeys makes the key files again that are missing or hold no key: they
// stand in the authority. Another key than that is left for a check to name.
func (k *keyring) writePublicKeys() error {
	vkeys := k.ledger.Tip.Authority.Vkeys
	for i, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub} {
		if i >= len(vkeys) {
			break
		}
		text, err := vaultdir.ReadVKey(k.ledger.Dir, name)
		switch {
		case err == nil:
			continue
		case errors.Is(err, fs.ErrNotExist):
			k.ledger.Made(name, "the file was missing")
		case errors.Is(err, proof.ErrFormat), errors.Is(err, proof.ErrUnknownVersion):
			k.ledger.Made(name, err.Error()+"; the damaged file was saved in meta/host/cut")
		default:
			return err
		}
		if err := vaultdir.ReplaceDerived(k.ledger.Dir, name, []byte(text), []byte(vkeys[i]+"\n")); err != nil {
			return err
		}
	}
	return nil
}

// loadSigner reads the log's signing key, which nobody else may be able to read.
func (k *keyring) loadSigner() error {
	skey, err := k.readSigner(vaultdir.LogKey)
	if errors.Is(err, fs.ErrNotExist) && k.ledger.Options.Signer != nil {
		return k.borrowKeys()
	}
	if errors.Is(err, fs.ErrNotExist) && k.ledger.Host.Share != nil {
		return fmt.Errorf("%w: %s", base.ErrReadOnly, vaultdir.NoSignerOnNode)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", base.ErrReadOnly, vaultdir.NoSigner)
	}
	if err != nil {
		return err
	}
	if info, err := k.ledger.Dir.Stat(vaultdir.LogKey); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if err == nil && !info.Private {
		return errreason.ExposedFile.Errorf("%w: %w", base.ErrInvalid, notice.KeyNotUsed.Sprintf("other users can read %s; restrict it with chmod 600 and consider the key exposed", vaultdir.LogKey))
	}
	s, err := proof.NewSigner(skey)
	if err != nil {
		return fmt.Errorf("%s: %w", vaultdir.LogKey, err)
	}
	if k.author, err = proof.NewMessageSigner(skey); err != nil {
		return fmt.Errorf("%s: %w", vaultdir.LogKey, err)
	}
	k.signer = s
	if skey, err = k.readSigner(vaultdir.CosignerKey); errors.Is(err, fs.ErrNotExist) {
		k.ledger.Notice(notice.NoCosigner.Sprintf("%s is missing, so checkpoints are published without a cosignature", vaultdir.CosignerKey))
		return nil
	} else if err != nil {
		return err
	}
	c, err := vaultdir.NewCosigner(skey)
	if err != nil {
		return fmt.Errorf("%s: %w", vaultdir.CosignerKey, err)
	}
	k.cosigner = c
	return nil
}
