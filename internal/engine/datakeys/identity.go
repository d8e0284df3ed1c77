package datakeys

// This file tells the copies of a vault apart.

import (
	"time"

	"graven/internal/format/backupwire"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Writer identifies a copy of a vault.
type Writer = backupwire.Copy

// Position is the end of a copy's log.
type Position struct {
	Origin string `json:"origin,omitempty"`
	Epoch  uint64 `json:"epoch"`
	Size   uint64 `json:"size"`
	Root   string `json:"root,omitempty"`
}

// Epoch is a part of a log between two adoptions.
type Epoch struct {
	Line  string // see [Writer]
	Start uint64 // its first record
	Began time.Time
}

// History describes this copy of the vault.
type History struct {
	Writer
	Position
	Epochs     []Epoch // by number
	LastShred  uint64
	ShreddedAt time.Time // the time of that record
	// Complete says that no other process or node can have continued the log.
	Complete   bool
	CopiedNode bool // see [backupwire.NodeFolderFile]
	// Has reports whether the log has a size with that root.
	Has func(Position) bool
	// SizeAt returns how many records the log had at a time, or its present size if that is unknown.
	SizeAt func(time.Time) uint64
	Seat   Seat // where this copy is

	fork     bool                           // see [Owner]
	created  time.Time                      // of its folder
	occupant func(path string) fsx.Occupant // nil if Seat is zero
}

// Seat is the place of a vault's folder.
type Seat struct {
	// Mounts is a hash of the machine's boot id and the mount namespace. A path means the same to all who share it.
	Mounts string `json:"mounts"`
	Folder string `json:"folder"`
}

// Identify fills in what a disk knows of the vault's folder.
func (h *History) Identify(disk fsx.Identifier, folder string) {
	id := disk.Identify(folder)
	if id.Path == "" {
		return
	}
	h.Inode, h.Path, h.Machine, h.created = id.Inode, shortHash(id.Path), shortHash(id.Machine), id.Created
	if id.Mounts != "" {
		h.Seat = Seat{Mounts: shortHash(id.Mounts), Folder: id.Path}
		h.occupant = func(path string) fsx.Occupant { return disk.OccupantOf(path, folder) }
	}
}

func shortHash(text string) string {
	if text == "" {
		return ""
	}
	return record.IDOf([]byte(text)).Hex()[:32]
}

// sees reports whether this copy can tell what another's seat has now.
func (h *History) sees(s Seat, what fsx.Occupant) bool {
	return h.Seat.Mounts != "" && h.Seat.Mounts == s.Mounts && h.occupant(s.Folder) == what
}

// wasCopied reports whether the folder is younger than a backup that it claims to have made. Releases before 0.4.0 have
// left no other evidence. A backup under another name may have moved together with the store.
func (h *History) wasCopied(note Copy) bool {
	if note.Foreign { // that was decided before
		return h.Epoch == 0
	}
	return !note.Time.IsZero() && h.created.After(note.Time)
}
