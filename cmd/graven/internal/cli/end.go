package cli

import (
	"errors"
	"fmt"

	"graven"
	"graven/internal/format/errreason"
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
func endHint(err error, vault string) (hint string, is bool) {
	switch {
	case errors.Is(err, graven.ErrRemoved):
		return "Its name cannot be used again. Its folder under removed/ in the store says when it ended, and what continues it.", true
	case deniedFor(err, errreason.VaultClosed):
		return "Nothing was written. To see which vault continues this one, run: graven policy", true
	case deniedFor(err, errreason.VaultOpen) && errors.Is(err, errreason.Mirror):
		return "Nothing was changed. Close the vault at the source, and then sync this mirror again. If the source is lost, add --source-lost.\n" +
			"To close it, run: graven vault close " + vault + " --store SOURCE", true
	case deniedFor(err, errreason.VaultOpen):
		return "Nothing was changed. Closing cannot be undone, and a successor cannot be named later. To close it, run: graven vault close " + vault +
			" --successor @FILE, or leave out --successor if no vault continues it.", true
	case deniedFor(err, errreason.FilesProtected, errreason.OperatorRemoves), errors.Is(err, graven.ErrVaultExists) && errors.Is(err, errreason.NameRetired):
		return "", true // the message says what to do
	}
	return "", false
}
