package block

import (
	"errors"
	"fmt"
	"strconv"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/storage/flaw"
)

// Errors of content: what a file holds is not what it must hold.
var (
	// ErrSyntax says that bytes are not the canonical form of a header, frame, table, trailer or list.
	ErrSyntax = errors.New("not canonical")
	// ErrUnknownVersion says that the bytes are of a version of the format that this program does not know.
	ErrUnknownVersion = errors.New("unknown version")
	// ErrDamaged says that a file differs from what the ledger names. The error is a *Damage, but for what ErrWrongPlace says.
	ErrDamaged = errors.New("damaged")
	// ErrWrongVault says that a file belongs to another vault.
	ErrWrongVault = errors.New("file belongs to another vault")
	// ErrWrongPlace says that the Finder named a place that is in no block: the index is wrong, the
	// blocks may be whole. Such an error matches ErrDamaged too, and is no *Damage.
	ErrWrongPlace = errors.New("the index refers to a location that does not exist")
	// ErrMissing says that a file that must be there is not.
	ErrMissing = errors.New("file is missing")
	// ErrForeign says that a folder holds a name that nothing of ours has.
	ErrForeign = errors.New("unexpected file name")
	// ErrConflict says that a recovery met other valid content where it was to write.
	ErrConflict = errors.New("different valid content is already stored there")
	// ErrMismatch says that a chunk list is sound, but not of the value that was asked for.
	ErrMismatch = errors.New("chunk list does not match the value")
)

// Errors of use and of state.
var (
	// ErrInvalid says that a call breaks the rules of this package.
	ErrInvalid = errors.New("invalid call")
	// ErrNotFound says that no loaded block holds the artifact.
	ErrNotFound = errors.New("no such artifact")
	// ErrForgotten says that artifacts are asked for, for an index, that left memory since an index has them.
	ErrForgotten = errors.New("no longer in memory")
	// ErrTooLarge says that an artifact or a list exceeds what a block can hold.
	ErrTooLarge = errors.New("too large")
	// ErrFailed says that an earlier sync failed: nothing more is written until the store is opened again.
	ErrFailed = errors.New("an earlier sync failed")
	// ErrClosed says that the store or the upload is closed.
	ErrClosed = errors.New("closed")
)

// Damage describes one place where a file differs from what it must be. As an
// error it matches ErrDamaged.
type Damage struct {
	File   string    // relative to the vault's folder
	Offset int64     // in bytes, of the first byte that is known to be concerned
	What   string    // header, frame, artifact, toc, trailer, length, file
	ID     record.ID // the artifact concerned; zero if it is not about one
	Wanted string
	Got    string
	// InArchive says that File is the location of an evicted block, so that nothing on this disk is at fault.
	InArchive bool

	cause flaw.Facts // of the error with which the file could not be read
}

// Error says file, offset, what was wanted and what was found.
func (d *Damage) Error() string {
	what := d.What
	if d.ID != (record.ID{}) {
		what += " " + d.ID.String()
	}
	return fmt.Sprintf("%s at offset %d: %v %s: expected %s, got %s", d.File, d.Offset, ErrDamaged, what, d.Wanted, d.Got)
}

// Is reports whether target is ErrDamaged, or the reason for bytes that a salvage has lost.
func (d *Damage) Is(target error) bool {
	if target == errreason.LostInSalvage {
		return d.Flaw().Salvaged
	}
	return target == ErrDamaged
}

// Flaw implements [flaw.Describer].
func (d *Damage) Flaw() flaw.Damage {
	facts := flaw.Facts{Unreadable: d.cause.Unreadable, NoHandles: d.cause.NoHandles, Salvaged: d.Got == Lost, InArchive: d.InArchive}
	if d.What == "artifact" || d.What == "frame" {
		facts.Value = d.ID
	}
	return flaw.Damage{File: d.File, Offset: d.Offset, Facts: facts}
}

// syntaxError is where and why a codec refused its input.
type syntaxError struct {
	what   string // the structure
	offset int64  // in the bytes that were parsed
	wanted string
	got    string
}

func (e *syntaxError) Error() string {
	return fmt.Sprintf("%s %v at byte %d: expected %s, got %s", e.what, ErrSyntax, e.offset, e.wanted, e.got)
}

func (e *syntaxError) Is(target error) bool { return target == ErrSyntax }

// versionError is what every codec says of a format that is not version 1.
func versionError(magic string, version uint64) error {
	return fmt.Errorf("%w: %s %d, this program supports only %s 1", ErrUnknownVersion, magic, version, magic)
}

// invalid is an ErrInvalid with its reason.
func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// damageOf turns the error of a codec that read a file at an offset into a
// *Damage. A *Damage stays as it is; other errors, unknown versions among them,
// are given their place.
func damageOf(file string, offset int64, what string, err error) error {
	if errors.Is(err, ErrDamaged) {
		return err
	}
	var s *syntaxError
	if errors.As(err, &s) {
		return &Damage{File: file, Offset: offset + s.offset, What: what, Wanted: s.wanted, Got: s.got}
	}
	return flaw.Errorf("%s at offset %d: %w", flaw.File(file), flaw.Offset(offset), err)
}

// quote shows the beginning of unexpected bytes.
func quote(b []byte) string {
	const limit = 24
	if len(b) == 0 {
		return "the end"
	}
	if len(b) <= limit {
		return strconv.QuoteToASCII(string(b))
	}
	return strconv.QuoteToASCII(string(b[:limit])) + "…"
}
