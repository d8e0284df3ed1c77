package restoring

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/lanes"
)

// Selection is the vaults of a backup that are to be restored.
type Selection struct {
	Names []string // a verifier key applies to the first

	named   bool     // the user chose the first
	refused []string // vaults whose name the store has given to another
}

// Select returns all vaults of a list, or only the named one with its read ledger. ok is false if the list lacks it.
func Select(list backupset.List, only string) (s Selection, ok bool) {
	if only == "" {
		return Selection{Names: list}, true
	}
	s = Selection{Names: []string{only}, named: true}
	if ledger := only + base.ReadsSuffix; slices.Contains(list, ledger) {
		s.Names = append(s.Names, ledger)
	}
	return s, slices.Contains(list, only)
}

// accompanies reports whether name is the read ledger of a selected vault.
func (s *Selection) accompanies(name string) bool {
	of, isLedger := strings.CutSuffix(name, base.ReadsSuffix)
	return isLedger && slices.Contains(s.Names, of)
}

// Blocked reports whether the first vault is in use in a store with the present vaults. If an earlier run may have
// restored it, the restore of that vault finds out.
func (s *Selection) Blocked(store *store.Store, present []string) bool {
	first := s.Names[0]
	info := store.Identify(first)
	renamedMirror := info.Mirror && info.Name != first
	return slices.Contains(present, first) && !s.accompanies(first) && !info.Restored && !renamedMirror
}

// Options returns the options for one vault. The restore describes the vault's backup in *backup.
func (s *Selection) Options(name, vkey string, saved *backup.Info) backup.RestoreOptions {
	o := backup.RestoreOptions{Resume: true, Accept: func(info backup.Info) error {
		*saved = info
		if of, isLedger := strings.CutSuffix(name, base.ReadsSuffix); isLedger && slices.Contains(s.refused, of) {
			return fmt.Errorf("%w: this read ledger does not belong to the store's vault %q", base.ErrConflict, of)
		}
		return nil
	}}
	if name == s.Names[0] {
		o.VKey = vkey
	}
	// A mirror that is chosen with --vault gets the name in its first record, so that it can replace a lost source.
	if !s.named || lanes.IsCopy(name) {
		o.StoredAs = name
	}
	return o
}

// Outcome is what the error of one vault means for the restore.
type Outcome int

// The outcomes.
const (
	Failed     Outcome = iota
	LedgerKept         // the store already has this read ledger
	VaultKept          // the store uses this vault, which was not compared with the backup
)

// Judge decides whether an error fails a vault. present describes what the store has under its name.
func (s *Selection) Judge(name string, err error, backup backup.Info, present vaultdir.VaultInfo) Outcome {
	switch same := present.ID == backup.ID; {
	case !errors.Is(err, base.ErrVaultExists):
		return Failed
	case same && s.accompanies(name):
		return LedgerKept
	case same && name != s.Names[0] && !present.Restored:
		return VaultKept
	}
	s.refused = append(s.refused, name)
	return Failed
}

// Redundant reports whether a run that has restored nothing new should fail. first is its first vault.
func (r *Run) Redundant(first string, present []string) bool {
	// A script that restores vault by vault finds that the backup of the default vault has brought the others.
	cameAlong := len(r.List) <= 1 && len(present) > 1 && first != "main"
	return r.Keys == nil && !cameAlong
}
