package vault

import "graven/record/encryption"

// ProvisionalKey returns the key that a staged value keeps if its commit encrypts it, while that is undecided. Otherwise
// it returns nil.
func (c Content) ProvisionalKey() *encryption.ValueKey {
	if !c.provisional() {
		return nil
	}
	return c.secret.valueKey
}
