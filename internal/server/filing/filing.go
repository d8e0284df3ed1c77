// Package filing asks a vault how it would store one value, before that value is read. Plain HTTP, the typed API and S3
// all do so, and therefore refuse the same writes with the same words.
package filing

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Check returns the error that the class, the data subject or the authorship of tx would cause for the value of a key, and
// reports whether the value would be encrypted. An empty key stands for an appended value. tx must have no ops.
func Check(v *vault.Vault, tx vault.Tx, key []byte) (encrypted bool, err error) {
	if err := record.CheckAuthorship(tx.ClaimedActor, tx.Reason); err != nil {
		return false, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if tx.ClaimedActor, tx.Reason = "", ""; len(key) == 0 { // the reason may be encrypted although the value is not
		tx.Append(vault.Content{}, "")
	} else {
		tx.Put(key, vault.Content{}, vault.PutOptions{})
	}
	encrypted, err = v.CheckFiling(&tx)
	if op, is := errors.AsType[*base.OpError](err); is {
		err = op.Err // the number is not that of the caller's op
	}
	return encrypted, err
}
