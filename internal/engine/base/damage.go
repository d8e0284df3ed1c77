package base

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/statestore"
	"graven/internal/storage/tilestore"
	"graven/internal/storage/wal"
)

// MarkFull marks a full disk as such.
func MarkFull(err error) error {
	if errors.Is(err, fsx.ErrNoSpace) && !errors.Is(err, ErrFull) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// IsPageDamage reports whether an error is about pages of the state.
func IsPageDamage(err error) bool {
	return errors.Is(err, state.ErrPage) || errors.Is(err, statestore.ErrDamaged)
}

// IsDerivedDamage reports whether an error is about files of index or state, which
// follow from the log.
func IsDerivedDamage(err error) bool { return IsPageDamage(err) || errors.Is(err, index.ErrDamaged) }

func IsTileDamage(err error) bool {
	var d *tilestore.DamageError
	return errors.As(err, &d)
}

// CannotWrite reports whether an error says that this process may not write
// here, which keeps nobody from reading.
func CannotWrite(err error) bool {
	for _, why := range []error{ErrLocked, ErrReadOnly, ErrNoSigner, ErrInvalid, ErrFull, fs.ErrPermission, fsx.ErrReadOnly, fsx.ErrNoSpace} {
		if errors.Is(err, why) {
			return true
		}
	}
	return false
}

// WrapDamage marks the rooms' reports of damage as [ErrDamaged]. What this process may
// not read may be whole.
func WrapDamage(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	if errors.Is(err, block.ErrUnavailable) && !errors.Is(err, ErrUnavailable) {
		err = outage{err}
	}
	if errors.Is(err, ErrUnsupported) {
		return err
	}
	if errors.Is(err, wal.ErrChangedVersion) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if errors.Is(err, block.ErrUnknownVersion) || errors.Is(err, wal.ErrUnknownVersion) || errors.Is(err, record.ErrUnknownVersion) {
		return fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	for _, damage := range []error{
		block.ErrDamaged, block.ErrMissing, block.ErrNotFound, block.ErrMismatch, block.ErrWrongVault, block.ErrForeign, block.ErrConflict,
		journal.ErrDamaged, journal.ErrGap, journal.ErrForeignFile, journal.ErrConflict, tilestore.ErrDamaged,
		index.ErrDamaged, state.ErrPage, statestore.ErrDamaged,
		wal.ErrForeignVault, wal.ErrForeignFile, wal.ErrMissing, wal.ErrLength, wal.ErrTwins,
		fs.ErrNotExist, fsx.ErrNotRegular, fsx.ErrNotFolder, // of a name that the vault must have
	} {
		if errors.Is(err, damage) {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	}
	return err
}

// ErrUnavailable means that bytes of an evicted block could not be fetched. It matches [ErrBusy] too.
var ErrUnavailable error = outage{block.ErrUnavailable}

// outage makes an error match [ErrUnavailable] and [ErrBusy] without changing its text.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

func (outage) Is(target error) bool { return target == ErrUnavailable || target == ErrBusy }

// OfVault says of which vault an error is, unless it does so already.
func OfVault(name string, err error) error {
	prefix := fmt.Sprintf("vault %q: ", name)
	if !strings.HasPrefix(err.Error(), prefix) {
		err = fmt.Errorf("%s%w", prefix, err)
	}
	return notice.With(err, notice.Of(err).InVault(name).Commands)
}
