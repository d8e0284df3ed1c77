package retain

// A rule names a class, a subject or a table, and which values those cover depends on bindings and markers. This file
// translates rules into criteria that need only the record.

import (
	"maps"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Reach selects the values that a rule with one of some scopes can cover, unless they are shredded.
func (r *Reader) Reach(scopes ...retention.Scope) (all Selection, err error) {
	namesSubject := false
	for _, s := range scopes {
		s, _ = s.Dates()
		own, err := r.reachOf(s)
		if err != nil {
			return nil, err
		}
		all = append(all, own...)
		namesSubject = namesSubject || s.Kind == retention.OfPseudonym
	}
	if namesSubject {
		owned, err := r.mayHaveOwners()
		if err != nil {
			return nil, err
		}
		all = append(all, owned...)
	}
	return withDependents(all), nil
}

func withDependents(s Selection) Selection {
	if len(s) == 0 {
		return nil
	}
	return append(s, Criterion{By: ByDependence})
}

func (r *Reader) reachOf(s retention.Scope) (Selection, error) {
	key, spelled := s.VersionKey()
	if stream, _, ok := HeldHours(s); ok {
		s.Value = events.KeyPrefix(stream)
	}
	switch {
	case s.Kind == retention.OfClass:
		return r.OfClass(s.Value)
	case s.Kind == retention.OfPseudonym:
		return r.ofPseudonym(s.Value)
	case s.Kind == retention.OfTable:
		return r.classes.ofTable(s.Value), nil
	case s.Kind == retention.OfPrefix && s.Value != "":
		return r.ofName(ByPrefix, s.Value)
	case s.Kind == retention.OfKey:
		return r.ofName(ByKey, s.Value)
	case spelled:
		return Selection{userKeys(ByKey, key)}, nil
	}
	return Selection{{By: Everything}}, nil
}

func userKeys(by By, key string) Criterion {
	return Criterion{By: by, Space: record.SpaceUser, Key: []byte(key)}
}

// OfClass selects the values whose [Protection] has a class, unless they are shredded.
func (r *Reader) OfClass(class string) (Selection, error) {
	bound, err := r.BoundInClear(class)
	return append(bound, Criterion{By: ByClear, Class: class}, Criterion{By: ByKeyClass, Class: class}), err
}

// BoundInClear selects the values in clear text to which a binding has given a class.
func (r *Reader) BoundInClear(class string) (all Selection, err error) {
	encryptsFrom, err := r.encryptsFrom(class)
	if err != nil {
		return nil, err
	}
	for scope, history := range r.classes.bound.byScope {
		allowedClear := slices.ContainsFunc(history, func(v bindingVersion) bool {
			return v.binding != nil && v.binding.Class == class && v.seq < encryptsFrom
		})
		switch {
		case !allowedClear:
		case scope.Kind == retention.OfTable:
			all = append(all, r.classes.ofTable(scope.Value)...)
		case scope.Value == "":
			all = append(all, Criterion{By: Everything})
		default:
			all = append(all, userKeys(ByPrefix, scope.Value), Criterion{By: ByPrefix, Space: record.SpaceObject, Key: []byte(scope.Value)})
		}
	}
	return all, nil
}

// encryptsFrom returns the record since which a class has been encrypted without a break, or upcoming.
func (r *Reader) encryptsFrom(class string) (uint64, error) {
	from := uint64(upcoming)
	for f, err := range r.log.History(ClassPrefix + class) {
		var n Note
		if err == nil && f.Live {
			n, err = NoteOf(r.log, f)
		}
		if err != nil || n.Class == nil || !n.Class.Encrypt {
			return from, err
		}
		from = f.Seq
	}
	return from, nil
}

func (s Classes) ofTable(name string) (all Selection) {
	for _, number := range slices.Sorted(maps.Keys(s.tables)) {
		if number > 0 && s.tables.has(name, number) {
			all = append(all, Criterion{By: ByTable, Table: number})
		}
	}
	return all
}

func (r *Reader) ofPseudonym(pseudonym string) (all Selection, err error) {
	for f, err := range r.log.Facts(SubjectPrefix + pseudonym + "/") {
		if err != nil {
			return nil, err
		}
		key, _, err := ParseListing(f.Key)
		if err != nil {
			return nil, breach("the fact %q: %v", f.Key, err)
		}
		all = append(all, Criterion{By: ByDataKey, DataKey: key.ID})
	}
	return all, nil
}

// mayHaveOwners selects the values for which [Reader.OwnersOf] can find a data subject.
func (r *Reader) mayHaveOwners() (all Selection, err error) {
	if r.finder == nil {
		return nil, nil
	}
	for _, p := range r.classes.bound.prefixes {
		before := userKeys(ByPrefix, string(p.prefix))
		before.UpTo = p.history[0].seq
		if r.classes.bound.everNeedsSubject(p) {
			all = append(all, before)
		}
	}
	for key, err := range r.finder.Keys(record.SpaceSystem, []byte(events.Prefix)) {
		if err != nil {
			return nil, err
		}
		stream := strings.TrimPrefix(string(key), events.Prefix)
		fields, err := r.SubjectFields(stream)
		if err != nil {
			return nil, err
		}
		if len(fields) > 0 {
			all = append(all, userKeys(ByPrefix, events.KeyPrefix(stream)))
		}
	}
	early, err := r.finder.earlyTables()
	for number := range early {
		all = append(all, Criterion{By: ByTable, Table: number})
	}
	return all, err
}

// everNeedsSubject reports whether a change of a prefix's binding can have put keys under one that needs a data subject.
// That is its own, or that of a shorter or a longer prefix.
func (b bindings) everNeedsSubject(p boundPrefix) bool {
	return slices.ContainsFunc(b.prefixes, func(other boundPrefix) bool {
		n := min(len(p.prefix), len(other.prefix))
		return string(p.prefix[:n]) == string(other.prefix[:n]) &&
			slices.ContainsFunc(other.history, func(v bindingVersion) bool { return v.binding != nil && v.binding.NeedsSubject() })
	})
}

// ScopeOf returns the scope of a hold, an extension, a lock or an event. ok is false for any other fact.
func ScopeOf(fact string) (s retention.Scope, ok bool) {
	if strings.HasPrefix(fact, HoldPrefix) {
		_, s, err := ParseHoldKey(fact)
		return s, err == nil
	}
	for _, prefix := range []string{UntilPrefix, LockPrefix, EventPrefix} {
		if text, is := strings.CutPrefix(fact, prefix); is {
			s, err := parseScope(text)
			return s, err == nil
		}
	}
	return s, false
}

// KeptScopeOf returns the scope of a fact that can change what keeps an earlier value, but not when its period ends: a
// hold, an extension, a lock or a binding. ok is false for any other fact.
func KeptScopeOf(fact string) (s retention.Scope, ok bool) {
	if text, binds := strings.CutPrefix(fact, BindPrefix); binds {
		s, err := parseScope(text)
		return s, err == nil
	}
	s, ok = ScopeOf(fact)
	return s, ok && !strings.HasPrefix(fact, EventPrefix)
}

// ReachOfFacts is [Reader.Reach] for the live holds, extensions or locks whose keys have a prefix.
func (r *Reader) ReachOfFacts(prefix string) (Selection, error) {
	var scopes []retention.Scope
	for f, err := range r.log.Facts(prefix) {
		if err != nil {
			return nil, err
		}
		if s, ok := ScopeOf(f.Key); f.Live && ok {
			scopes = append(scopes, s)
		}
	}
	return r.Reach(scopes...)
}

// EndingBy selects the values that have a period, an extension or a lock which may end by a time.
func (r *Reader) EndingBy(t time.Time) (all Selection, err error) {
	for _, c := range r.classes.All() {
		if !c.Expires() {
			continue
		}
		last, err := ClassHorizon(r.log, t, &c)
		if err != nil {
			return nil, err
		}
		if last == 0 {
			continue
		}
		own, err := r.OfClass(c.Name)
		if err != nil {
			return nil, err
		}
		for _, criterion := range own {
			criterion.UpTo = last
			all = append(all, criterion)
		}
	}
	all = withDependents(all)
	for _, prefix := range []string{UntilPrefix, LockPrefix} {
		own, err := r.ReachOfFacts(prefix)
		if err != nil {
			return nil, err
		}
		all = append(all, own...)
	}
	return all, nil
}

// Reach selects the values whose outcome can be another than [Unaffected].
func (f *Forecast) Reach() (all Selection, err error) {
	p, before := f.proposal, f.before.now.Reader
	switch scope, scoped := ScopeOf(p.key); {
	case p.under(ClassPrefix):
		all, err = before.Reach(retention.Scope{Kind: retention.OfClass, Value: p.note.Class.Name})
	case scoped:
		all, err = f.after.now.Reach(scope) // it knows the numbers of a table that the proposal is the first to name
	case p.under(HoldPrefix):
		all, err = before.ReachOfFacts(p.key + "/")
	case p.key == LifecycleKey:
		all, err = f.reachOfLifecycle()
	case f.hastens:
		all = Selection{{By: Everything}}
	}
	for _, number := range f.tables {
		all = append(all, Criterion{By: ByTable, Table: number})
	}
	return all, err
}

func (f *Forecast) reachOfLifecycle() (Selection, error) {
	rules, err := ReadPruneRules(f.before.now.log)
	if err != nil {
		return nil, err
	}
	var scopes []retention.Scope
	for _, rule := range append(rules, f.proposal.note.Prune...) {
		scopes = append(scopes, retention.Scope{Kind: retention.OfPrefix, Value: rule.Prefix})
	}
	return f.before.now.Reach(scopes...)
}

// FollowsWrites reports whether a write that is no fact can change the rules that cover a value.
func (r *Reader) FollowsWrites(u Use, s *Standing) bool {
	switch {
	case IsDependent(u.Op):
		return true
	case s.Shredded, !r.KeepsSubjects(), s.Pseudonym != "" && !r.StandsIn(u.Op, s.Pseudonym):
		return false
	}
	mayGetOwner := s.Kind == Row || events.StreamOf(u.Op.Key) != "" || len(r.classes.bound.changesAfter(u.Op.Key, u.Seq)) > 0
	return mayGetOwner || s.Kind.IsCompanion()
}

// StartsInOrder reports whether the periods of a later record never start earlier. They can if the vault has given up its
// time stamps.
func (r *Reader) StartsInOrder() bool {
	return !slices.ContainsFunc(r.stamping, func(f Fact) bool { return !f.Live })
}

// LastEnded returns the last record for which a period has ended, or 0. It requires [Reader.StartsInOrder].
func (a *Appraiser) LastEnded(end func(start time.Time) time.Time) (uint64, error) {
	return lastRecord(a.log, func(seq uint64) (bool, error) {
		start, known, err := a.startOf(seq)
		return known && !a.now.Before(end(start)), err
	})
}
