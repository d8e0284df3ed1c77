package restoring

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age/armor"

	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/format/storepath"
)

// givenKey is a file of --key.
type givenKey struct {
	file, vkey string
	fits       bool
}

// AddKey adds a file with a saved signing key to those that the drill tests.
func (r *Run) AddKey(ctx context.Context, file string) error {
	vkey, err := r.verifierOf(ctx, file)
	if err == nil {
		r.Drill.given = append(r.Drill.given, &givenKey{file: file, vkey: vkey})
	}
	return err
}

// ErrNoSigningKey means that a file holds something else than a signing key.
var ErrNoSigningKey = errors.New("it is not the signing key of a vault")

// verifierOf derives the verifier key from a file with a signing key, which may be encrypted. It signs nothing.
func (r *Run) verifierOf(ctx context.Context, file string) (string, error) {
	text, err := r.Drill.ReadKey(ctx, file)
	if err != nil {
		return "", err
	}
	if strings.Contains(string(text), armor.Header) {
		if text, err = r.KeyOptions.OpenKey(filepath.Base(file), text); err != nil {
			return "", fmt.Errorf("%w: %s: %w", base.ErrPassphrase, filepath.Base(file), err)
		}
	}
	skey, _ := saved.ReadSigningKey(strings.NewReader(string(text))) // both parsers refuse the empty text
	if signer, err := proof.NewSigner(skey); err == nil {
		return signer.VKey(), nil
	}
	if cosigner, err := proof.NewCosigner(skey); err == nil {
		return cosigner.VKey(), nil
	}
	return "", ErrNoSigningKey
}

// The results of a [KeyTest].
const (
	keyFits      = "fits"
	keyNotTested = "not tested"
	keyFails     = "failed"
)

// KeyTest says whether an adoption would have a signing key of the authority in force.
type KeyTest struct {
	Role   string `json:"role"`
	VKey   string `json:"vkey"`
	Result string `json:"result"`
	Detail string `json:"detail"`
}

func (r *Run) testSigningKeys(ctx context.Context, v *vault.Vault, f *Findings) (failures error) {
	for i, vkey := range v.VKeys() {
		t := KeyTest{Role: []string{"log", "cosigner"}[min(i, 1)], VKey: vkey}
		var err error
		t.Result, t.Detail, err = r.testSigningKey(ctx, v, t, f.keyState(i))
		switch {
		case errors.Is(err, base.ErrPassphrase):
			t.Result, t.Detail = keyFails, "it is locked"
			if errors.Is(failures, base.ErrPassphrase) {
				err = nil
			}
		case err != nil:
			t.Result, t.Detail = keyFails, err.Error()
		case t.Result == keyFails:
			err = loss("the %s's signing key: %s", t.Role, t.Detail)
		}
		f.Lines = append(f.Lines, notice.Sprintf("%s key %s: %s", t.Role, t.Result, t.Detail))
		f.KeyTests, failures = append(f.KeyTests, t), errors.Join(failures, err)
	}
	return failures
}

// testSigningKey looks for a key where an adoption would. state is empty unless a key backup with signing keys has the vault.
func (r *Run) testSigningKey(ctx context.Context, v *vault.Vault, t KeyTest, state keybackup.KeyState) (result, detail string, _ error) {
	file, given := "meta/keys/priv/"+t.Role+".skey", ""
	for _, key := range r.Drill.given {
		if key.vkey == t.VKey {
			key.fits, given = true, key.file
		}
	}
	switch vkey, err := r.verifierOf(ctx, r.Drill.file(v.Name(), file)); {
	case vkey == t.VKey && state == keybackup.KeyInstalled:
		return keyFits, "it is in the key backup", nil
	case vkey == t.VKey:
		return keyFits, "it is in the backup", nil
	case err == nil, errors.Is(err, ErrNoSigningKey):
		return keyFails, "the backup's file " + file + " does not hold the key in force", nil
	case !errors.Is(err, fs.ErrNotExist):
		return "", "", err
	case given != "":
		return keyFits, "it is in " + given, nil
	}
	needed := t.Role == "log" || signedCheckpoint(v, t.VKey) // a vault may have been written without its cosigner
	if signer := r.KeyOptions.Signer; signer != nil {
		if listed, err := signer.VKeys(); err != nil || slices.Contains(listed, t.VKey) {
			return keyFits, "the signer lists it", err
		}
		if needed || state == keybackup.KeyHeld {
			return keyFails, "neither the backups nor the signer have it", nil
		}
	}
	result = keyFails
	if r.LedgerOnly || !needed {
		result = keyNotTested
	}
	switch {
	case state == keybackup.KeyHeld:
		return result, "a signer or a device holds it; test it with --signer-socket", nil
	case state == keybackup.KeyMissing:
		return result, "the key backup lacks the key in force; back up the keys again", nil
	case r.HasKeys && r.Keys == nil:
		return result, "the keys in the backup are encrypted; test them with --recovery-key FILE", nil
	}
	return result, "the backup does not hold it; name a key backup with --key-backup, or your own copy with --key FILE", nil
}

// signedCheckpoint reports whether a key has signed the checkpoint that a vault was restored with.
func signedCheckpoint(v *vault.Vault, vkey string) bool {
	note, _ := v.Ledger().Dir.ReadFile(storepath.Checkpoint, vaultdir.MaxCheckpoint) // the restore has verified both
	key, _ := proof.ParseVKey(vkey)
	_, err := proof.SignedBy(note, key)
	return err == nil
}
