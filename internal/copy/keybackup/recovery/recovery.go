// Package recovery keeps a machine's notes on what would survive the loss of a vault: the last backup, the recovery
// point, the last restore drill, and whether the signing keys in force were saved. The notes hold no secrets. Losing one
// only hides a backup or a drill, or repeats a warning. It also keeps the public recovery keys that a store knows.
package recovery

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"time"

	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

const (
	pointFile = "meta/host/recovery-point"
	keysFile  = "meta/host/saved-keys"
)

// Note is what a server last knew of a vault's recovery point.
type Note struct {
	// Size is the number of records that the archive has with all their values, and whose keys are saved. It may be 0.
	Size      uint64 `json:"size"`
	Archive   string `json:"archive,omitempty"`
	KeyBackup string `json:"keyBackup,omitempty"`
	HeldBack  string `json:"heldBack,omitempty"` // why Size does not advance
	// EverySeconds is the server's pause between two backups.
	EverySeconds float64 `json:"everySeconds"`
	// SameDisk says that the key backup is on the file system of the store. A status has it among its warnings.
	SameDisk bool `json:"sameDisk,omitempty"`
	// ArchiveSameDisk says the same of an archive in a folder.
	ArchiveSameDisk bool `json:"archiveSameDisk,omitempty"`
	// Filled says that such an archive has held a complete backup, so an empty folder there is a disk that is not mounted.
	Filled bool `json:"filled,omitempty"`
}

// Point is a [Note] compared with the vault's log.
type Point struct {
	Note
	Time   time.Time `json:"time,omitzero"` // of the last recoverable record
	Behind uint64    `json:"behind"`        // records that a total loss would take
	// AgeSeconds is the age of the oldest of those.
	AgeSeconds float64 `json:"ageSeconds"`
}

func dirOf(v *vault.Vault) fsx.Dir { return v.Ledger().Dir }

var errGarbled = errors.New("the note is garbled")

// load returns the zero value for a note that is absent, and with every error.
func load[T any](dir fsx.Dir, name string) (value T, err error) {
	text, err := dir.ReadFile(name, 1<<20)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return value, nil
	case err != nil && !errors.Is(err, fsx.ErrTooLarge):
		return value, err
	case err != nil || json.Unmarshal(text, &value) != nil:
		return *new(T), fmt.Errorf("%s: %w", name, errGarbled)
	}
	return value, nil
}

// read is load for callers that lose only a record of success if it fails. [UnreadableNotes] reports the failure.
func read[T any](dir fsx.Dir, name string) T {
	value, _ := load[T](dir, name)
	return value
}

func write[T any](dir fsx.Dir, name string, value T) error {
	text, err := json.Marshal(value)
	if err != nil || reflect.DeepEqual(read[T](dir, name), value) {
		return err
	}
	return dir.Replace(name, append(text, '\n'))
}

// Filled returns [Note.Filled] for a vault and an archive. It is true if the note cannot be read.
func Filled(v *vault.Vault, archive string) bool {
	n, err := load[Note](dirOf(v), pointFile)
	return exceptGarbled(err) != nil || n.Filled && n.Archive == archive
}

// PointOf returns the recovery point of a vault, or nil if no server has backed it up.
func PointOf(v *vault.Vault) *Point {
	if n := read[Note](dirOf(v), pointFile); n != (Note{}) {
		return n.Point(v)
	}
	return nil
}

// Point compares the note with the vault's log.
func (n Note) Point(v *vault.Vault) *Point {
	w := v.View()
	size := min(n.Size, w.Size()) // the server may be ahead of this reader
	n.SameDisk, n.ArchiveSameDisk, n.Filled = false, false, false
	p := &Point{Note: n, Behind: w.Size() - size}
	if size > 0 {
		p.Time, _ = w.TimeOf(size - 1) // the status reports damage by itself
	}
	if p.Behind > 0 {
		oldest, _ := w.TimeOf(size) // an unreadable record counts as old
		p.AgeSeconds = max(0, v.Ledger().Host.Now().Sub(oldest).Round(time.Millisecond).Seconds())
	}
	if p.AgeSeconds > 2*n.EverySeconds+60 {
		p.HeldBack = cmp.Or(p.HeldBack, "no backup has finished since; check that a server runs with --archive and --key-backup")
	}
	return p
}

// String describes the point for people, without what holds it back.
func (p *Point) String() string {
	switch {
	case p.Size == 0:
		return "none"
	case p.Behind == 0:
		return fmt.Sprintf("%d records, up to date", p.Size)
	}
	return fmt.Sprintf("%d records, up to %s; %d behind, the oldest for %v", p.Size, p.Time.UTC().Format(time.RFC3339), p.Behind, time.Duration(p.AgeSeconds)*time.Second)
}

