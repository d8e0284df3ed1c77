package datakeys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"graven/internal/format/backupwire"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

// KeyBackupState is the file that marks a vault's folder as a key backup, which is encrypted to a recovery key.
const KeyBackupState = "state"

// Copy is what this machine knows of one backup of its keyring.
type Copy struct {
	retention.KeyringBackup
	// ID is set for a key backup, which does not depend on the master key. It tells apart the disks of one mount point.
	ID string `json:"id,omitempty"`
	// Continuous says that this process keeps the backup up to date. It is not stored.
	Continuous bool `json:"continuous,omitempty"`
	// InBackup says that it is the folder of the keys in a backup of the ledger, which "graven backup" updates.
	InBackup bool `json:"inBackup,omitempty"`
	// Ahead says that the backup marks keys as shredded which this keyring still has.
	Ahead bool `json:"ahead,omitempty"`
	// Writer is the copy that made this note. Foreign says that another one owns the backup, and Shared that several write to it.
	Writer  Writer `json:"writer,omitzero"`
	Foreign bool   `json:"foreign,omitempty"`
	Shared  bool   `json:"shared,omitempty"`
	// CopiedNode says that the reason is [History.CopiedNode].
	CopiedNode bool `json:"copiedNode,omitempty"`
	// Succeeded is the folder of the former owner, if the last backup has replaced that owner without being asked to.
	Succeeded string `json:"succeeded,omitempty"`
	// Seen is the owner's root at the last restore from the backup, and Refused is [Source.Refused] of that restore.
	Seen    string `json:"seen,omitempty"`
	Refused string `json:"refused,omitempty"`
	// Unreadable is the error of a note that exists and cannot be read. The copy then stands for the backups in that note.
	Unreadable string `json:"unreadable,omitempty"`
}

// Warnings returns what an operator must do about a backup.
func (c Copy) Warnings() (warnings []notice.Notice) {
	backup := "the keyring backup " + c.Name
	if c.Unreadable != "" {
		warnings = append(warnings, notice.KeyBackup.Of("a note of keyring backups cannot be read: "+c.Unreadable+unreadableAdvice))
	}
	if c.Ahead {
		warnings = append(warnings, notice.KeyBackup.Of(backup+` marks keys as shredded that this keyring still has; run "`, notice.Run("graven keyring restore"), `" with it to erase them here too`))
	}
	if c.Refused != "" {
		warnings = append(warnings, notice.KeyBackup.Of(backup+": "+c.Refused+`; if it is another copy's backup, run "`, notice.Run("graven keyring forget"), `" with it`))
	}
	if c.Succeeded != "" && c.InBackup {
		warnings = append(warnings, notice.KeyBackup.Of("this copy has taken over "+backup+" from the one in "+c.Succeeded+", which is no longer there; "+
			"if that one was only moved and is in service, repeat its backup with --take-over"))
	} else if c.Succeeded != "" {
		warnings = append(warnings, notice.KeyBackup.Of("this copy has taken over "+backup+" from the one in "+c.Succeeded+", which is no longer there; "+
			`if that one was only moved and is in service, run "`, notice.Run("graven keyring backup --take-over"), `" on it`))
	}
	if c.CopiedNode {
		warnings = append(warnings, notice.KeyBackup.Of("only other nodes remove shredded keys from "+backup+", because "+backupwire.CopiedNodeAdvice))
	} else if c.Shared {
		warnings = append(warnings, notice.KeyBackup.Of(backup+" is also that of another copy of this vault, so no new shred reaches it; ", c.TakeOverAdvice()))
	}
	return warnings
}

// Finder searches a key backup, which may be in a bucket or outside a tenant's sandbox.
type Finder struct {
	Name    string
	Batches func(context.Context) (map[BatchID]bool, error)
}

// keyBackupNotes has a file for each key backup. A server rewrites its own often, and must not undo what a command has
// just noted.
const keyBackupNotes = "backups"

func (c Copy) file() string {
	return keyBackupNotes + "/" + record.IDOf([]byte(c.Name)).Hex()[:32] + ".json"
}

const unreadableAdvice = "; if root has written it, give it to the store's owner with chown"

func readCopies(dir fsx.Dir) []Copy {
	copies, err := readNote[[]Copy](dir, backupsFile)
	noteFailure := func(name string, err error) {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			copies = append(copies, Copy{KeyringBackup: retention.KeyringBackup{Name: "noted in " + name}, Unreadable: err.Error()})
		}
	}
	noteFailure(backupsFile, err)
	files, err := dir.ReadDir(keyBackupNotes)
	noteFailure(keyBackupNotes, err)
	for _, f := range files {
		c, err := readNote[Copy](dir, keyBackupNotes+"/"+f.Name)
		if noteFailure(keyBackupNotes+"/"+f.Name, err); c.ID != "" {
			copies = append(copies, c)
		}
	}
	return copies
}

