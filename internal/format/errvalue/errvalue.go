// Package errvalue has the errors that the engine and the client share, so that one [errors.Is] serves an embedded vault
// and a server. Both packages export them under the same names, and say when they return them.
package errvalue

import (
	"errors"
	"fmt"
)

// The shared errors.
var (
	ErrNotFound = errors.New("not found")
	ErrFuture   = errors.New("position is in the future")
	ErrInvalid  = errors.New("invalid")
	ErrLimit    = errors.New("over the limit")
	ErrConflict = errors.New("conflict")
	ErrDenied   = errors.New("denied")
	ErrReadOnly = errors.New("read-only")
	ErrFull     = errors.New("disk full")
	ErrBusy     = errors.New("busy")
	ErrUnknown  = errors.New("outcome unknown")
)

// ConflictError says which condition did not hold and what was found, or which id
// was used for another request.
type ConflictError struct {
	// Key is the key, quoted, or the range of keys; empty for a conflict about no key.
	// Op is the number of its condition, from 0. Conditions on keys that are only read come first.
	Key    string
	Op     int
	Wanted string
	Found  string

	// ID is the idempotency id, and Seq the record in which it was used; empty for a
	// conflict of another kind. Signed: the same signed request is record Seq.
	ID     string
	Signed bool
	Seq    uint64
}

func (e *ConflictError) Error() string {
	switch {
	case e.ID != "":
		return fmt.Sprintf("id %q was used in record %d for another request", e.ID, e.Seq)
	case e.Signed:
		return fmt.Sprintf("this signed request was already committed as record %d, and a signature can be used only once", e.Seq)
	case e.Key == "":
		return fmt.Sprintf("expected %s, found %s", e.Wanted, e.Found)
	}
	return fmt.Sprintf("key %s: expected %s, found %s", e.Key, e.Wanted, e.Found)
}

// Is makes errors.Is(err, ErrConflict) hold.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }
