package cli

import (
	"errors"
	"fmt"
	"strings"

	"graven"
	"graven/internal/format/ending"
)

// ClosingText describes the closing of a vault.
func ClosingText(seq uint64, successor string) string {
	if successor == "" {
		return fmt.Sprintf("closed at record %d, no successor", seq)
	}
	return fmt.Sprintf("closed at record %d, successor %s", seq, successor)
}

// endHint returns the advice for an error about a closed or removed vault. Other refusals share its kind, so a server's
// refusal of a write is known only by its text.
func endHint(err error, vault string) (hint string, is bool) {
	says := func(kind error, text string) bool { return errors.Is(err, kind) && strings.Contains(err.Error(), text) }
	switch {
	case errors.Is(err, graven.ErrRemoved):
		return "Its name cannot be used again. Its folder under removed/ in the store says when it ended, and what continues it.", true
	case says(graven.ErrDenied, ending.Refusal+", and accepts"):
		return "Nothing was written. To see which vault continues this one, run: graven policy --vault " + vault, true
	case says(graven.ErrDenied, "only a closed vault can be removed; this is a mirror"):
		return `Nothing was changed. Run "graven vault close" at the source, and then "graven sync".`, true
	case says(graven.ErrDenied, "only a closed vault can be removed"):
		return "Nothing was changed. Closing cannot be undone, and a successor cannot be named later. To close it, run: graven vault close " + vault +
			" --successor @FILE, or leave out --successor if no vault continues it.", true
	case says(graven.ErrDenied, "its files may not be deleted"), says(graven.ErrDenied, "own token can remove vaults"), says(graven.ErrVaultExists, "its name cannot be used again"):
		return "", true // the message says what to do
	}
	return "", false
}
