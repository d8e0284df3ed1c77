package retain

// A rule for a prefix can also delete current values by their age, as Expiration does in S3. That destroys nothing. It
// starts the delay after which pruning frees them.

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// ExpiringKey is empty. It is put with every note for which [Note.Expiring] holds, so that the transaction needs the
// feature under which such a note can be read.
const ExpiringKey = Prefix + "expiring"

// Expiring reports whether a note has a rule that deletes current values, or approves one.
func (n Note) Expiring() bool {
	if n.Action != nil {
		n, _ = ParseNote([]byte(n.Action.To)) // it is zero for a removal
	}
	return slices.ContainsFunc(n.Prune, func(r retention.PruneRule) bool { return r.ExpireDays != 0 })
}

// ownTypes begin the media types of the values that Graven keeps among the keys of users, and that must stay current.
var ownTypes = []string{"application/vnd.graven.events.", "application/vnd.graven.tree+", "application/vnd.graven.immudb-cursor+"}

// CanLapse reports whether a rule may delete a key's value for its age.
func CanLapse(policy *record.Policy, key []byte, mediaType string) bool {
	_, once := policy.WritesOnce(slices.Concat([]byte{record.SpaceUser}, key))
	ownType := slices.ContainsFunc(ownTypes, func(prefix string) bool { return strings.HasPrefix(mediaType, prefix) })
	return !once && !policy.Closed() && !ownType && !bytes.HasPrefix(key, []byte(LanePrefix))
}

// LapseTime returns the first midnight UTC after some days have passed since a write.
func LapseTime(written time.Time, days int) time.Time {
	return written.UTC().Truncate(24*time.Hour).AddDate(0, 0, days+1)
}

// Lapsed reports whether the version of a key that a record wrote is older than a rule allows a current one to be.
func (a *Appraiser) Lapsed(key []byte, seq uint64) (bool, error) {
	rules, err := a.PruneRules(key, "")
	rules = slices.DeleteFunc(rules, func(r retention.PruneRule) bool { return r.ExpireDays == 0 })
	if err != nil || len(rules) == 0 {
		return false, err
	}
	start, known, err := a.startOf(seq)
	if err != nil || !known {
		return false, err
	}
	return slices.ContainsFunc(rules, func(r retention.PruneRule) bool { return !a.now.Before(LapseTime(start, r.ExpireDays)) }), nil
}

// lapsesSooner reports whether new rules would delete some value earlier than the old ones.
func lapsesSooner(next, earlier []retention.PruneRule) bool {
	return slices.ContainsFunc(next, func(n retention.PruneRule) bool {
		return n.ExpireDays != 0 && !slices.ContainsFunc(earlier, func(e retention.PruneRule) bool {
			return e.ExpireDays != 0 && strings.HasPrefix(n.Prefix, e.Prefix) && n.ExpireDays >= e.ExpireDays
		})
	})
}
