package vaultdir

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

// ReadClean reads meta/host/clean: the size at which the vault was closed, and
// whether it was closed at all.
func ReadClean(dir fsx.Dir) (size uint64, clean bool) {
	b, err := dir.ReadFile(CleanFile, 64)
	if err != nil {
		return 0, false
	}
	if _, err = fmt.Sscanf(string(b), "clean %d\n", &size); err != nil || string(b) != string(CleanMark(size)) {
		return 0, false
	}
	return size, true
}

func CleanMark(size uint64) []byte { return fmt.Appendf(nil, "clean %d\n", size) }

// Agree holds the mark of a clean end against the published checkpoint: closing
// writes the one after the other, for the same size.
func Agree(mark uint64, head proof.Checkpoint) error {
	if mark != head.Size {
		return fmt.Errorf("%w: the vault was closed at size %d, but its checkpoint has size %d; either meta/host/clean or checkpoint is out of date; restore it from a copy", base.ErrDamaged, mark, head.Size)
	}
	return nil
}

// RestoredFile marks a vault that came from a backup, or whose newest groups may
// be lost, until it is adopted: one line, `restored <size>`, the size at which
// that was. It is host-local and no part of the ledger.
const RestoredFile = "meta/host/restored"

func RestoredMark(size uint64) []byte { return fmt.Appendf(nil, "restored %d\n", size) }

// ReadRestored reads the mark. Of one that is garbled the size is [base.NoLimit]: it is
// a mark all the same, which only adopt takes away.
func ReadRestored(dir fsx.Dir) (size uint64, marked bool, err error) {
	b, err := dir.ReadFile(RestoredFile, 64)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, false, nil
	case errors.Is(err, fsx.ErrTooLarge):
		return base.NoLimit, true, nil
	case err != nil:
		return 0, false, err
	}
	size, err = strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(string(b), "restored "), "\n"), 10, 64)
	if err != nil || string(b) != string(RestoredMark(size)) {
		size = base.NoLimit
	}
	return size, true, nil
}

// RestoredWhy says why a vault with a mark cannot be written.
func RestoredWhy(size uint64) notice.Notice {
	if size == base.NoLimit {
		return notice.Of("the vault was restored from a backup and may lack newer records; run ", notice.Run("graven adopt"), " to make it writable")
	}
	return notice.Sprintf("the vault was restored from a backup at size %d and may lack newer records; run %s to make it writable", size, notice.Run("graven adopt"))
}
