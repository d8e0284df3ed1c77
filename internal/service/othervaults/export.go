package othervaults

// An export learns of other vaults from the dry run of a shred, which every server offers. It must not pass on that
// report's advice to erase.

import (
	"strings"

	"graven/internal/format/errreason"
)

// ExportAdvice is the warning of an export about another vault that has the subject.
func ExportAdvice(vault string) string {
	return holder{name: vault}.warning("; export them too, with --vault %s or --all-vaults", vault)
}

// ForExport rewords an error of [Search.Annotate]. The result matches the same errors.
func ForExport(err error) error {
	return reworded{err, strings.ReplaceAll(err.Error(), errreason.HasSubject+"; shred there too", errreason.HasSubject+"; export them")}
}

type reworded struct {
	error
	text string
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.error }
