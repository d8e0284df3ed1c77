package check

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/statestore"
	"graven/internal/storage/tilestore"
)

// ReadFinding returns the finding for an error from reading the index, the state, the log or the tiles. It is about
// file, unless the error names the damaged one.
func ReadFinding(file string, err error) base.Finding {
	f := base.Findingf(file, -1, "%v", err)
	const differs = "expected %s, got %s"
	if d, is := errors.AsType[*index.DamageError](err); is {
		f.File, f.Offset, f.What = d.File, d.Offset, fmt.Sprintf(differs, d.Want, d.Got)
	} else if d, is := errors.AsType[*statestore.DamageError](err); is {
		f.File, f.Offset, f.What = d.File, int64(d.Offset), fmt.Sprintf(differs, d.Wanted, d.Got)
	} else if d, is := errors.AsType[*journal.DamageError](err); is {
		f.File, f.Offset, f.What = d.File, d.Offset, fmt.Sprintf(differs+"; restore the file from a copy", d.Want, d.Got)
	} else if d, is := errors.AsType[*tilestore.DamageError](err); is {
		f.File, f.Offset, f.What = d.File, d.Offset, fmt.Sprintf(differs, d.Wanted, d.Got)
	}
	return f
}
