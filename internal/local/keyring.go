package local

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"

	"graven/internal/util/textfile"
)

// ErrMasterKeyFormat means that a file is not a master key.
var ErrMasterKeyFormat = errors.New("expected 32 random bytes as hex, as base64 or raw; make them with: openssl rand -hex 32")

// ParseMasterKey reads a secret for [base.Options.MasterKey] from the contents of a file: 32 bytes as hex, as base64
// or raw. Raw bytes that are all printable are refused, because they are a password or a shorter key in hex.
func ParseMasterKey(file []byte) (key [32]byte, err error) {
	if len(file) == len(key) {
		if !bytes.ContainsFunc(bytes.TrimSpace(file), func(r rune) bool { return r < ' ' || r > '~' }) {
			return key, ErrMasterKeyFormat
		}
		return [32]byte(file), nil
	}
	text, err := textfile.Read(bytes.NewReader(file), 1024)
	if err != nil {
		return key, ErrMasterKeyFormat
	}
	for _, decode := range []func(string) ([]byte, error){
		hex.DecodeString, base64.StdEncoding.DecodeString, base64.RawStdEncoding.DecodeString,
		base64.URLEncoding.DecodeString, base64.RawURLEncoding.DecodeString,
	} {
		if b, err := decode(string(bytes.TrimSpace(text))); err == nil && len(b) == len(key) {
			return [32]byte(b), nil
		}
	}
	return key, ErrMasterKeyFormat
}
