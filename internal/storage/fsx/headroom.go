package fsx

// Sizer is implemented by disks that may know their size.
type Sizer interface {
	// Space returns the size of the file system and its free space in bytes, or zeros.
	Space() (total, free int64)
}

// Claim says how much of a [Headroom] some work may use.
type Claim uint8

const (
	// NoClaim is that of a write which adds data.
	NoClaim Claim = iota
	// HalfClaim is that of deletes, which must leave enough for the disposal that frees their space.
	HalfClaim
	// FullClaim is that of disposals, shreds and holds.
	FullClaim
)

// Headroom is implemented by disks that set space aside for the work that ends a full disk. Unless the disk has been
// full, its methods make no system call.
type Headroom interface {
	// Borrow lets calls that find the disk full use the headroom, until end is called.
	Borrow(c Claim) (end func())
	// Admit precedes a write of n bytes without a claim. It takes back what was borrowed, and returns ErrNoSpace if the
	// write does not fit besides.
	Admit(n int64) error
}
