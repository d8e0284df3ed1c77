package cli

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
)

// ClosingText describes the closing of a vault.
func ClosingText(seq uint64, successor string) string {
	if seq == 0 {
		return "never closed"
	}
	if successor == "" {
		return fmt.Sprintf("closed at record %d, no successor", seq)
	}
	return fmt.Sprintf("closed at record %d, successor %s", seq, successor)
}

// endHint returns the advice for an error about a closed or removed vault.
func endHint(err error, vault string) (hint notice.Notice, is bool) {
	switch {
	case errors.Is(err, base.ErrRemoved):
		return notice.Of("Its name cannot be used again. Its folder under removed/ in the store says when it ended, and what continues it."), true
	case deniedFor(err, errreason.VaultClosed):
		return notice.Of("Nothing was written. To see which vault continues this one, run: ", notice.Run("graven policy")), true
	case deniedFor(err, errreason.VaultOpen) && errors.Is(err, errreason.Mirror):
		return notice.Of("Nothing was changed. Close the vault at the source, and then sync this mirror again. If the source is lost, add --source-lost.\n"+
			"To close it, run: ", notice.Run("graven vault close %s --store SOURCE", vault)), true
	case deniedFor(err, errreason.VaultOpen):
		return notice.Of("Nothing was changed. Closing cannot be undone, and a successor cannot be named later. To close it, run: ", notice.Run("graven vault close %s --successor @FILE", vault), ", or leave out --successor if no vault continues it."), true
	case deniedFor(err, errreason.FilesProtected, errreason.OperatorRemoves), errors.Is(err, base.ErrVaultExists) && errors.Is(err, errreason.NameRetired):
		return notice.Notice{}, true // the message says what to do
	}
	return notice.Notice{}, false
}
