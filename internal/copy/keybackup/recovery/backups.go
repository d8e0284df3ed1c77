package recovery

import (
	"time"

	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

const backupFile = "meta/host/last-backup"

// The kinds of a [Backup].
const (
	Copied   = "copy"    // by a command on this machine
	Sent     = "sent"    // to a client, which may not have kept it
	Archived = "archive" // by a server, to its bucket
)

// Backup is a complete backup of a vault's ledger, as it was when it was made.
type Backup struct {
	Kind string    `json:"kind"`
	Size uint64    `json:"size"` // records; 0 if that is not known
	Time time.Time `json:"time"` // zero if it is not known
}

// NoteBackup records that a backup has a vault's first size records.
func NoteBackup(v *vault.Vault, kind string, size uint64) error {
	return noteBackup(dirOf(v), Backup{kind, size, v.Ledger().Host.Now().UTC()})
}

// NoteCopy is [NoteBackup] for a command that has not opened the vault.
func NoteCopy(s *store.Store, name string, size uint64, now time.Time) error {
	return noteBackup(s.VaultDir(name), Backup{Copied, size, now.UTC()})
}

// keepsNotes is false for a vault that is itself a backup or a plain copy.
func keepsNotes(dir fsx.Dir) (bool, error) {
	if _, err := dir.Stat(hostFolder); err != nil {
		return false, err
	}
	isBackup, err := dir.Exists("backup.txt")
	return !isBackup && err == nil, err
}

func noteBackup(dir fsx.Dir, b Backup) error {
	if keeps, err := keepsNotes(dir); !keeps {
		return err
	}
	// An archive reports in every round, and an idle vault's disk should stay idle.
	if last := read[Backup](dir, backupFile); b.Size < last.Size || b.Size == last.Size && b.Kind == Archived {
		return nil
	}
	return write(dir, backupFile, b)
}

// LastBackup returns the backup with the most records that this machine knows of, or nil.
func LastBackup(v *vault.Vault) *Backup {
	dir := dirOf(v)
	b := read[Backup](dir, backupFile)
	if point := read[Note](dir, pointFile); point.Size > b.Size { // another node or an earlier release has archived it
		b = Backup{Kind: Archived, Size: point.Size}
	}
	if b.Size == 0 {
		if read[savedKeys](dir, keysFile).Files == "" {
			return nil
		}
		return &Backup{Kind: Copied} // an earlier release has noted only that a backup had the keys
	}
	b.Size = min(b.Size, v.View().Size()) // the writer may be ahead of this reader
	return &b
}

// SigningKeys reports whether the vault's files have signing keys that this process can read, and whether a backup is
// known to have those that are in force.
func SigningKeys(v *vault.Vault) (here, saved bool) {
	note, files := read[savedKeys](dirOf(v), keysFile), hashOfFiles(dirOf(v))
	return files != "", files != "" && (note.Files == files || note.VKeys == hashOf(v.View().Authority().Vkeys))
}

// HadKeyBackup reports whether a vault's keys were ever saved to a recovery key from this machine.
func HadKeyBackup(v *vault.Vault) bool { return read[savedKeys](dirOf(v), keysFile).VKeys != "" }
