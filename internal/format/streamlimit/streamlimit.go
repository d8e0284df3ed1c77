// Package streamlimit bounds the event streams that each have their own write-once entry in a vault's policy, because any
// writer can add one. A single entry for all streams lifts the bound.
package streamlimit

import (
	"strings"

	"graven/internal/format/record/events"
)

// Max is the count of entries at which a new stream is refused.
const Max = 1000

// Listed counts the entries of streams among the write-once prefixes of a policy.
func Listed(once []string) (count int) {
	for _, prefix := range once {
		if strings.HasPrefix(prefix, events.Prefix) {
			count++
		}
	}
	return count
}
