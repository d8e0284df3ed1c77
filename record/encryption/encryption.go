// Package encryption has the keys of encrypted values. docs/format.md §25 specifies them.
//
// A value is encrypted before it is hashed, so the ledger and all its proofs are about the stored bytes. Each value has a
// [ValueKey] of its own. Whoever has it can check the plaintext against a proof, and learns nothing about other values.
//
// The types are aliases. For their fields and methods, run "go doc graven/internal/format/record/encryption.ValueKey".
package encryption

import "graven/internal/format/record/encryption"

type (
	// ValueKey is all that is needed to turn one stored value into its plaintext, and back.
	ValueKey = encryption.ValueKey
)

// Overhead is how many bytes longer a stored value is than its plaintext.
const Overhead = encryption.Overhead

var (
	// ErrFormat means that a key, a name or a header is malformed, or of an unknown version.
	ErrFormat = encryption.ErrFormat
	// ErrWrongKey means that a value was not encrypted with the given value key.
	ErrWrongKey = encryption.ErrWrongKey
)

// ParseValueKey reads what [ValueKey.Text] writes.
func ParseValueKey(text string) (ValueKey, error) { return encryption.ParseValueKey(text) }
