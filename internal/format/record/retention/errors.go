package retention

import (
	"errors"
	"fmt"
	"time"

	"graven/internal/format/errreason"
)

var (
	// ErrRetained means that a retention period or a legal hold forbids the destruction.
	ErrRetained = errors.New("must be kept")
	// ErrErased means that a value was destroyed on purpose; see [ErasedError].
	ErrErased = errors.New("erased")
	// ErrWrittenOff means that a value's data key was written off. The error is an [ErasedError], and also matches [ErrErased].
	ErrWrittenOff = errors.New("written off")
	// ErrNoKey means that a value is encrypted, and that its data key cannot be had from the keyring.
	ErrNoKey = errors.New("the data key is not available")
	// ErrClock means that the host's clock has jumped so far ahead that the vault takes no writes until it is corrected
	// or confirmed.
	ErrClock = errors.New("the clock has jumped")
)

// ErasedError is the result of reading a value that was shredded, disposed of or written off. It matches [ErrErased].
type ErasedError struct {
	Seq     uint64    `json:"seq"`               // the record that erased the value
	Time    time.Time `json:"time,omitzero"`     // of that record; zero if this copy of the ledger ends before it
	DataKey string    `json:"dataKey,omitempty"` // the key that was shredded; empty if the value's block was disposed of
	// Lost is set if Seq is a write-off of the data key. The error then also matches [ErrWrittenOff].
	Lost Loss `json:"lost,omitempty"`
	// Unrecorded is set if only the keyring knows of the shred. Seq is then no record of this ledger.
	Unrecorded bool `json:"unrecorded,omitempty"`
}

func (e *ErasedError) Error() string {
	by := fmt.Sprintf("record %d", e.Seq)
	if !e.Time.IsZero() {
		by += " at " + e.Time.UTC().Format(time.RFC3339)
	}
	switch {
	case e.Lost == LostShred:
		return "the value was erased by a lost record: " + by + " wrote off data key " + e.DataKey
	case e.Lost != "":
		return "the value is lost: " + by + " wrote off data key " + e.DataKey
	case e.Unrecorded:
		by = "a record that this ledger lacks"
	}
	text := "the value was erased by " + by
	if e.DataKey == "" {
		return text + ", which disposed of its block"
	}
	return text + ", which shredded data key " + e.DataKey
}

// Is makes errors.Is(err, ErrErased) hold.
func (e *ErasedError) Is(target error) bool {
	if target == errreason.UnrecordedShred {
		return e.Unrecorded && e.Lost == ""
	}
	return target == ErrErased || target == ErrWrittenOff && e.Lost != ""
}
