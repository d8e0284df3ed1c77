package retention

import (
	"context"
	"fmt"
	"time"

	"graven/internal/format/notice"
)

// Disposer frees the disk space of values that are shredded, expired or pruned. A vault's [disposal.Retention] and a client's both
// implement it.
type Disposer interface {
	// Dispose shreds what has expired, and then replaces each block that holds nothing else with a stub. What must be
	// kept is reported, and is no error.
	Dispose(ctx context.Context, r DisposeRequest) (*DisposeReport, error)
}

// DisposeRequest selects the blocks to dispose of.
type DisposeRequest struct {
	Class  string `json:"class,omitempty"`  // if set, only blocks of this class
	DryRun bool   `json:"dryRun,omitempty"` // write nothing, and report what would happen
	// Versions, if there are any, are destroyed whether or not they are due, and nothing else is. That requires a reason and
	// excludes Class. Either all go, or the request fails. A period in governance mode yields to [Change.Override]. Any other
	// period, a hold, an extension, a lock or a write-once rule refuses it.
	Versions []KeyVersion `json:"versions,omitempty"`
	Change
}

// KeyVersion names version N of a user's key, counted from 1.
type KeyVersion struct {
	Key []byte `json:"key64"`
	N   uint64 `json:"n"`
}

// MaxDestroyed bounds the versions of one [DisposeRequest].
const MaxDestroyed = 100

// DisposeReport says what a disposal has freed, and what stays.
type DisposeReport struct {
	DryRun bool      `json:"dryRun"`
	Clock  string    `json:"clock"` // as in [Overview]
	Now    time.Time `json:"now"`
	// Shred is the report on the expired data keys, which are destroyed first.
	Shred *Report `json:"shred"`
	// Disposed are the blocks that this request disposed of, or would dispose of.
	Disposed []BlockReport `json:"disposed"`
	// Kept are the blocks that stay although they hold shredded or expired values.
	Kept []BlockReport `json:"kept"`
	// Freed is the disk space that came back, in bytes: the files of Disposed, less their stubs and the copies of moved values.
	// It assumes pages of 4 KiB, and can be a few pages too high for each block. An evicted block counts with what this disk had
	// of it, and one whose removal is pending not at all.
	Freed uint64 `json:"freed"`
	// Pending are the files of disposed blocks that are still on this disk, those of earlier requests included.
	Pending []PendingFile `json:"pending"`
	// Expired counts the versions and delete markers that pruning removed from S3's listings, or would remove.
	Expired uint64 `json:"expired,omitempty"`
	// Current is how many current rows and values of keys the request destroyed, or would destroy, by its shred and in Disposed.
	Current uint64 `json:"current"`
	// Places counts all that the request destroyed or would destroy, likewise. It is sorted by kind and name.
	Places []PlaceCount `json:"places,omitempty"`
	// Deleted counts the current S3 objects that a lifecycle rule gave a delete marker, or would give one.
	Deleted uint64 `json:"deleted,omitempty"`
	// DeletedIn counts those objects by the prefixes of their rules.
	DeletedIn []PlaceCount `json:"deletedIn,omitempty"`
}

// PendingFile is a file that a record allows to remove, but that could not be removed.
type PendingFile struct {
	File string `json:"file"` // relative to the vault's folder
	// Protected means that the process was not permitted to, as in a tenant's store or with an immutable file.
	Protected bool   `json:"protected"`
	Text      string `json:"text"` // what failed, and what to do
}

// KeptBecause says why a block stays.
type KeptBecause string

// The reasons for which a block stays.
const (
	KeptShared KeptBecause = "shared"     // it also holds values that have not expired, or that the vault needs
	KeptHeld   KeptBecause = "held"       // a legal hold or an extension covers one of its values
	KeptOpen   KeptBecause = "not-closed" // it holds unencrypted values, and its class still takes new ones
	KeptBusy   KeptBecause = "unsealed"   // it is still open, and could not be sealed now
)

// BlockReport describes one block.
type BlockReport struct {
	Block  string  `json:"block,omitempty"` // its id; empty while it is open
	Class  string  `json:"class"`
	Number *uint64 `json:"number,omitempty"` // nil for the block of a chunked value, and for a copy
	Values uint64  `json:"values"`
	// Due is how many of the values are shredded or pruned, or have outlived the period of their class.
	Due   uint64 `json:"due"`
	Bytes uint64 `json:"bytes"`         // of the values, as stored
	Seq   uint64 `json:"seq,omitempty"` // the record that disposed of it
	// Because and Text say why the block stays, as a word and in a sentence. Rules are the periods and holds among the causes.
	Because KeptBecause   `json:"because,omitempty"`
	Text    notice.Notice `json:"text,omitzero"`
	Rules   []Rule        `json:"rules,omitempty"`
	// Moved is how many of the values survive the block, as copies.
	Moved uint64 `json:"moved,omitempty"`
}

// Unfinished returns an error if files of disposed blocks are still on the disk.
func (r *DisposeReport) Unfinished() error {
	if r.DryRun || len(r.Pending) == 0 {
		return nil
	}
	return fmt.Errorf("files with disposed values are still on the disk (%d); %s: %s", len(r.Pending), r.Pending[0].File, r.Pending[0].Text)
}