// Copies returns the known backups.
func (r *Ring) Copies() []Copy {
	copies, served := readCopies(r.Dir), r.served.Load()
	for i := range copies {
		copies[i].Continuous = served != nil && *served == copies[i].Name
		copies[i].Foreign = copies[i].Foreign || r.isInherited(copies[i])
	}
	return copies
}

// isInherited reports whether a note dates from before the vault's folder was copied or adopted.
func (r *Ring) isInherited(c Copy) bool {
	if c.Writer.Line == "" || r.Ledger == nil {
		return false
	}
	me, err := r.Ledger.History()
	return err == nil && !me.Is(c.Writer)
}

// Copy returns what is known of one backup, or the zero value.
func (r *Ring) Copy(name string) Copy {
	for _, c := range r.Copies() {
		if c.Name == name {
			return c
		}
	}
	return Copy{}
}

// NoteCopy changes what is known of a backup, or adds it. If a folder gets another ID, the earlier backup may be on a
// disk that is no longer mounted. It stays known as NAME#ID until it returns or is forgotten.
func (r *Ring) NoteCopy(name string, change func(*Copy)) error {
	r.files.Lock()
	defer r.files.Unlock()
	return r.noteCopy(name, change)
}

func (r *Ring) noteCopy(name string, change func(*Copy)) error {
	if r.closed {
		return errClosed
	}
	before := r.Copy(name)
	now := before
	change(&now)
	if now.Name = name; now.Continuous {
		r.served.Store(&name)
	}
	if now == before {
		return nil
	}
	if before.ID != "" && before.ID != now.ID && !strings.HasPrefix(name, "s3://") {
		vanished := before
		vanished.Name, vanished.Files = name+"#"+before.ID, 0
		if err := r.storeCopy(vanished); err != nil {
			return err
		}
	}
	if err := r.storeCopy(now); err != nil || before.ID == now.ID {
		return err
	}
	if before.ID == "" || now.ID == "" { // the other kind of note
		return r.dropCopy(before)
	}
	return r.dropCopy(r.Copy(name + "#" + now.ID))
}

// changeCopies rewrites backupsFile. It never replaces notes that it cannot read.
func (r *Ring) changeCopies(change func([]Copy) []Copy) error {
	copies, err := readNote[[]Copy](r.Dir, backupsFile)
	if err != nil {
		return fmt.Errorf("%w%s", err, unreadableAdvice)
	}
	return writeJSON(r.Dir, backupsFile, change(copies))
}

// othersIn returns the copies with another name.
func (c Copy) othersIn(copies []Copy) []Copy {
	return slices.DeleteFunc(copies, func(other Copy) bool { return other.Name == c.Name })
}

func (r *Ring) storeCopy(c Copy) error {
	if c.Continuous = false; c.ID != "" {
		return writeJSON(r.Dir, c.file(), c)
	}
	return r.changeCopies(func(copies []Copy) []Copy { return append(c.othersIn(copies), c) })
}

func (r *Ring) dropCopy(c Copy) error {
	switch {
	case c.Name == "":
		return nil
	case c.ID != "":
		return r.Dir.Discard(c.file())
	}
	return r.changeCopies(c.othersIn)
}

// outdateCopies follows a change of the master key or its protection, on which key backups do not depend.
func (r *Ring) outdateCopies() error {
	return r.changeCopies(func(copies []Copy) []Copy {
		for i := range copies {
			copies[i].Files = 0
		}
		return copies
	})
}

// PendingCopies describes the backups that a shred record has not reached. node names the machine that knows of them,
// and is empty for this one.
func PendingCopies(copies []Copy, seq uint64, node string) (pending []notice.Notice) {
	where, there := "", ""
	if node != "" {
		where, there = fmt.Sprintf(" on node %q", node), " there"
	}
	for _, c := range copies {
		if c.Unreadable != "" {
			pending = append(pending, notice.Copies.Sprintf("unknown keyring backups may have the keys, because their note%s cannot be read: %s%s", where, c.Unreadable, unreadableAdvice))
			continue
		}
		orDestroy := notice.Of(`, or destroy it and run "`, notice.Run("graven keyring forget"), `"`)
		advice := notice.Of("back up to it again", orDestroy)
		switch {
		case c.InBackup && node == "" && (c.hasVanished() || !c.CopiedNode && !c.Foreign && !c.Shared):
			advice = c.updateAdvice()
		case c.hasVanished():
			advice = notice.Of("it vanished from that folder; mount it again", orDestroy)
		case c.CopiedNode:
			advice = notice.Of("only other nodes remove them, because " + backupwire.CopiedNodeAdvice)
		case c.Foreign, c.Shared:
			advice = notice.Of("another copy of this vault uses it; ", c.TakeOverAdvice())
		case c.Continuous:
			advice = notice.Of("the server removes them within seconds if it can reach the backup, so run this again", orDestroy)
		}
		if c.Shredded < seq {
			pending = append(pending, notice.Copies.Sprintf("the keyring backup %s of %s%s may have the keys; %s%s",
				c.Name, c.Time.Format(time.RFC3339), where, advice, there))
		}
	}
	return pending
}
