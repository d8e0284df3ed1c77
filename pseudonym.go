package graven

// Pseudonym returns the keyed hash that stands for a data subject in the ledger. It writes nothing. The error is
// [ErrNotFound] if the vault has no encrypted class.
func (k *Keyring) Pseudonym(subject string) (string, error) {
	keys, _ := k.engine()
	return publicResult(keys.Pseudonym(subject))
}
