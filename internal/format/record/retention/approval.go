package retention

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/format/record"
)

// ActionKind is a kind of change that can require a second actor's approval.
type ActionKind string

// The kinds of actions.
const (
	ActionOverride ActionKind = "override" // weakening a class, a binding or a lock
	ActionRelease  ActionKind = "release"  // ending a legal hold
	ActionShred    ActionKind = "shred"    // destroying values whose class has no period
)

// Check returns an error unless the kind exists.
func (k ActionKind) Check() error {
	if k != ActionOverride && k != ActionRelease && k != ActionShred {
		return fmt.Errorf("the action %.40q must be %s, %s or %s", k, ActionRelease, ActionOverride, ActionShred)
	}
	return nil
}

// Approvers says which actions require an approval, and who can give it. The zero value requires none.
type Approvers struct {
	Actions []ActionKind `json:"actions,omitempty"`
	Actors  []string     `json:"actors,omitempty"`
}

// IsZero reports whether approvals are off.
func (a Approvers) IsZero() bool { return len(a.Actions)+len(a.Actors) == 0 }

// Has reports whether an actor is an approver.
func (a Approvers) Has(actor string) bool { return slices.Contains(a.Actors, actor) }

// Sorted returns the setting as it is stored: both lists sorted, without repetitions.
func (a Approvers) Sorted() Approvers {
	return Approvers{slices.Compact(slices.Sorted(slices.Values(a.Actions))), slices.Compact(slices.Sorted(slices.Values(a.Actors)))}
}

// Check returns an error unless the setting is well formed.
func (a Approvers) Check() error {
	if (len(a.Actions) == 0) != (len(a.Actors) == 0) {
		return errors.New("approvals require at least one action and one approver")
	}
	for _, actor := range a.Actors {
		if actor == "" || len(actor) > record.MaxName || !utf8.ValidString(actor) {
			return fmt.Errorf("the approver %.40q must be 1 to %d bytes of UTF-8", actor, record.MaxName)
		}
	}
	for _, kind := range a.Actions {
		if err := kind.Check(); err != nil {
			return err
		}
	}
	return nil
}

// String returns the setting as a clause for people.
func (a Approvers) String() string {
	if a.IsZero() {
		return "nothing requires an approval"
	}
	kinds := make([]string, len(a.Actions))
	for i, kind := range a.Actions {
		kinds[i] = string(kind)
	}
	return fmt.Sprintf("one of %q must approve each %s", a.Actors, strings.Join(kinds, ", "))
}

// Action is one change that an approver can allow. The error that refuses the change has its fields.
type Action struct {
	Kind ActionKind `json:"kind"`
	// Target is hold/MATTER or hold/MATTER/SCOPE for a release, and subject/PSEUDONYM for a shred. For an override it is
	// the key of the changed fact without "retention/", such as class/trades. A write-off is the shred of lost-keys,
	// and the destruction of a version that of destroy/RECORD/version:KEY@N.
	Target string `json:"target"`
	// To is the new value of that fact without its reason. It is empty for a removal, a release and a shred.
	To string `json:"to,omitempty"`
}

// MaxApproval bounds how long an approval can wait for its action.
const MaxApproval = 30 * 24 * time.Hour
