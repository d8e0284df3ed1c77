package retain

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// holdSet is the holds in force at one position of a log, except those under [VersionHolds]. Once it is read it does
// not change, so readers share it.
type holdSet struct {
	byScope map[retention.Scope][]hold // by their scopes without dates
	// prefixes are the held key prefixes, and subjects the held pseudonyms.
	prefixes, subjects []string
	// named are the held keys and prefixes that may have other spellings.
	named []retention.Scope
	hours []hoursScope
	// perKey is set if some hold depends on the key or the date of a value, and dated if one depends on the date.
	perKey, dated bool
}

type hold struct {
	retention.Rule
	dates retention.Dates
	key   string // of its fact
}

// holdCache keeps the holds for the [Classes] of all positions between two changes of a hold. It is filled on first
// use, because most writes need no holds. It is safe for concurrent use.
type holdCache struct {
	set     atomic.Pointer[holdSet]
	folders folderCache // whose dates those holds need

	// earlier, if not nil, is the set before the facts with the keys in changed were written.
	earlier *holdSet
	changed []string
}

// holdsAt returns the holds at the end of a log. A nil cache remembers nothing.
func (c *holdCache) holdsAt(log Log) (*holdSet, error) {
	if c == nil {
		return readHolds(log)
	}
	if set := c.set.Load(); set != nil {
		return set, nil
	}
	set, err := c.extended(log)
	if set == nil && err == nil {
		set, err = readHolds(log)
	}
	if err == nil {
		c.set.Store(set)
	}
	return set, err
}

// after returns the cache for the position after a transaction.
func (c *holdCache) after(ops []record.Op) *holdCache {
	if c == nil {
		return &holdCache{}
	}
	if !slices.ContainsFunc(ops, changesHoldSet) {
		return c
	}
	next := &holdCache{earlier: c.set.Load()}
	if next.earlier == nil {
		next.earlier, next.changed = c.earlier, slices.Clone(c.changed)
	}
	for _, op := range ops {
		if changesHoldSet(op) {
			next.changed = append(next.changed, string(op.Key))
		}
	}
	if next.earlier == nil || len(next.changed) > maxAddedHolds {
		return &holdCache{}
	}
	return next
}

func changesHoldSet(op record.Op) bool {
	return IsFact(&op) && strings.HasPrefix(string(op.Key), HoldPrefix) && !strings.HasPrefix(string(op.Key), VersionHolds)
}

// readHolds lists the hold facts, released ones included, in the order of their keys. It jumps over the range of
// [VersionHolds], which may have a fact for each version.
func readHolds(log Log) (*holdSet, error) {
	set := &holdSet{byScope: map[retention.Scope][]hold{}}
	if stopped, err := set.addUnder(log, HoldPrefix); err != nil || !stopped {
		return set, err
	}
	// A log lists only by prefix. The keys after that range fall under a few prefixes that lie outside it.
	for from := VersionHoldsEnd; ; {
		f, err := log.FirstFact(HoldPrefix, from)
		if err != nil || f.Seq == 0 {
			return set, err
		}
		length := len(HoldPrefix)
		for strings.HasPrefix(VersionHolds, f.Key[:length]) {
			length++
		}
		if _, err := set.addUnder(log, f.Key[:length]); err != nil {
			return nil, err
		}
		last := f.Key[length-1]
		if last == math.MaxUint8 {
			return set, nil
		}
		from = f.Key[:length-1] + string([]byte{last + 1})
	}
}

// addUnder adds the holds in force with a prefix, and reports whether it has stopped at the first of [VersionHolds].
func (set *holdSet) addUnder(log Log, prefix string) (stopped bool, err error) {
	for f, err := range log.Facts(prefix) {
		if err != nil {
			return false, err
		}
		if strings.HasPrefix(f.Key, VersionHolds) {
			return true, nil
		}
		if !f.Live {
			continue
		}
		if err := set.add(f); err != nil {
			return false, err
		}
	}
	return false, nil
}

func (set *holdSet) add(f Fact) error {
	matter, s, err := ParseHoldKey(f.Key)
	if err != nil {
		return breach("the fact %q: %v", f.Key, err)
	}
	rule := holdRule(matter, s, f.Seq)
	s, dates := s.Dates()
	if s.Kind == retention.OfPrefix && set.byScope[s] == nil {
		set.prefixes = append(set.prefixes, s.Value)
	}
	if s.Kind == retention.OfPseudonym {
		set.subjects = append(set.subjects, s.Value)
	}
	if isNamed(s) && set.byScope[s] == nil {
		set.named = append(set.named, s)
	}
	if stream, hours, ok := HeldHours(s); ok && set.byScope[s] == nil {
		set.hours = append(set.hours, hoursScope{s, stream, hours})
	}
	set.dated = set.dated || !dates.IsZero()
	set.perKey = set.perKey || byKey(s.Kind) || set.dated
	set.byScope[s] = append(set.byScope[s], hold{rule, dates, f.Key})
	return nil
}

func holdRule(matter string, s retention.Scope, seq uint64) retention.Rule {
	return retention.Rule{
		Kind: retention.ByHold, Scope: s, Matter: matter, Seq: seq,
		Text: fmt.Sprintf("the legal hold %q covers %v (record %d)", matter, s, seq),
	}
}
