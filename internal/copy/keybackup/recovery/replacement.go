package recovery

// This file notes what a vault needs to replace the recovery key of a key backup safely.

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

const recipientsFile = "meta/host/recovery-keys"

type recipientsNote struct {
	Vault  string                `json:"vault"` // its id
	Places map[string]Recipients `json:"places"`
}

// Recipients is what this machine knows of the recovery keys of one key backup.
type Recipients struct {
	// PublicKeys are those that it was given for the place. A replaced key is forgotten, so that nobody who can write
	// there can have keys encrypted to it again.
	PublicKeys []string `json:"publicKeys"`
	// Replacing has the fingerprints of the new keys while a replacement is unfinished.
	Replacing string `json:"replacing,omitempty"`
}

// RecipientsAt returns the zero value if nothing is known.
func RecipientsAt(v *vault.Vault, place string) Recipients {
	return read[recipientsNote](dirOf(v), recipientsFile).Places[place]
}

// Places returns the names of the key backups that a vault was saved to or restored from.
func Places(v *vault.Vault) []string {
	return slices.Collect(maps.Keys(read[recipientsNote](dirOf(v), recipientsFile).Places))
}

// With returns r with more keys.
func (r Recipients) With(publicKeys []string) Recipients {
	r.PublicKeys = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.PublicKeys, publicKeys))))
	return r
}

// NoteRecipients changes what [RecipientsAt] returns.
func NoteRecipients(v *vault.Vault, place string, r Recipients) error {
	n := read[recipientsNote](dirOf(v), recipientsFile)
	if old := n.Places[place]; old.Replacing == r.Replacing && slices.Equal(old.PublicKeys, r.PublicKeys) {
		return nil
	}
	if n.Places == nil {
		n.Places = map[string]Recipients{}
	}
	n.Vault, n.Places[place] = v.ID().String(), r
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return dirOf(v).Replace(recipientsFile, append(text, '\n'))
}

// Unfinished returns the places in which a replacement is unfinished, except those that the keyring has forgotten.
func Unfinished(v *vault.Vault) (places []string) {
	keys := v.Ledger().DataKeys
	for place, r := range read[recipientsNote](dirOf(v), recipientsFile).Places {
		if r.Replacing == "" {
			continue
		}
		if _, err := keys.PseudonymKey(); err != nil || keys.Copy(place).Name != "" { // without that key, it notes no places
			places = append(places, place)
		}
	}
	slices.Sort(places)
	return places
}

// LacksStoreKey returns a folder that "graven backup" has saved a vault's keys to, if no place has them under all of
// the store's recovery keys. Otherwise it returns "". Other key backups may have recovery keys of their own.
func LacksStoreKey(v *vault.Vault) (folder string) {
	l := v.Ledger()
	known, _ := readKeyNote(topOf(l.Host.Disk)) // the report on the store names a note that cannot be read
	_, noKeyring := l.DataKeys.PseudonymKey()
	for place, r := range read[recipientsNote](dirOf(v), recipientsFile).Places {
		c := l.DataKeys.Copy(place)
		switch {
		case c.Name == "" && noKeyring == nil: // forgotten
		case !slices.ContainsFunc(known, func(key string) bool { return !slices.Contains(r.PublicKeys, key) }):
			return ""
		case c.InBackup, c.Name == "" && filepath.IsAbs(place) && filepath.Base(place) == "keys": // only a keyring notes the kind
			folder = max(folder, filepath.Dir(place))
		}
	}
	return folder
}

// UnfinishedWarning is the warning for one of [Unfinished].
func UnfinishedWarning(place string) string {
	return fmt.Sprintf("the replacement of the recovery key is unfinished in %s; keep both private keys until a backup of all vaults to that place has succeeded", place)
}

// VaultsWithRecipients returns the ids of those vaults in the store of v that have [Recipients].
func VaultsWithRecipients(v *vault.Vault) (ids []string, _ error) {
	vaults := fsx.NewDir(v.Ledger().Host.Disk, nil).Sub("vaults")
	entries, err := vaults.ReadDir(".")
	for _, e := range entries {
		if id := read[recipientsNote](vaults.Sub(e.Name), recipientsFile).Vault; id != "" {
			ids = append(ids, id)
		}
	}
	return ids, err
}
