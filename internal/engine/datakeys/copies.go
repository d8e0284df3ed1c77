package datakeys

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/record/retention"
)

// KeyBackupState is the file that marks a vault's folder as a key backup, which is encrypted to a recovery key.
const KeyBackupState = "state"

// Copy is what this machine knows of one backup of its keyring.
type Copy struct {
	retention.KeyringBackup
	// ID is set for a key backup, which does not depend on the master key. It tells apart the disks of one mount point.
	ID string `json:"id,omitempty"`
	// Continuous says that a server keeps the backup up to date.
	Continuous bool `json:"continuous,omitempty"`
	// Ahead says that the backup marks keys as shredded which this keyring still has.
	Ahead bool `json:"ahead,omitempty"`
}

// Outdated reports whether the master key or its protection has changed since the backup, which depends on both.
func (c Copy) Outdated() bool { return c.ID == "" && c.Files == 0 }

// Copies returns the known backups.
func (r *Ring) Copies() []Copy { return readJSON[[]Copy](r.Dir, backupsFile) }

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
	all := r.Copies()
	i := slices.IndexFunc(all, func(c Copy) bool { return c.Name == name })
	if i < 0 {
		i, all = len(all), append(all, Copy{})
	}
	before := all[i]
	change(&all[i])
	if all[i].Name = name; all[i] == before {
		return nil
	}
	returned := name + "#" + all[i].ID
	if before.ID != "" && before.ID != all[i].ID && !strings.HasPrefix(name, "s3://") {
		before.Name, before.Files, before.Continuous, before.Ahead = name+"#"+before.ID, 0, false, false
		all = append(all, before)
	}
	return writeJSON(r.Dir, backupsFile, slices.DeleteFunc(all, func(c Copy) bool { return c.Name == returned }))
}

// outdateCopies follows a change of the master key or its protection.
func (r *Ring) outdateCopies() error {
	backups := r.Copies()
	for i := range backups {
		if backups[i].ID == "" {
			backups[i].Files = 0
		}
	}
	return writeJSON(r.Dir, backupsFile, backups)
}

// PendingCopies describes the backups that a shred record has not reached. node names the machine that knows of them,
// and is empty for this one.
func PendingCopies(copies []Copy, seq uint64, node string) (pending []string) {
	where, there := "", ""
	if node != "" {
		where, there = fmt.Sprintf(" on node %q", node), " there"
	}
	for _, c := range copies {
		advice := "back up to it again"
		if c.Continuous {
			advice = "a server with this --key-backup removes them within seconds, so run this again"
		} else if strings.HasSuffix(c.Name, "#"+c.ID) {
			advice = "it vanished from that folder; mount it again"
		}
		if c.Shredded < seq {
			pending = append(pending, fmt.Sprintf(`the keyring backup %s of %s%s may have the keys; %s, or destroy it and run "graven keyring forget"%s`,
				c.Name, c.Time.Format(time.RFC3339), where, advice, there))
		}
	}
	return pending
}
