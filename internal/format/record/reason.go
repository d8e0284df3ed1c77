package record

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// TypeReason is the media type of an appended value that says why its transaction was written. As an op, the reason is
// part of the request that an actor signs and a client verifies.
const TypeReason = "text/vnd.graven.reason"

// MaxReason is the length of the longest reason, in bytes.
const MaxReason = 4096

// IsReason reports whether the op appends the reason of its transaction.
func (o *Op) IsReason() bool { return o.Kind == OpAppend && o.Type == TypeReason }

// CheckReason returns an error unless a new transaction can have this reason.
func CheckReason(text string) error {
	if IsBlank(text) || len(text) > MaxReason || !utf8.ValidString(text) {
		return fmt.Errorf("the reason %.40q must be 1 to %d bytes of UTF-8, and not blank", text, MaxReason)
	}
	return nil
}

// TypeClaimedActor is the media type of an appended value that names the person for whom the transaction's actor says
// it acts. Nobody has authenticated that person. The op comes last in its transaction, or just before the reason.
const TypeClaimedActor = "text/vnd.graven.claimed-actor"

// IsClaimedActor reports whether the op appends the claimed actor of its transaction.
func (o *Op) IsClaimedActor() bool { return o.Kind == OpAppend && o.Type == TypeClaimedActor }

// CheckClaimedActor returns an error unless a new transaction can have this claimed actor.
func CheckClaimedActor(name string) error {
	if IsBlank(name) || len(name) > MaxName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("the claimed actor %.40q must be 1 to %d bytes of UTF-8 without control characters, and not blank", name, MaxName)
	}
	return nil
}

// IsAuthorshipType reports whether a value that is appended with this media type is a reason or a claimed actor. Both are
// about the other ops of their transaction, and are filed, kept, erased and read by the same rules.
func IsAuthorshipType(mediaType string) bool {
	return mediaType == TypeReason || mediaType == TypeClaimedActor
}

// IsAuthorship reports whether the op appends the reason or the claimed actor of its transaction.
func (o *Op) IsAuthorship() bool { return o.Kind == OpAppend && IsAuthorshipType(o.Type) }

// CheckAuthorship returns an error unless a transaction can have this claimed actor and this reason. Each may be empty.
func CheckAuthorship(claimedActor, reason string) error {
	if err := CheckClaimedActor(claimedActor); claimedActor != "" && err != nil {
		return err
	}
	if reason == "" {
		return nil
	}
	return CheckReason(reason)
}
