package store

import (
	"errors"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
)

// firstKeys returns the keys of a new vault: those that the signer holds for a chosen origin, or else new ones.
func (s *Store) firstKeys(c base.CreateOptions, origin string) (proof.Keys, error) {
	if c.Origin == "" || s.opts.Signer == nil {
		return proof.GenerateKeys(origin, s.host.Rand)
	}
	if there, _ := s.dir.Exists(vaultdir.VaultsName + "/" + c.Vault); there { // Plant refuses it, and the origin stays unused
		return proof.GenerateKeys(origin, s.host.Rand)
	}
	keys, err := signingkeys.FirstKeys(s.opts.Signer, origin)
	if errors.Is(err, base.ErrNoSigner) && s.host.After != nil { // it may be starting
		for end, waiting := s.host.After(2*time.Second), true; waiting && errors.Is(err, base.ErrNoSigner); {
			select {
			case <-s.host.After(50 * time.Millisecond):
				keys, err = signingkeys.FirstKeys(s.opts.Signer, origin)
			case <-end:
				waiting = false
			}
		}
	}
	if err != nil || keys.Log.VKey != "" {
		return keys, err
	}
	return proof.GenerateKeys(origin, s.host.Rand)
}
