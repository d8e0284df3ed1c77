package layout

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Digest is the first half of a SHA-256.
type Digest [16]byte

// DigestOf returns the digest of a stored key, or of the name of a version.
func DigestOf(key []byte) Digest {
	sum := sha256.Sum256(key)
	return Digest(sum[:])
}

// Named is the keys that a verifier must know before the record that selects them: those of a data subject, whose earlier
// versions are listed, and the receipts of lanes' conflicts that were resolved later. It also has each [AttachedDigest].
type Named map[Digest]bool

// Encode returns the file.
func (n Named) Encode() []byte {
	file := []byte("graven-keys 1\n")
	for _, d := range slices.SortedFunc(maps.Keys(n), func(a, b Digest) int { return bytes.Compare(a[:], b[:]) }) {
		file = fmt.Appendf(file, "key %x\n", d[:])
	}
	return file
}

// ParseNamed reads what [Named.Encode] writes.
func ParseNamed(file []byte) (Named, error) {
	_, rest, _ := bytes.Cut(file, []byte("\n"))
	n, l := Named{}, lines(rest)
	for line, found := l.take("key"); found; line, found = l.take("key") {
		if raw, err := hex.AppendDecode(nil, line); err == nil && len(raw) == len(Digest{}) {
			n[Digest(raw)] = true
		}
	}
	if !bytes.Equal(n.Encode(), file) {
		return nil, errors.New("it is not in canonical form")
	}
	return n, nil
}
