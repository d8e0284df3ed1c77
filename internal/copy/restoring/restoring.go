// Package restoring makes the decisions of a restore and of its drill: which vaults to restore, which keys each one gets,
// and what counts as a loss. It prints nothing and reads no flags.
//
// The caller selects vaults with [Select], and restores each with [backup.Restore]. Keys follow the ledgers,
// because a server saves keys before their records:
//
//	found, err := run.Complete(ctx, vault) // for each restored vault
//	absent := run.AbsentVaults(ctx, store, failed)
//
// A drill takes the same steps in a [TempStore], and then tests the keys. A shortfall fails both.
package restoring

import (
	"errors"
	"fmt"
	"os"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// Run is one restore. It is not safe for concurrent use.
type Run struct {
	Source  string         // a folder, a file or the URL of an archive
	List    backupset.List // empty: the backup has a single vault
	Archive *archive.Saved // nil unless the source is an archive
	Bucket  string         // of Archive; empty for a download
	Earlier bool           // an earlier backup than the newest was asked for
	Rewound []string       // vaults whose newest records were skipped on purpose
	Salvage bool
	// LedgerOnly says that keys are neither taken nor missed.
	LedgerOnly bool

	Keys       *KeyBackup   // may be nil
	HasKeys    bool         // the source is a folder with a key backup in it
	KeyOptions base.Options // open and protect the keys
	Passphrase bool         // one was given
	TempDir    string       // the parent of temporary stores; empty for the system's
	Drill      *Drill       // nil for a real restore
}

// ErrLoss means that the backups lack something that they should hold.
var ErrLoss = errors.New("the backups are incomplete")

// LossError says what the backups lack, and what to do. It matches [ErrLoss].
type LossError string

func (e LossError) Error() string { return string(e) }
func (LossError) Unwrap() error   { return ErrLoss }

// Advice is empty, so that no general advice follows the message.
func (LossError) Advice() notice.Notice { return notice.Notice{} }

func loss(format string, args ...any) error { return LossError(fmt.Sprintf(format, args...)) }

// Findings are what [Run.Complete] has learned about one vault.
type Findings struct {
	Lines      []notice.Notice // describe the vault and its keys
	Warnings   []notice.Notice
	Shortfalls []notice.Notice
	Removed    bool                 // the vault was removed after the backup, or in it
	Taken      *keybackup.Restored  // nil unless a key backup with a recovery key has the vault
	Installed  bool                 // keys were written that only a passphrase can protect
	Inventory  *retention.Inventory // nil if the vault has no encrypted classes

	// Only in a drill:
	Newest     time.Time // of the newest record
	KeyTests   []KeyTest
	Conclusion []string // the lines after those of the inventory
}

func (f *Findings) shortfall(format string, args ...any) {
	f.Shortfalls = append(f.Shortfalls, notice.Backup.Sprintf(format, args...))
}

// LogKey returns the state of the log's signing key, which is empty if the key backup says nothing about it.
func (f *Findings) LogKey() keybackup.KeyState { return f.keyState(0) }

func (f *Findings) keyState(i int) keybackup.KeyState {
	if f.Taken == nil || i >= len(f.Taken.SigningKeys) {
		return ""
	}
	return f.Taken.SigningKeys[i].State
}

func countValues[N int | uint64](n N) string {
	if n == 1 {
		return "1 value"
	}
	return fmt.Sprintf("%d values", n)
}

func isMirror(v *vault.Vault) bool { return v.Status().Mirror != "" }

func isDirectory(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}
