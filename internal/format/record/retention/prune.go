package retention

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

// PruneRule lets a disposal free the old versions of the keys with a prefix, as [Class.PruneAfter] does for a class. S3
// calls it a lifecycle rule for noncurrent versions.
type PruneRule struct {
	Prefix string `json:"prefix"`
	// After is how long ago a version must have been replaced or deleted. If it is zero, the rule frees nothing.
	After Period `json:"after"`
	// Newer is how many of the newest replaced versions of each key stay, however old they are.
	Newer int `json:"newer,omitempty"`
	// Markers also removes an S3 delete marker once it is the only version of its key.
	Markers bool `json:"markers,omitempty"`
	// ExpireDays lets a disposal delete a key at the first midnight UTC after its current value has reached that age, as
	// Expiration does in S3. The value stays until it is pruned. If it is zero, no key is deleted.
	ExpireDays int `json:"expireDays,omitempty"`
}

// maxExpireDays is the greatest [PruneRule.ExpireDays].
const maxExpireDays = 365 * maxYears

// MaxNewer is the greatest [PruneRule.Newer], as in S3.
const MaxNewer = 100

// Check returns an error unless the rule is well formed.
func (r PruneRule) Check() error {
	switch {
	case len(r.Prefix) > MaxScope || !utf8.ValidString(r.Prefix):
		return fmt.Errorf("the prefix %.40q must be at most %d bytes of UTF-8", r.Prefix, MaxScope)
	case r.After.Unlimited:
		return errors.New("the period of pruning cannot be unlimited; write none to switch pruning off")
	case r.Newer < 0 || r.Newer > MaxNewer:
		return fmt.Errorf("the number of newer versions must be from 0 to %d, but is %d", MaxNewer, r.Newer)
	case r.ExpireDays < 0 || r.ExpireDays > maxExpireDays:
		return fmt.Errorf("the days until a current value is deleted must be from 0 to %d, but are %d", maxExpireDays, r.ExpireDays)
	}
	return r.After.check()
}

// String returns the rule as a clause for people.
func (r PruneRule) String() string {
	text := fmt.Sprintf("prefix %q: ", r.Prefix)
	if r.After.IsZero() {
		text += "old versions stay unless their class prunes them"
	} else {
		text += "old versions are pruned after " + r.After.Words()
	}
	if r.Newer > 0 {
		text += fmt.Sprintf(", except for the newest %d", r.Newer)
	}
	if r.Markers {
		text += "; delete markers without versions are removed"
	}
	if r.ExpireDays > 0 {
		text += "; current values are deleted after " + Period{Seconds: int64(r.ExpireDays) * day}.Words()
	}
	return text
}
