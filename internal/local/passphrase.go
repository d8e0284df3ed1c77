package local

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"filippo.io/age/armor"

	"graven/internal/format/notice"
)

// Passphrase encrypts the files of a vault's signing keys, as `age -a -p` does, and opens them:
//
//	pass := local.Passphrase(text)
//	o := base.Options{OpenKey: pass.OpenKey, SealKey: pass.SealKey}
type Passphrase string

// workFactor is the logarithm of what a guess costs: 64 MiB and a part of a second, twice at each
// open for writing. Files that age has made itself cost four times that, and are opened too.
const (
	workFactor     = 16
	mostWorkFactor = 20
)

// SealKey encrypts a signing key.
func (p Passphrase) SealKey(text []byte) ([]byte, error) {
	to, err := age.NewScryptRecipient(string(p))
	if err != nil {
		return nil, fmt.Errorf("passphrase: %w", err)
	}
	to.SetWorkFactor(workFactor)
	var file bytes.Buffer
	lines := armor.NewWriter(&file)
	w, err := age.Encrypt(lines, to)
	if err != nil {
		return nil, err
	}
	if _, err = w.Write(text); err != nil {
		return nil, err
	}
	if err = errors.Join(w.Close(), lines.Close()); err != nil {
		return nil, err
	}
	return file.Bytes(), nil
}

// OpenKey decrypts the file of a signing key.
func (p Passphrase) OpenKey(_ string, file []byte) ([]byte, error) {
	id, err := age.NewScryptIdentity(string(p))
	if err != nil {
		return nil, fmt.Errorf("passphrase: %w", err)
	}
	id.SetMaxWorkFactor(mostWorkFactor)
	r, err := age.Decrypt(armor.NewReader(bytes.NewReader(file)), id)
	var none *age.NoIdentityMatchError
	if errors.As(err, &none) {
		if len(none.StanzaTypes) == 1 && none.StanzaTypes[0] == "scrypt" {
			return nil, errors.New("the passphrase is wrong")
		}
		return nil, fmt.Errorf("the file is encrypted to a public key, not with a passphrase; decrypt it with age, then encrypt it with %w", notice.Run("graven key encrypt"))
	}
	if err == nil {
		file, err = io.ReadAll(io.LimitReader(r, 8192))
	}
	if err != nil {
		return nil, fmt.Errorf("the encrypted file is damaged; restore it from a copy: %w", err)
	}
	return file, nil
}
