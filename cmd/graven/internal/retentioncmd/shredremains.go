package retentioncmd

import (
	"fmt"

	"graven/internal/format/errreason"
)

// stillReadable continues the result of a shred with what its warnings say is left, because many read only that line.
func stillReadable(warnings []string) (text string) {
	versions, uncounted := 0, false
	for _, warning := range warnings {
		n := errreason.ReadableVersions(warning)
		versions += n
		uncounted = uncounted || n == 0 && errreason.IsReadableWarning(warning)
	}
	switch {
	case versions == 1:
		text = ", 1 earlier version stays readable"
	case versions > 1:
		text = fmt.Sprintf(", %d earlier versions stay readable", versions)
	}
	if uncounted {
		text += ", other data may stay readable (see the warnings)"
	}
	return text
}
