package disposal

// Holds, locks and new classes come every day, and each concerns few blocks. This file finds out which values they reach,
// so that they do not cost a memory. Any other change of the rules does.

import (
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
)

// maxRuleChanges bounds the facts that are followed one by one.
const maxRuleChanges = 10_000

// harmless has the prefixes of the facts that change no rule themselves, in order. The finder follows shreds and disposals.
var harmless = slices.Sorted(slices.Values([]string{
	retain.MarkerPrefix, retain.SubjectPrefix, retain.SharedPrefix, retain.ShredPrefix, retain.ErasureKey, retain.DisposePrefix, retain.DisposalKey,
	retain.ApprovalPrefix, retain.ClockJumpKey, retain.ClockConfirmKey, retain.ReleasePrefix, retain.OverrideKey,
}))

// changedRules sums up facts that make no earlier value expire.
type changedRules struct {
	count int
	reach retain.Selection // the values whose rules may have changed
}

// ruleChanges returns the changes after a record. It reports false if one can have made an earlier value expire, or after
// an error, which the search meets again if it matters.
func (s *survey) ruleChanges(since uint64) (c changedRules, ok bool) {
	facts, ok := s.factsAfter(since)
	var scopes []retention.Scope
	for i := 0; ok && i < len(facts); i++ {
		if class, isClass := strings.CutPrefix(facts[i], retain.ClassPrefix); isClass {
			ok = s.hadNoValues(class, since)
			continue
		}
		var scope retention.Scope
		scope, ok = retain.KeptScopeOf(facts[i])
		scopes = append(scopes, scope)
	}
	if !ok {
		return c, false
	}
	reach, err := s.appraiser.Reach(scopes...)
	return changedRules{len(facts), reach}, err == nil
}

// factsAfter returns the keys of the facts that were written after a record, except for harmless ones.
func (s *survey) factsAfter(since uint64) (facts []string, ok bool) {
	then, err := s.view.At(since)
	if err != nil {
		return nil, false
	}
	add := func(from, to string) bool {
		for e, err := range s.view.In(record.SpaceSystem).ListChanged(then, ledger.Query{From: []byte(from), To: []byte(to), Deleted: true}) {
			if facts = append(facts, string(e.Key)); err != nil || len(facts) > maxRuleChanges {
				return false
			}
		}
		return true
	}
	const beyond = "\xff" // no key of a fact has this byte
	from := retain.Prefix
	for _, prefix := range harmless {
		if !add(from, prefix) {
			return nil, false
		}
		from = prefix + beyond
	}
	ok = add(from, retain.Prefix+beyond) && add(stampkeys.Settings, stampkeys.Settings+"\x00")
	return facts, ok
}

// hadNoValues reports whether all values that a class had up to a record are shredded.
func (s *survey) hadNoValues(class string, last uint64) bool {
	values, err := s.appraiser.OfClass(class)
	if err != nil {
		return false
	}
	records, err := s.search.Propose(values, 1, last)
	return err == nil && records.Len() == 0
}
