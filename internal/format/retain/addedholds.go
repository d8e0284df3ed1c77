package retain

// A new hold is added to the set that was read before it, so that placing many does not read all of them each time.

import (
	"maps"
	"slices"
	"strings"

	"graven/internal/format/record/retention"
)

// maxAddedHolds bounds the changes that a [holdCache] remembers. After more, the holds are read again.
const maxAddedHolds = 64

// extended returns what [readHolds] would, or nil unless all changes since the earlier set have placed new holds.
func (c *holdCache) extended(log Log) (*holdSet, error) {
	if c.earlier == nil {
		return nil, nil
	}
	set := *c.earlier
	set.byScope, set.subjects = maps.Clone(set.byScope), slices.Clone(set.subjects)
	set.prefixes, set.named, set.hours = slices.Clone(set.prefixes), slices.Clone(set.named), slices.Clone(set.hours)
	for _, key := range c.changed {
		f, err := log.Fact(key)
		if err != nil || !f.Live {
			return nil, err
		}
		f.Key = key
		if isNew, err := set.insert(f); err != nil || !isNew {
			return nil, err
		}
	}
	return &set, nil
}

// insert is [holdSet.add] for a fact whose key need not be the last. It reports false if the set has that key.
func (set *holdSet) insert(f Fact) (bool, error) {
	one := holdSet{byScope: map[retention.Scope][]hold{}}
	if err := one.add(f); err != nil {
		return false, err
	}
	set.dated, set.perKey = set.dated || one.dated, set.perKey || one.perKey
	set.subjects = append(set.subjects, one.subjects...)
	for s, added := range one.byScope {
		i, known := slices.BinarySearchFunc(set.byScope[s], f.Key, func(h hold, key string) int { return strings.Compare(h.key, key) })
		if known {
			return false, nil
		}
		set.byScope[s] = slices.Insert(slices.Clone(set.byScope[s]), i, added...)
	}
	firstKey := func(s retention.Scope) string { return set.byScope[s][0].key }
	for _, s := range one.named {
		set.named = placeByKey(set.named, s, firstKey)
	}
	for _, s := range one.hours {
		set.hours = placeByKey(set.hours, s, func(s hoursScope) string { return firstKey(s.Scope) })
	}
	for _, prefix := range one.prefixes {
		set.prefixes = placeByKey(set.prefixes, prefix, func(p string) string { return firstKey(retention.Scope{Kind: retention.OfPrefix, Value: p}) })
	}
	return true, nil
}

// placeByKey adds or moves an element to its place in a list that is otherwise sorted by key.
func placeByKey[E comparable](list []E, e E, key func(E) string) []E {
	list = slices.DeleteFunc(list, func(other E) bool { return other == e })
	i, _ := slices.BinarySearchFunc(list, key(e), func(other E, k string) int { return strings.Compare(key(other), k) })
	return slices.Insert(list, i, e)
}
