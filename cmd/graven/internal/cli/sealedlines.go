package cli

import "graven/internal/format/record/encryption"

// SealedLines counts the lines of a shared batch that a key does not disclose.
func SealedLines(key *encryption.ValueKey) (n int) {
	for line := range key.Lines() {
		if line.Sealed {
			n++
		}
	}
	return n
}
