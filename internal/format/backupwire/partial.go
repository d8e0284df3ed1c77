package backupwire

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// Partial asks a vault to go on past blocks that it cannot read. The vault then reads each block twice, so a target asks for
// this only after a failure.
type Partial struct {
	// States are those of open blocks whose bytes an archive has. They are used if the vault's file is damaged.
	States map[string][]byte `json:"states,omitempty"`
	// Skip names sealed blocks that count as unreadable without another attempt.
	Skip []string `json:"skip,omitempty"`
}

// Fault says why a vault cannot send a block as it should be.
type Fault struct {
	Block   string `json:"block"` // the name of its file
	Size    int64  `json:"size"`
	Text    string `json:"text"`
	Damaged bool   `json:"damaged,omitempty"` // otherwise it is unavailable
	Omitted bool   `json:"omitted,omitempty"` // no bytes follow
	Earlier bool   `json:"earlier,omitempty"` // it concerns only bytes of an open block that are not sent
}

// Err returns the fault's text as an error that matches one of the two given.
func (f *Fault) Err(damaged, unavailable error) error {
	if f.Damaged {
		return faultError{f.Text, damaged}
	}
	return faultError{f.Text, unavailable}
}

type faultError struct {
	text string
	kind error
}

func (e faultError) Error() string { return e.text }

func (e faultError) Unwrap() error { return e.kind }

// ErrIncomplete means that a backup has all records, but not all their values.
var ErrIncomplete = errors.New("the backup is incomplete")

// Incomplete returns the error of a backup that lacks blocks. It gives the causes of the first few.
func Incomplete(size uint64, causes map[string]error) error {
	const most = 5
	errs := []error{fmt.Errorf("%w: it has all %d records, but no intact copy of %d of their blocks", ErrIncomplete, size, len(causes))}
	for _, name := range slices.Sorted(maps.Keys(causes))[:min(most, len(causes))] {
		errs = append(errs, fmt.Errorf("%s: %w", name, causes[name]))
	}
	return errors.Join(errs...)
}

// Watched is a response that remembers whether its sender has failed.
type Watched struct {
	io.Reader
	err error
}

func (w *Watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	return n, err
}

// Caused reports whether an error goes back to the sender's failure.
func (w *Watched) Caused(err error) bool { return w.err != nil && errors.Is(err, w.err) }
