package vaulttest

import (
	"bytes"

	"graven/internal/backup"
)

// Text is the manifest's file.
func Text(m *backup.Manifest) []byte {
	var b bytes.Buffer
	_ = m.Write(&b)
	return b.Bytes()
}
