package port

import (
	"errors"
	"io/fs"
	"strconv"

	"graven/internal/storage/fsx"
)

// Errno is a negative result. As an error it matches the error of package fs or fsx that it stands for.
type Errno int64

// The errors. Their numbers are part of the format.
const (
	ErrIO Errno = -1 - iota // also every failure that has no number of its own
	ErrMessage
	ErrVersion
	ErrHandle
	ErrRights
	ErrDenied
	ErrInvalid
	ErrNotExist
	ErrExist
	ErrNotRegular
	ErrFolder
	ErrNotFolder
	ErrNotEmpty
	ErrLocked
	ErrNoSpace
	ErrTooManyFiles
	ErrReadOnly
	ErrNoLinks
	ErrPermission
)

// meanings is searched in order, so an error comes before the wider one that it also matches.
var meanings = []struct {
	errno Errno
	means error
	text  string // if empty, that of means
}{
	{ErrHandle, fs.ErrClosed, "the handle is not open"},
	{ErrInvalid, fs.ErrInvalid, ""},
	{ErrNotEmpty, fsx.ErrNotEmpty, ""},
	{ErrNotExist, fs.ErrNotExist, ""},
	{ErrExist, fs.ErrExist, ""},
	{ErrFolder, fsx.ErrFolder, ""},
	{ErrNotRegular, fsx.ErrNotRegular, ""},
	{ErrNotFolder, fsx.ErrNotFolder, ""},
	{ErrLocked, fsx.ErrLocked, ""},
	{ErrNoSpace, fsx.ErrNoSpace, ""},
	{ErrTooManyFiles, fsx.ErrTooManyFiles, ""},
	{ErrReadOnly, fsx.ErrReadOnly, ""},
	{ErrNoLinks, fsx.ErrNoLinks, ""},
	{ErrPermission, fs.ErrPermission, ""},
	{ErrIO, fsx.ErrIO, ""},
	{ErrMessage, fs.ErrInvalid, "the message is malformed"},
	{ErrVersion, errors.ErrUnsupported, "the host has another version of the storage port"},
	{ErrRights, fs.ErrPermission, "the handle does not carry that right"},
	{ErrDenied, fs.ErrPermission, "refused by the host's rules"},
}

func (e Errno) Error() string {
	for _, m := range meanings {
		if m.errno == e && m.text != "" {
			return m.text
		} else if m.errno == e {
			return m.means.Error()
		}
	}
	return "error " + strconv.FormatInt(int64(e), 10) + " of the storage port"
}

// Unwrap returns the error that e stands for. An unknown number is a failure of the device.
func (e Errno) Unwrap() error {
	for _, m := range meanings {
		if m.errno == e {
			return m.means
		}
	}
	return fsx.ErrIO
}

// ErrnoOf returns the number for an error, which must not be nil.
func ErrnoOf(err error) Errno {
	if e, ok := errors.AsType[Errno](err); ok {
		return e
	}
	for _, m := range meanings {
		if m.errno != ErrVersion && errors.Is(err, m.means) {
			return m.errno
		}
	}
	return ErrIO
}
