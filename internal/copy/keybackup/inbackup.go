package keybackup

// This file is about the key backup inside a backup of the ledger, and the recovery keys that a store knows for it.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
)

// Subfolder is the folder of a ledger's backup that holds the key backup of all its vaults.
const Subfolder = "keys"

// InBackup returns the directory of the keys in a backup of the ledger, and whether the backup has them.
func InBackup(dir string) (keys string, found bool) {
	keys = filepath.Join(dir, Subfolder)
	_, noManifest := os.Stat(filepath.Join(dir, "backup.txt"))
	info, err := os.Stat(keys)
	return keys, noManifest == nil && err == nil && info.IsDir()
}

// InFolder returns the place of the keys in a backup of the ledger. dir is an absolute path.
func InFolder(dir string) Place { return folder(filepath.Join(dir, Subfolder)) }

func isInBackup(p Place) bool {
	f, is := p.(folder)
	if !is {
		return false
	}
	keys, found := InBackup(filepath.Dir(string(f)))
	return found && keys == string(f)
}

// ErrRotated means that a backup of the ledger ends before a rotation, and so needs signing keys that the vault no longer has.
var ErrRotated = fmt.Errorf("%w: the vault's authority changed while its ledger was copied; run the backup again", base.ErrBusy)

// SaveInBackup is [Save] for the place that [InBackup] names. The ledger there is about to have size records, and the
// vault must have been opened after they were read. A key is durable before its first use, so the keys then cover them.
func SaveInBackup(ctx context.Context, v *vault.Vault, place Place, to Recipients, size uint64) (Saved, error) {
	saved, err := Save(ctx, v, place, to)
	if err != nil {
		advice := datakeys.Copy{InBackup: true}
		advice.Name = place.String()
		return saved, notice.Replace(err, datakeys.TakeOverAdvice, advice.TakeOverAdvice())
	}
	if v.View().Authority().Seq >= size {
		return saved, ErrRotated
	}
	return saved, nil
}

// PublicKeys returns the keys as text, sorted. There are none for the zero value.
func (r Recipients) PublicKeys() (texts []string) {
	for _, key := range r.keys {
		texts = append(texts, fmt.Sprint(key))
	}
	slices.Sort(texts)
	return texts
}

// Known returns the recovery keys that a store knows, or the zero value.
func Known(s *store.Store) (Recipients, error) {
	texts, err := recovery.PublicKeys(s)
	if err != nil || len(texts) == 0 {
		return Recipients{}, err
	}
	to, err := ParseRecipients([]byte(strings.Join(texts, "\n")))
	if err != nil {
		return Recipients{}, fmt.Errorf("%w: the store's file %s has something else than a public recovery key", base.ErrDamaged, recovery.KeyFile)
	}
	to.ofStore = true
	return to, nil
}

// Choose returns the recovery keys for a backup of a store, given those that the user has named, if any. They must not
// leave out a key that the store knows, unless they are all known.
func Choose(s *store.Store, given Recipients) (Recipients, error) {
	known, err := Known(s)
	switch {
	case given.ids == "", errors.Is(err, base.ErrUnsupported), err == nil && known.includes(given.ids):
		return known, err
	case !given.includes(known.ids):
		return Recipients{}, fmt.Errorf("%w: --recovery-key leaves out %s, which the store knows; name both keys to add one, or replace the store's key with: "+
			"%w", ErrDropsKey, strings.Join(known.PublicKeys(), ", "), notice.Run("graven backup --forget-recovery-key --recovery-key PUBLIC_KEY_FILE"))
	}
	given.ofStore = true
	return given, nil
}

// Remember makes a store know recovery keys. It returns those that it knew before and no longer knows.
func Remember(s *store.Store, to Recipients) (dropped []string, changed bool, err error) {
	before, unusable := Known(s)
	if errors.Is(unusable, base.ErrUnsupported) {
		return nil, false, unusable
	}
	if unusable == nil && before.ids == to.ids {
		return nil, false, nil
	}
	now := to.PublicKeys()
	if err := recovery.SetPublicKeys(s, now); err != nil {
		return nil, false, fmt.Errorf("the store's recovery key was not changed: %w", err)
	}
	return slices.DeleteFunc(before.PublicKeys(), func(key string) bool { return slices.Contains(now, key) }), true, nil
}

// RecipientsOf returns the public halves of those private keys that the vaults of a backup are encrypted to. It takes no
// public key from the backup itself, because anyone who can write there could then have the next backup encrypted to a
// key of their own.
func RecipientsOf(ctx context.Context, place Place, ids Identities, vaults []Vault) (Recipients, error) {
	used := map[string]bool{}
	for _, v := range vaults {
		f, err := vaultFiles{place, v.ID}.read(ctx, datakeys.KeyBackupState)
		if err != nil {
			return Recipients{}, err
		}
		if st := stateOf(f); v.Removed == 0 && ids.among(st.Recipients) {
			for id := range strings.SplitSeq(st.Recipients, ",") {
				used[id] = true
			}
		}
	}
	texts := slices.DeleteFunc(ids.publicKeys(), func(public string) bool {
		return len(used) > 0 && !used[fingerprint(public)] // every state may be lost
	})
	return ParseRecipients([]byte(strings.Join(texts, "\n")))
}

func (ids Identities) publicKeys() (texts []string) {
	for _, id := range ids {
		if public := publicHalf(id); public != "" {
			texts = append(texts, public)
		}
	}
	return texts
}

func publicHalf(id age.Identity) string {
	switch id := id.(type) {
	case *age.X25519Identity:
		return id.Recipient().String()
	case *age.HybridIdentity:
		return id.Recipient().String()
	}
	return ""
}
