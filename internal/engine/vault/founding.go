package vault

import (
	"graven/internal/engine/founding"
	"graven/internal/engine/signingkeys"
)

// Founding is all that a new vault is made of.
type Founding = founding.Founding

// Founding returns what this vault was made of, with the keys in force, for a new replica. See [Founding.Replayable].
func (v *Vault) Founding() (*Founding, error) {
	f, err := founding.Of(v.ledger)
	if err != nil {
		return nil, err
	}
	f.Keys, err = signingkeys.Private(v.View().Authority().Hands, v.keyring.readSigner)
	return f, err
}
