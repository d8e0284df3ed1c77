package locks

import "math/bits"

// Mode is a set of lock modes.
type Mode uint32

// PostgreSQL's table lock modes, from the weakest to the strongest, and one more for keys.
const (
	AccessShare Mode = 1 << iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	// Write is held on a row key or a unique index key by the transaction that inserts, changes or deletes it. It
	// conflicts only with itself, so an INSERT waits for an uncommitted duplicate, but not for a row that is only locked.
	Write
)

// The row lock modes. They conflict with each other as these four table modes do.
const (
	ForKeyShare    = AccessShare
	ForShare       = RowShare
	ForNoKeyUpdate = Exclusive
	ForUpdate      = AccessExclusive
)

// conflictTable lists, for each mode in order, the modes that another owner cannot hold at the same time.
var conflictTable = [...]Mode{
	AccessExclusive,
	Exclusive | AccessExclusive,
	Share | ShareRowExclusive | Exclusive | AccessExclusive,
	ShareUpdateExclusive | Share | ShareRowExclusive | Exclusive | AccessExclusive,
	RowExclusive | ShareUpdateExclusive | ShareRowExclusive | Exclusive | AccessExclusive,
	RowExclusive | ShareUpdateExclusive | Share | ShareRowExclusive | Exclusive | AccessExclusive,
	(Write - 1) &^ AccessShare,
	Write - 1,
	Write,
}

const (
	softShift      = 16
	firmModes Mode = 1<<softShift - 1
)

// Soft returns the soft form of some modes. It conflicts with the same firm modes, but with no soft one. It is for
// owners whose commits settle the conflicts among them.
func (m Mode) Soft() Mode { return m << softShift }

// IsSoft reports whether m has no firm mode.
func (m Mode) IsSoft() bool { return m&firmModes == 0 }

// Firm returns m with each soft mode replaced by its firm form.
func (m Mode) Firm() Mode { return m&firmModes | m>>softShift }

// Conflicts reports whether two owners cannot hold m and other at the same time.
func (m Mode) Conflicts(other Mode) bool {
	return (m & firmModes).excludes(other.Firm()) || (m >> softShift).excludes(other&firmModes)
}

func (m Mode) excludes(other Mode) bool {
	for ; m != 0; m &= m - 1 {
		if conflictTable[bits.TrailingZeros16(uint16(m))]&other != 0 {
			return true
		}
	}
	return false
}

// Kind separates the names of different sorts of locks.
type Kind uint8

// The kinds of locks. Requests for tables and advisory locks queue behind earlier requests that they conflict with.
// A firm request for a row waits only for its holders, as in PostgreSQL.
const (
	Table Kind = iota
	Row
	Advisory
)

// Name identifies a lock.
type Name struct {
	Kind Kind
	Key  string
}
