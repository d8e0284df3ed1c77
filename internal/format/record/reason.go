package record

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// TypeReason is the media type of an appended value that says why its transaction was written. As an op, the reason is
// part of the request that an actor signs and a client verifies.
const TypeReason = "text/vnd.graven.reason"

// MaxReason is the length of the longest reason, in bytes.
const MaxReason = 4096

// IsReason reports whether the op appends the reason of its transaction.
func (o *Op) IsReason() bool { return o.Kind == OpAppend && o.Type == TypeReason }

// CheckReason returns an error unless a transaction can have this reason.
func CheckReason(text string) error {
	if strings.TrimSpace(text) == "" || len(text) > MaxReason || !utf8.ValidString(text) {
		return fmt.Errorf("the reason %.40q must be 1 to %d bytes of UTF-8, and not blank", text, MaxReason)
	}
	return nil
}