// savedKeys identifies the signing keys that were saved last.
type savedKeys struct {
	VKeys string `json:"vkeys,omitempty"` // the hash of their verifier keys, for a key backup
	Files string `json:"files,omitempty"` // the hash of their files, for a copy of those
	// Time is when a command last saved them.
	Time time.Time `json:"time,omitzero"`
}

func hashOf(vkeys []string) string { return record.IDOf(fmt.Append(nil, vkeys)).Hex() }

// hashOfFiles returns "" if there is no key file that this process can read.
func hashOfFiles(dir fsx.Dir) string {
	var both []byte
	for _, name := range []string{vaultdir.LogKey, vaultdir.CosignerKey} {
		text, _ := dir.ReadFile(name, 64<<10) // a signer may hold the key
		both = append(both, text...)
	}
	if len(both) == 0 {
		return ""
	}
	return record.IDOf(both).Hex()
}

// NoteKeyBackup records that a key backup has some signing keys.
func NoteKeyBackup(v *vault.Vault, vkeys []string) error {
	saved := read[savedKeys](dirOf(v), keysFile)
	saved.VKeys = hashOf(vkeys)
	return write(dirOf(v), keysFile, saved)
}

// NoteKeysSaved records that a command has completed a key backup.
func NoteKeysSaved(v *vault.Vault) error {
	saved := read[savedKeys](dirOf(v), keysFile)
	saved.Time = v.Ledger().Host.Now().UTC()
	return write(dirOf(v), keysFile, saved)
}

// KeysSaved returns when a command last saved a vault's signing keys, or the zero time.
func KeysSaved(v *vault.Vault) time.Time { return read[savedKeys](dirOf(v), keysFile).Time }

// MissesRotation reports whether a vault's authority has changed, and no key backup is known to have the keys in force.
func MissesRotation(v *vault.Vault) bool {
	now := v.View().Authority()
	return now.Before != nil && read[savedKeys](dirOf(v), keysFile).VKeys != hashOf(now.Vkeys)
}

// Keygen is the command that creates a recovery key.
const Keygen = "graven keygen --type recovery --out recovery.key >recovery.pub"

// SameDiskWarning is the warning for [Note.SameDisk].
const SameDiskWarning = "the key backup is on the same file system as the store, so the recovery point does not survive the loss of that disk; mount its disk, or choose another place"

// ArchiveSameDiskWarning is the warning for [Note.ArchiveSameDisk].
const ArchiveSameDiskWarning = "the archive is on the same file system as the store, so it does not survive the loss of that disk; mount its disk, or choose another folder"

// MirrorKeysWarning is a reminder that nothing at the mirror can end.
const MirrorKeysWarning = "this mirror has no data keys, so its recovery point cannot make encrypted values readable; back up the keys at its source"

// Warnings says why a vault's keys or its archive may not survive the loss of its disk.
func Warnings(v *vault.Vault) []notice.Notice {
	warnings, note := outdated(v), read[Note](dirOf(v), pointFile)
	for _, place := range Unfinished(v) {
		warnings = append(warnings, notice.KeyBackup.Of(UnfinishedWarning(place)))
	}
	if note.ArchiveSameDisk {
		warnings = append(warnings, notice.KeyBackup.Of(ArchiveSameDiskWarning))
	}
	if note.SameDisk {
		warnings = append(warnings, notice.KeyBackup.Of(SameDiskWarning))
	}
	if lacksDataKeys(v) && PointOf(v) != nil {
		warnings = append(warnings, notice.MirrorKeys.Of(MirrorKeysWarning))
	}
	return warnings
}

// lacksDataKeys reports whether a vault is a mirror whose source has a keyring, and that has none itself.
func lacksDataKeys(v *vault.Vault) bool {
	if v.Mirror() == "" {
		return false
	}
	first, err := v.Ledger().DataKeys.PseudonymKey() // which every keyring has
	if err != nil {
		return false
	}
	there, err := v.Ledger().Dir.Exists(datakeys.BatchOf(first).Path())
	return err == nil && !there
}

// outdated says if a vault's signing keys or their passphrase have changed, and were not saved since.
func outdated(v *vault.Vault) []notice.Notice {
	if here, saved := SigningKeys(v); !here || saved {
		return nil
	}
	now := v.View().Authority()
	note, err := load[savedKeys](dirOf(v), keysFile)
	if exceptGarbled(err) != nil { // the check of the key backup reports it
		return nil
	}
	changed := note != savedKeys{}
	for a := now.Before; a != nil; a = a.Before {
		changed = changed || !slices.Equal(a.Vkeys, now.Vkeys)
	}
	if !changed {
		return nil
	}
	return []notice.Notice{notice.KeyBackup.Of("the signing keys or their passphrase have changed, and no backup of them is known since, so saved keys may be outdated; save them with: ", SaveCommand(v))}
}
