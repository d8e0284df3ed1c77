package fsx

import "time"

// Identity is what tells a folder from its copies. A field is zero where it is unknown.
type Identity struct {
	Inode   uint64
	Path    string // absolute
	Created time.Time
	Machine string // names the installation of the operating system
	Mounts  string // names this run of the machine, and the mount namespace of the process
}

// Occupant is what an absolute path has, compared with a folder.
type Occupant int

// The results of [Identifier.OccupantOf].
const (
	Something Occupant = iota // also the folder itself, and what cannot be examined
	Nothing
	Twin // another folder with the same inode number, as in a snapshot
)

// Identifier is a disk that can tell a folder from its copies. Find it with [As].
type Identifier interface {
	Identify(folder string) Identity
	OccupantOf(path, folder string) Occupant
}

// Guarded is a disk that may refuse to remove disposed blocks. Find it with [As].
type Guarded interface {
	// MayDispose returns the error that such a removal would get now.
	MayDispose() error
}

// As returns an optional interface of a disk, or of one that it wraps under the same names. A wrapper has the method
// Unwrap() Disk. The calls bypass it, so they must change nothing.
func As[T any](d Disk) (T, bool) {
	for {
		found, is := d.(T)
		wrapper, wraps := d.(interface{ Unwrap() Disk })
		if is || !wraps {
			return found, is
		}
		d = wrapper.Unwrap()
	}
}
