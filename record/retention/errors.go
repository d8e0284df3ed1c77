package retention

import (
	"errors"
	"fmt"
	"time"
)

var (
	// ErrRetained means that a retention period or a legal hold forbids the destruction.
	ErrRetained = errors.New("must be kept")
	// ErrErased means that a value was destroyed on purpose; see [ErasedError].
	ErrErased = errors.New("erased")
	// ErrNoKey means that a value is encrypted, and that its data key cannot be had from the keyring.
	ErrNoKey = errors.New("the data key is not available")
	// ErrClock means that the host's clock has jumped so far ahead that the vault takes no writes until it is corrected
	// or confirmed.
	ErrClock = errors.New("the clock has jumped")
)

// ErasedError is the result of reading a value that was shredded or disposed of. It matches [ErrErased].
type ErasedError struct {
	Seq     uint64    `json:"seq"`               // the record that erased the value
	Time    time.Time `json:"time,omitzero"`     // of that record; zero if this copy of the ledger ends before it
	DataKey string    `json:"dataKey,omitempty"` // the key that was shredded; empty if the value's block was disposed of
}

func (e *ErasedError) Error() string {
	text := fmt.Sprintf("the value was erased by record %d", e.Seq)
	if !e.Time.IsZero() {
		text += " at " + e.Time.UTC().Format(time.RFC3339)
	}
	if e.DataKey == "" {
		return text + ", which disposed of its block"
	}
	return text + ", which shredded data key " + e.DataKey
}

// Is makes errors.Is(err, ErrErased) hold.
func (e *ErasedError) Is(target error) bool { return target == ErrErased }
