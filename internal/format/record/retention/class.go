package retention

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"graven/internal/format/record"
)

// Mode says who can shorten the period of a class.
type Mode string

const (
	// Compliance means that nobody can.
	Compliance Mode = "compliance"
	// Governance means that an override can, which is recorded with its actor and reason.
	Governance Mode = "governance"
)

// Class holds the rules for the values of one class. Its period and mode apply to all values of the class, also to
// those that were written earlier. Encryption applies to new values.
type Class struct {
	Name string `json:"name"`
	// Keep is how long values must be kept. They expire then, unless the class has DeleteAfter.
	Keep Period `json:"keep"`
	// FromEvent starts the period with an event, see [Manager.Event], instead of with the write.
	FromEvent bool `json:"fromEvent"`
	Mode      Mode `json:"mode"`
	// Encrypt cannot be switched off again.
	Encrypt bool `json:"encrypt"`
	// Closed means that the class takes no more values, for good. Only then, or with FreeExpired, can its expired
	// clear text be disposed of.
	Closed bool `json:"closed"`
	// Officers are the only actors who may override governance mode, sorted. If there are none, any actor may.
	Officers []string `json:"officers,omitempty"`
	// PruneAfter lets a disposal free the versions of keys that were replaced or deleted that long ago. Periods, locks and
	// holds still keep them. If it is zero, they stay.
	PruneAfter Period `json:"pruneAfter,omitzero"`
	// FromOwnDate starts the period of a version at the date that its writer claims, if that is before the write. The claim
	// is the end of its media type, as in "text/plain; graven-date=20160301T120000Z". Only a new class can set it.
	FromOwnDate bool `json:"fromOwnDate,omitempty"`
	// FreeExpired lets a disposal free expired values in clear text although the class is not closed. A vault sets it
	// with the first period of a class that can have clear text, and never clears it. Set it for a class that lacks it.
	FreeExpired bool `json:"freeExpired,omitempty"`
	// DeleteAfter is an upper limit: values expire that long after their period has started, and can be erased as soon as
	// Keep is over. Holds, locks and extensions still keep them. If it is zero, there is no limit.
	DeleteAfter Period `json:"deleteAfter,omitzero"`
}

var className = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// CheckClassName returns an error unless a class can have this name.
func CheckClassName(name string) error {
	if name == record.ClassLog {
		return fmt.Errorf("the class %q is reserved for the vault's own documents", name)
	}
	if !className.MatchString(name) {
		return fmt.Errorf("the class name %.70q must have 1 to 63 characters from a-z, 0-9, '.', '_' and '-', and start with a letter or digit", name)
	}
	return nil
}

// Check returns an error unless the rules are complete and consistent.
func (c *Class) Check() error {
	if err := CheckClassName(c.Name); err != nil {
		return err
	}
	if c.Mode != Compliance && c.Mode != Governance {
		return fmt.Errorf("the mode %.40q must be %s or %s", c.Mode, Compliance, Governance)
	}
	if c.FromEvent && c.Keep.Unlimited {
		return fmt.Errorf("an unlimited period cannot start with an event")
	}
	if c.FromEvent && c.FromOwnDate {
		return fmt.Errorf("a period cannot start both with an event and at a record's own date")
	}
	for i, actor := range c.Officers {
		if actor == "" || len(actor) > record.MaxName || !utf8.ValidString(actor) || i > 0 && c.Officers[i-1] >= actor {
			return fmt.Errorf("the officers must be sorted, distinct names of 1 to %d bytes, but one is %.40q", record.MaxName, actor)
		}
	}
	if c.DeleteAfter.Unlimited {
		return fmt.Errorf("the time after which values are deleted cannot be unlimited; write none to remove it")
	}
	if c.HasLimit() && !c.DeleteAfter.AtLeast(c.Keep) {
		return fmt.Errorf("values cannot be deleted after %s, because that can be before the end of the period for which they must be kept (%s)", c.DeleteAfter.Words(), c.Keep.Words())
	}
	return cmp.Or(c.Keep.check(), c.DeleteAfter.check(), PruneRule{After: c.PruneAfter}.Check())
}

// HasLimit reports whether the class has DeleteAfter. c may be nil.
func (c *Class) HasLimit() bool { return c != nil && !c.DeleteAfter.IsZero() }

// Lifetime returns the period after which values expire, if the class [Class.Expires].
func (c *Class) Lifetime() Period { return cmp.Or(c.DeleteAfter, c.Keep) }

// Expires reports whether values of the class become due for destruction by themselves.
func (c *Class) Expires() bool { return !c.Keep.Unlimited && (c.FromEvent || !c.Lifetime().IsZero()) }

// Weakens says how c protects less than the earlier rules, or returns "" if it does not.
func (c *Class) Weakens(earlier *Class) string {
	switch {
	case earlier.Mode == Compliance && c.Mode != Compliance:
		return "it leaves compliance mode"
	case !c.Keep.AtLeast(earlier.Keep):
		return fmt.Sprintf("it shortens the period from %s to %s", earlier.Keep.Words(), c.Keep.Words())
	case earlier.FromEvent && !c.FromEvent && !c.Keep.Unlimited:
		return "it starts the period with the write instead of an event"
	case c.Mode == Governance && len(earlier.Officers) > 0 &&
		(len(c.Officers) == 0 || slices.ContainsFunc(c.Officers, func(a string) bool { return !slices.Contains(earlier.Officers, a) })):
		return "it lets more actors override governance mode"
	}
	return ""
}
