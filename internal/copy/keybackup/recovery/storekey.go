package recovery

// This file keeps the public recovery keys that "graven backup" encrypts to. Unlike the other notes, this one decides what
// a backup contains, so a file that cannot be understood is an error.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
)

// KeyFile is the name of the note, at the top of a store.
const KeyFile = datakeys.RecoveryKeyFile

type keyNote struct {
	Version    int      `json:"version"`
	PublicKeys []string `json:"publicKeys"`
}

func topOf(disk fsx.Disk) fsx.Dir {
	return fsx.NewDir(disk, fsx.Rules{{Pattern: KeyFile, Verbs: fsx.Replace | fsx.Discard}, {Pattern: BackedUpFile, Verbs: fsx.Replace}})
}

func storeTop(s *store.Store) fsx.Dir { return topOf(s.Host().Disk) }

func readKeyNote(top fsx.Dir) ([]string, error) {
	text, err := top.ReadFile(KeyFile, 1<<20)
	var note keyNote
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("the store's recovery key cannot be read: %w", err)
	case json.Unmarshal(text, &note) != nil, note.Version < 1, note.Version == 1 && len(note.PublicKeys) == 0:
		return nil, fmt.Errorf("%w: the store's file %s does not hold its recovery key", base.ErrDamaged, KeyFile)
	case note.Version > 1:
		return nil, fmt.Errorf("%w: the store's file %s has version %d; use a newer release", base.ErrUnsupported, KeyFile, note.Version)
	}
	return note.PublicKeys, nil
}

// PublicKeys returns the recovery keys that a store knows, or nil.
func PublicKeys(s *store.Store) ([]string, error) { return readKeyNote(storeTop(s)) }

// SetPublicKeys replaces them durably. Without keys, the store forgets them.
func SetPublicKeys(s *store.Store, keys []string) error {
	if len(keys) == 0 {
		if err := storeTop(s).Discard(KeyFile); err != nil {
			return err
		}
		return s.Host().Disk.SyncDir(".")
	}
	text, err := json.Marshal(keyNote{1, keys})
	if err != nil {
		return err
	}
	return storeTop(s).Replace(KeyFile, append(text, '\n'))
}

// KnowsKey reports whether a vault's store knows a recovery key.
func KnowsKey(v *vault.Vault) (bool, error) {
	keys, err := readKeyNote(topOf(v.Ledger().Host.Disk))
	return len(keys) > 0, err
}

// SaveCommand returns the command that saves a vault's keys with its ledger.
func SaveCommand(v *vault.Vault) notice.Notice {
	knows, _ := KnowsKey(v) // the command for an unknown key also replaces a damaged note
	return datakeys.SaveCommand(v.Ledger().DataKeys.Copies(), knows)
}

// TakeOverCommands returns a command for each backup of the ledger whose keys belong to another copy of the vault.
func TakeOverCommands(v *vault.Vault) (commands []notice.Notice) {
	for _, c := range v.Ledger().DataKeys.Copies() {
		if c.InBackup && c.Foreign {
			commands = notice.Add(commands, c.TakeOverCommand())
		}
	}
	return commands
}
