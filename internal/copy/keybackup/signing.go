package keybackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
)

// KeyState says where the private part of a signing key is.
type KeyState string

// The states of signing keys.
const (
	KeySaved     KeyState = "saved"     // in the backup; a restore installs it only in a vault that awaits adoption
	KeyInstalled KeyState = "installed" // taken from the backup
	KeyPresent   KeyState = "present"   // in the vault already
	KeyHeld      KeyState = "held"      // by a signer or a device
	KeyMissing   KeyState = "missing"
)

// SigningKey is a key of the authority in force. In a list, the log's key is first, and the cosigner's second.
type SigningKey struct {
	VKey  string   `json:"vkey"`
	State KeyState `json:"state"`
}

// DescribeKeys returns a line for each key.
func DescribeKeys(keys []SigningKey) (lines []string) {
	for i, k := range keys {
		lines = append(lines, "the "+keyFiles[i].role+"'s signing key "+map[KeyState]string{
			KeySaved:     "is in the key backup",
			KeyInstalled: "was installed",
			KeyPresent:   "is in the vault already",
			KeyHeld:      "is held by a signer or a device, which needs its own backup",
			KeyMissing:   "is not in the key backup",
		}[k.State])
	}
	return lines
}

var keyFiles = [...]struct{ role, next, current string }{
	{"log", vaultdir.NextLogKey, vaultdir.LogKey},
	{"cosigner", vaultdir.NextCosignerKey, vaultdir.CosignerKey},
}

// privateKey returns the private part of an authority's key from the vault's files, or "". It reads them in the order
// in which a rotation moves a key.
func privateKey(v *vault.Vault, i int, vkey string) (string, error) {
	l := v.Ledger()
	for _, name := range []string{keyFiles[i].next, keyFiles[i].current} {
		text, err := l.Dir.ReadFile(name, MaxKeyFile)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return "", err
		}
		if skey, err := l.Options.ReadKey(name, text); err != nil || signingkeys.Matches(proof.KeyPair{SKey: skey, VKey: vkey}) {
			return skey, err
		}
	}
	return "", nil
}

// held reports whether the vault's signer has a key.
func held(v *vault.Vault, vkey string) (bool, error) {
	signer := v.Ledger().Options.Signer
	if signer == nil {
		return false, nil
	}
	have, err := signer.VKeys()
	return slices.Contains(have, vkey), err
}

// saveSigningKeys saves the keys in force. The files of earlier keys stay, for earlier backups of the ledger.
func (s *saver) saveSigningKeys(ctx context.Context, w *ledger.View) error {
	if s.v.Mirror() == "" {
		for i, vkey := range w.Authority().Vkeys {
			key := SigningKey{VKey: vkey}
			if err := s.update(ctx, signingFile(vkey), func(f *file) (err error) {
				if !f.intact && (f.tag != "" || s.signed[w.Authority().Number] && i == 0) {
					s.saved.Repaired++
				}
				key.State, err = s.refreshSigningKey(i, vkey, f)
				return err
			}); err != nil {
				return fmt.Errorf("the %s's signing key: %w", keyFiles[i].role, err)
			}
			if s.saved.SigningKeys = append(s.saved.SigningKeys, key); i == 0 && key.State == KeyMissing { // a vault works without its cosigner
				return fmt.Errorf("%w: the log's signing key was not saved, because %s does not hold it; if a signer does, pass --signer-socket", base.ErrReadOnly, vaultdir.LogKey)
			}
		}
	}
	s.signed[w.Authority().Number] = true
	return nil
}

func (s *saver) refreshSigningKey(i int, vkey string, f *file) (KeyState, error) {
	if f.intact && s.to.sealed(f.line) {
		return KeySaved, nil
	}
	skey, err := privateKey(s.v, i, vkey)
	switch {
	case err != nil:
		return "", err
	case skey != "" && f.intact && s.unreadable != nil:
		return KeySaved, nil
	case skey != "":
		f.line, err = s.to.seal([]byte(skey + "\n"))
		f.rest, f.intact = vkey+"\n", true
		return KeySaved, err
	case f.intact && f.line == heldLine:
		return KeyHeld, nil
	}
	if is, err := held(s.v, vkey); !is {
		return KeyMissing, err
	}
	f.line, f.rest, f.intact = heldLine, vkey+"\n", true
	return KeyHeld, nil
}
