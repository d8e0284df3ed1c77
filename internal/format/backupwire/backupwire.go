// Package backupwire declares the messages with which a vault sends its backup (docs/format.md §14).
//
// A transfer is one request and one response, so any replica can answer it. The [Request] says what the target holds. The
// response is a [Head], the manifest, a [File] with the missing bytes for every file, and an [End]. Each structure is
// one line of JSON. The fields for an archive are sent only if the request has [Request.Archive].
package backupwire

import (
	"fmt"
	"io/fs"
	"time"

	"graven/internal/format/notice"
)

// ErrNoObject is the answer of an archive that lacks an object.
var ErrNoObject = fmt.Errorf("no such object: %w", fs.ErrNotExist)

// Version is that of the messages.
const Version = 1

// Request says which bytes the target already has.
type Request struct {
	Version  int               `json:"version"`
	Manifest string            `json:"manifest,omitempty"` // of the earlier backup
	States   map[string][]byte `json:"states,omitempty"`   // of SHA-256, for growing files; without them, the whole log is verified
	Lacks    []string          `json:"lacks,omitempty"`    // files of the manifest that are missing or damaged
	Extra    []string          `json:"extra,omitempty"`    // intact sealed blocks that an interrupted backup has left
	Archive  *ArchiveRequest   `json:"archive,omitempty"`
	Partial  *Partial          `json:"partial,omitempty"`
}

// ArchiveRequest is for a target that cannot append to files, and that locks them.
type ArchiveRequest struct {
	// Survey asks for the retention of all values, and not only for what has changed since the earlier backup.
	Survey bool `json:"survey"`
}

// Head begins a response.
type Head struct {
	Version  int               `json:"version"`
	Manifest int64             `json:"manifest"` // its length in bytes
	States   map[string][]byte `json:"states"`
	Archive  *ArchiveHead      `json:"archive,omitempty"`
}

// ArchiveHead repeats what the manifest says, and adds how long the files must be kept.
type ArchiveHead struct {
	Vault      string    `json:"vault"` // its id
	Time       time.Time `json:"time"`  // of the newest record
	Checkpoint string    `json:"checkpoint"`
	Files      int       `json:"files"`
	Sent       int64     `json:"sent"` // the bytes of files that follow
	// Keeps has an entry for each group of values that a rule covers. If Survey is set, the entries replace the earlier
	// ones. Otherwise they are added to them with [Keep.Add].
	Keeps  map[string]Keep `json:"keeps"`
	Survey bool            `json:"survey"`
	// Unsurveyed is the damage that has kept the vault from computing Keeps. It requires [Request.Partial].
	Unsurveyed string `json:"unsurveyed,omitempty"`
	// Copy tells this copy of the vault from others.
	Copy       Copy `json:"copy,omitzero"`
	CopiedNode bool `json:"copiedNode,omitempty"` // see [NodeFolderFile]
}

// File precedes the bytes of a file.
type File struct {
	Name    string       `json:"file"`
	Archive *ArchiveFile `json:"archive,omitempty"`
	Fault   *Fault       `json:"fault,omitempty"` // it requires [Request.Partial]
	Anew    bool         `json:"anew,omitempty"`  // an open block is sent whole, because it does not continue the earlier backup's
}

// ArchiveFile describes a file, whose bytes are sent from the offset From.
type ArchiveFile struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	From   int64  `json:"from"`
	Grows  bool   `json:"grows,omitempty"`
	// Group names the values of a block, and stays the same when the block is sealed. It is left out for a file of the
	// earlier backup that the target has. Files without a group are needed for as long as any value is.
	Group string `json:"group,omitempty"`
	// Was is set for the stub of a block that was open once. It is the name that the block had then.
	Was string `json:"was,omitempty"`
	// Evicted is set for a block that the vault has evicted. It is the location in its stub, up to the vault's folder.
	Evicted string `json:"evicted,omitempty"`
}

// End ends a response.
type End struct {
	Notes    []notice.Notice `json:"notes"`
	Warnings []notice.Notice `json:"warnings"`
}

// Keep says how long a group of values must be kept.
type Keep struct {
	Compliance time.Time `json:"compliance,omitzero"` // the last end of a period that nobody can shorten
	Governance time.Time `json:"governance,omitzero"` // the last end of another period
	Hold       bool      `json:"hold,omitempty"`      // a legal hold covers a value, or its period waits for an event
	Needed     bool      `json:"needed,omitempty"`    // the vault itself needs a value, for as long as any other is kept
}

// Representable limits a date to the last second that RFC 3339, and therefore JSON and S3, can express.
func Representable(t time.Time) time.Time {
	if last := time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC); t.After(last) {
		return last
	}
	return t
}

// Add returns what satisfies both.
func (k Keep) Add(other Keep) Keep {
	if other.Compliance.After(k.Compliance) {
		k.Compliance = other.Compliance
	}
	if other.Governance.After(k.Governance) {
		k.Governance = other.Governance
	}
	k.Hold, k.Needed = k.Hold || other.Hold, k.Needed || other.Needed
	return k
}
