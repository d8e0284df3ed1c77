package vaulttest

import (
	"errors"
	"io/fs"

	"graven/internal/base"
	"graven/internal/fsx"
)

// typed are the kinds of error that a caller may meet when the disk fails.
var typed = []error{base.ErrFull, base.ErrPoisoned, base.ErrDamaged, base.ErrReadOnly, fsx.ErrIO, fsx.ErrNoSpace, fsx.ErrTooManyFiles, fsx.ErrShort, fs.ErrNotExist}

func IsTyped(err error) bool {
	for _, t := range typed {
		if errors.Is(err, t) {
			return true
		}
	}
	return false
}
