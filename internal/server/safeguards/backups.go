package safeguards

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/format/notice"
	"graven/internal/format/shellword"
)

// roundWithin is how long a round of a continuous backup, or a time stamp, may take beyond two intervals.
const roundWithin = time.Minute

const onStoresDisk = "on the file system of the store, so one failed disk loses both"

// progress returns what the server's backups have recorded: in this process, or else in the vault's folder.
func (a *assessment) progress() recovery.Progress {
	if a.Remote {
		return a.Backups
	}
	return a.point
}

func pauseOf(p recovery.Progress) time.Duration {
	return time.Duration(p.EverySeconds * float64(time.Second))
}

func (a *assessment) checkBackup() check {
	p, last := a.progress(), a.lastBackup
	byCommand := last != nil && last.Kind != recovery.Archived
	// A note may be left from a server that no longer archives, and whose work a command has taken over.
	running := a.Served && p.Ledger.Failure != ""
	replaced := !a.Remote && !running && byCommand && last.Size >= p.Ledger.Wanted
	switch {
	case a.unread.Backup != nil:
		return unreadable(a.unread.Backup)
	case p.Archive != "" && p.Follows:
		return check{state: unknown, detail: askLeader}
	case p.Archive != "" && !replaced:
		return a.checkArchive(p)
	case last == nil && a.mirror:
		return check{state: off, detail: fromSource}
	case last == nil:
		return check{state: off, detail: "none is recorded"}
	case last.Size == 0:
		return check{state: unknown, detail: "an earlier release made one, and did not record when"}
	}
	c, waiting := check{lastSuccess: last.Time, detail: "by graven backup"}, a.waitingSince(last.Size)
	overdue := a.late(waiting, 0, staleAfter)
	if !byCommand && a.point.Archive != "" {
		c.detail, overdue = "the server no longer has --archive", a.late(waiting, pauseOf(a.point), roundWithin)
	}
	if overdue {
		c.overdue = "records since " + timeText(waiting) + " are not backed up"
	}
	return c
}

func (a *assessment) checkArchive(p recovery.Progress) check {
	c := check{lastSuccess: p.Ledger.Time, detail: "archived every " + pauseOf(p).String(), cause: p.Ledger.Failure}
	if !a.Served {
		c.detail += " while a server runs"
	}
	if p.ArchiveSameDisk {
		c.detail += ", but " + onStoresDisk
	}
	if c.cause != "" {
		c.failure = "the last round failed"
	}
	covered := max(p.Ledger.Size, p.Size)
	if last := a.lastBackup; !a.Remote && last != nil && last.Kind == recovery.Archived { // also noted while the key backup hangs
		covered, c.lastSuccess = max(covered, last.Size), latest(c.lastSuccess, last.Time)
	}
	if covered == 0 {
		c.state = pending
	}
	waiting := a.waitingSince(covered)
	since := latest(waiting, c.lastSuccess) // a mirror gets records long after they were written
	if a.Cluster {                          // the previous leader may have archived more
		since = latest(since, p.Since)
	}
	if !waiting.IsZero() && a.late(since, pauseOf(p), roundWithin) {
		c.overdue = "records since " + timeText(waiting) + " are not archived"
	}
	return c
}

func (a *assessment) checkKeyBackup() check {
	if a.unread.KeyBackup != nil {
		return unreadable(a.unread.KeyBackup)
	}
	c := a.checkKeyPlaces()
	if places := recovery.Unfinished(a.vault); len(places) > 0 && c.failure == "" {
		return check{lastSuccess: c.lastSuccess, failure: "the replacement of the recovery key is unfinished", cause: "keep both private keys, and repeat the backup to " + strings.Join(places, ", ")}
	}
	if folder := recovery.LacksStoreKey(a.vault); folder != "" && c.failure == "" {
		advice := notice.Of("keep the earlier private key, and run: ", notice.Run("graven backup %s", shellword.Quote(folder)))
		return check{lastSuccess: c.lastSuccess, failure: "no backup has the store's new recovery key", cause: advice.Text, advice: advice}
	}
	return c
}

