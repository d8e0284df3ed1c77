package datakeys

// This file has the advice about a key backup that "graven backup" keeps inside a backup of the ledger.

import (
	"path/filepath"
	"strings"

	"graven/internal/format/notice"
	"graven/internal/format/shellword"
)

// RecoveryKeyFile is the file at the top of a store that has the public recovery keys of "graven backup".
const RecoveryKeyFile = "recovery-key.json"

// BackupCommand returns the command that updates a backup with [Copy.InBackup].
func (c Copy) BackupCommand() notice.Notice {
	return notice.Run("graven backup %s", shellword.Quote(filepath.Dir(c.Name)))
}

// TakeOverCommand is [Copy.BackupCommand] for a backup that belongs to another copy of the vault.
func (c Copy) TakeOverCommand() notice.Notice { return notice.Run("%s --take-over", c.BackupCommand()) }

// TakeOverAdvice is the variable of that name, with the command for this backup.
func (c Copy) TakeOverAdvice() notice.Notice {
	if !c.InBackup {
		return TakeOverAdvice
	}
	return notice.Of("a test copy needs a backup folder of its own; only if this is the store in service, run: ", c.TakeOverCommand())
}

// updateAdvice says how a shred reaches a backup with [Copy.InBackup].
func (c Copy) updateAdvice() notice.Notice {
	first := "to remove them, run"
	if c.hasVanished() {
		first = "another disk has taken its place; to remove them, mount its disk there again, and run"
	}
	return notice.Sprintf(`if you have destroyed that copy, run "%s"; %s: %s`, notice.Run("graven keyring forget %s", shellword.Quote(c.Name)), first, c.BackupCommand())
}

func (c Copy) hasVanished() bool { return strings.HasSuffix(c.Name, "#"+c.ID) }

// SaveCommand returns the command that saves the newest keys. knowsKey says that the store has a [RecoveryKeyFile].
func SaveCommand(copies []Copy, knowsKey bool) notice.Notice {
	var newest Copy
	for _, c := range copies {
		if c.InBackup && !c.Foreign && !c.Time.Before(newest.Time) { // a test copy must not be sent to its original's backup
			newest = c
		}
	}
	switch {
	case !knowsKey:
		return notice.Run("graven backup DIR --recovery-key PUBLIC_KEY_FILE")
	case newest.InBackup:
		return newest.BackupCommand()
	}
	return notice.Run("graven backup DIR")
}
