package ledger

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Sealed returns the value with the length that its record implies. The lines of a shared batch are then still encrypted. Any
// other value is returned as it is.
func (v *Value) Sealed() *Value {
	if v != nil && v.sealed != nil {
		return v.sealed
	}
	return v
}

// openLines returns the plaintext of a decrypted value if that is a shared batch (docs/format.md §58), and else the value. The
// lines of an erased data key are empty.
func (w *View) openLines(v *Value, mediaType string) (*Value, error) {
	if v.dataKey == nil || !events.IsShared(mediaType) {
		return v, nil
	}
	sealed, err := v.Bytes()
	if err != nil {
		return nil, err
	}
	w.loadKeys(encryption.LineKeys(sealed))
	plain, key, err := v.Key().Open(sealed, func(id encryption.KeyID) (*encryption.DataKey, error) {
		data, err := w.ledger.DataKeys.Key(id)
		if errors.Is(err, retention.ErrErased) {
			return nil, nil
		}
		return data, err
	})
	if errors.Is(err, encryption.ErrFormat) || errors.Is(err, encryption.ErrWrongKey) {
		return nil, fmt.Errorf("%w: a shared batch of events: %w", base.ErrDamaged, err)
	}
	if err != nil {
		return nil, err
	}
	return &Value{size: uint64(len(plain)), whole: plain, sealed: v, lineKeys: &key}, nil
}