func (a *assessment) checkKeyPlaces() check {
	p, c := a.progress(), a.checkSavedKeys()
	if p.KeyBackup == "" {
		return c
	}
	if a.Remote {
		c = a.checkKeyRounds(p)
	}
	replaced := !a.Served && !a.hasUnsavedKeys() && recovery.KeysSaved(a.vault).After(p.Keys.Time)
	switch {
	case p.Keys.Failure != "" && !replaced:
		c.failure, c.cause, c.detail = "the last round failed", p.Keys.Failure, ""
	case p.Follows:
		return check{state: unknown, detail: askLeader}
	case p.SameDisk && a.Remote:
		c.detail += ", but " + onStoresDisk
	case p.SameDisk:
		c.detail = strings.TrimSuffix("the server's is "+onStoresDisk+"; "+c.detail, "; ")
	}
	return c
}

func (a *assessment) hasUnsavedKeys() bool {
	return a.report.SigningKeys == unsaved || a.report.DataKeys == unsaved
}

// checkKeyRounds judges this process's key backup, which has a round in every interval, also for an idle vault.
func (a *assessment) checkKeyRounds(p recovery.Progress) check {
	c := check{lastSuccess: p.Keys.Time, detail: "saved every " + pauseOf(p).String()}
	since := latest(c.lastSuccess, p.Since)
	switch {
	case c.lastSuccess.IsZero():
		c.state = pending
	case a.hasUnsavedKeys() && !a.Cluster: // a restart gives no new time
		since = c.lastSuccess
	}
	if !p.Follows && a.late(since, pauseOf(p), roundWithin) {
		c.overdue = "no round has succeeded since " + timeText(since)
	}
	return c
}

// checkSavedKeys compares the keys in force with the notes of their backups.
func (a *assessment) checkSavedKeys() check {
	c := check{lastSuccess: latest(recovery.KeysSaved(a.vault), a.point.Keys.Time)}
	for _, b := range a.ring.Backups {
		if b.Files > 0 {
			c.lastSuccess = latest(c.lastSuccess, b.Time)
		}
	}
	everSaved := !c.lastSuccess.IsZero() || a.report.SigningKeys == saved || recovery.HadKeyBackup(a.vault)
	switch {
	case !everSaved && a.mirror:
		c.state, c.detail = off, fromSource
	case !everSaved:
		c.state, c.detail = off, "none is recorded"
	case a.report.SigningKeys == unsaved:
		c.overdue = "the signing keys in force are not saved"
	case errors.Is(a.ringErr, fs.ErrPermission) && !a.Remote:
		c.state, c.detail = unknown, "this user cannot read the keyring, so it was not compared with its backup"
	case a.report.DataKeys == unsaved:
		c.overdue = "the newest data keys are not saved"
	case a.report.SigningKeys == elsewhere && a.unread.SigningKeys != nil:
		c.state, c.detail = unknown, "the signing keys cannot be read, so they were not compared with their backup"
	case a.report.SigningKeys == elsewhere:
		c.detail = "the signing keys are kept outside the store, and need their own backup"
	}
	return c
}

// checkDrill is never stale, because the store does not know how often drills are meant to run.
func (a *assessment) checkDrill() check {
	d, err := recovery.LastDrills(a.vault)
	switch failed, found := d.Failed(); {
	case err != nil:
		return unreadable(err)
	case d.Time.IsZero():
		return check{state: off, detail: "none is recorded"}
	case found:
		cause := strings.TrimPrefix(failed.Source+": "+failed.Failure, ": ")
		return check{lastSuccess: d.Passed, failure: "the drill at " + timeText(failed.Time) + " failed", cause: cause}
	}
	return check{lastSuccess: d.Passed}
}
