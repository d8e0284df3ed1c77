package layout

import "fmt"

// AbsentStreamNote is the note of a report whose search is of a stream without batches. It is the vault's claim, because a
// search with dates proves nothing of other hours.
func AbsentStreamNote(stream string) string {
	return fmt.Sprintf("NO SUCH STREAM: the vault says that the stream %q does not exist, or has no events in any hour. Check its name.", stream)
}
