package proven

import (
	"bytes"
	"fmt"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// MagicEncrypted begins a file with the rows of an encrypted table. Each row's line then has the row's value key before
// its document, so that a verifier can compute the stored bytes.
const MagicEncrypted = "graven-rows 2\n"

// IsRows reports whether a file is for [Verify], and not for a [proof.Verifier] alone.
func IsRows(file []byte) bool {
	return bytes.HasPrefix(file, []byte(Magic)) || bytes.HasPrefix(file, []byte(MagicEncrypted)) || bytes.HasPrefix(file, []byte(MagicWithin))
}

// MakeEncrypted is [Make] for an encrypted table. keys has the value key of each row. The file discloses these rows
// for good: it still verifies after they are erased.
func MakeEncrypted(table []byte, rows [][]byte, keys []*encryption.ValueKey, schema, list []byte) []byte {
	return append([]byte(MagicEncrypted), Make(table, withKeys(rows, keys), schema, list)[len(Magic):]...)
}

func withKeys(rows [][]byte, keys []*encryption.ValueKey) [][]byte {
	lines := make([][]byte, len(rows))
	for i, row := range rows {
		lines[i] = fmt.Appendf(nil, "%s %s", keys[i].Text(), row)
	}
	return lines
}

// openEncrypted returns the document in a row's line, and whether it is the plaintext of the value that was proven.
func openEncrypted(e proof.Present, line []byte) (text []byte, same bool) {
	word, text, _ := bytes.Cut(line, []byte(" "))
	key, err := encryption.ParseValueKey(string(word))
	if err != nil || key.Text() != string(word) || e.Enc != key.KeyID.Name() {
		return nil, false
	}
	stored := key.Encrypt(text) // its header commits to the key
	return text, record.IDOf(stored) == e.Value && uint64(len(stored)) == e.Size
}
