package verifier

import (
	"bytes"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/testkit/tally"
)

// TestEncryptedValues has JavaScript verify what Go has encrypted, and refuse other plaintexts and keys.
func TestEncryptedValues(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	data := encryption.DataKey{ID: encryption.KeyID{1, 2, 0xfe}, Secret: [32]byte{3, 0x80}}
	var inputs []object
	for i, plain := range [][]byte{[]byte("größer"), {}, bytes.Repeat([]byte{0xff}, 16), bytes.Repeat([]byte("0123456"), 1000)} {
		key := data.Derive([16]byte{byte(i), 0xaa})
		stored := key.Encrypt(plain)
		otherKey, other := key, make([]byte, len(plain))
		otherKey.Secret[0]++
		otherKey.Stream(0).XORKeyStream(other, stored[encryption.Overhead:])
		inputs = append(inputs, object{
			"version": object{"value": record.IDOf(stored).String(), "size": len(stored), "enc": data.ID.Name()},
			"plain":   plain, "stored": stored, "key": key.Text(), "other": other, "otherKey": otherKey.Text(),
		})
	}
	runNode(t, "encrypted.js", inputs...)
}

func TestSealedLines(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	runNode[any](t, "sealedlines.js")
}
