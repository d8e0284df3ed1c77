package datakeys

// This file tells the copies of a vault apart.

import (
	"time"

	"graven/internal/fsx"
	"graven/record"
)

// Writer identifies a copy of a vault.
type Writer struct {
	// Line is the leaf hash of the record that began the copy's epoch, so each adoption has its own.
	Line string `json:"line,omitempty"`
	// Inode and Path, which is a hash, identify the vault's folder. A cluster and some hosts have neither.
	Inode uint64 `json:"inode,omitempty,string"`
	Path  string `json:"path,omitempty"`
	// Machine is a hash of the machine's id, if it has one. Only that tells a disk's image from the disk.
	Machine string `json:"machine,omitempty"`
	// Passive says that the copy makes no records: it is a mirror, or awaits adoption.
	Passive bool `json:"passive,omitempty"`
}

// sameFolder accepts a folder that was moved, and one that was put in the other's place, on the same machine.
func (w Writer) sameFolder(other Writer) bool {
	if w.Machine != "" && other.Machine != "" && w.Machine != other.Machine {
		return false
	}
	unknown := w.Path == "" || other.Path == ""
	moved := w.Inode != 0 && w.Inode == other.Inode
	return unknown || moved || w.Path == other.Path
}

// is reports whether w is the copy that another value once described.
func (w Writer) is(earlier Writer) bool {
	return w.Line == earlier.Line && w.Passive == earlier.Passive && w.sameFolder(earlier)
}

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
	Complete bool
	// Has reports whether the log has a size with that root.
	Has func(Position) bool
	// SizeAt returns how many records the log had at a time, or its present size if that is unknown.
	SizeAt func(time.Time) uint64
	Seat   Seat // where this copy is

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

// foundingTime bounds how long after the time of its first record a vault gets its folder.
const foundingTime = time.Minute

// wasCopied reports whether the folder is younger than a backup that it claims to have made, or else than the vault.
// Releases before 0.4.0 have left no other evidence.
func (h *History) wasCopied(note Copy) bool {
	switch {
	case note.Foreign: // that was decided before
		return h.Epoch == 0
	case !note.Time.IsZero():
		return h.created.After(note.Time)
	}
	return h.Epoch == 0 && h.created.After(h.Epochs[0].Began.Add(foundingTime))
}
