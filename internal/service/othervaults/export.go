package othervaults

// An export learns of other vaults from the dry run of a shred, which every server offers. It must not pass on that
// report's advice to erase.

import (
	"strings"

	"graven/internal/format/errreason"
)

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
