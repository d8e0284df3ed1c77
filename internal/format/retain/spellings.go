package retain

// A scope is compared byte by byte, and verifiers know no other rule. A writer keeps more: a hold or an extension also
// covers the keys that look the same, and so does a binding. Events and rules of pruning do not, because they destroy.

import (
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/spelling"
)

// isNamed reports whether a scope selects keys by a name that may have other spellings.
func isNamed(s retention.Scope) bool {
	return (s.Kind == retention.OfKey || s.Kind == retention.OfPrefix) && spelling.MayVary(s.Value)
}

// SelectsRespelled reports whether a scope selects a key only in another spelling.
func SelectsRespelled(s retention.Scope, key string) bool {
	if !isNamed(s) {
		return false
	}
	if s.Kind == retention.OfKey {
		return key != s.Value && spelling.Equal(key, s.Value)
	}
	hasBytes := len(key) >= len(s.Value) && key[:len(s.Value)] == s.Value
	return !hasBytes && spelling.HasPrefix(key, s.Value)
}

// respelledRules returns the holds and extensions that name a value's key in another spelling.
func (r *Reader) respelledRules(u *Use) (rules []retention.Rule, err error) {
	key := u.userKey()
	if r.recorded || r.finder == nil || !r.perKey || !spelling.MayVary(key) {
		return nil, nil
	}
	for _, s := range r.holds.named {
		if !SelectsRespelled(s, key) {
			continue
		}
		if rules, err = r.appendHolds(rules, s, u); err != nil {
			return nil, err
		}
	}
	for _, kind := range []retention.ScopeKind{retention.OfKey, retention.OfPrefix} {
		if rules, err = r.appendRespelledExtensions(rules, kind, key); err != nil {
			return nil, err
		}
	}
	for i := range rules {
		rules[i].Text += "; that includes other Unicode spellings of the name"
	}
	return rules, nil
}

func (r *Reader) appendRespelledExtensions(rules []retention.Rule, kind retention.ScopeKind, key string) ([]retention.Rule, error) {
	if !r.used[UntilPrefix+string(kind)] {
		return rules, nil
	}
	under, search := UntilPrefix+string(kind)+":", spelling.OtherPrefixes
	if kind == retention.OfKey {
		search = spelling.Others
	}
	r.finder.dependOnAll(record.SpaceSystem, []byte(under))
	names, err := search(key, func(prefix string) (bool, error) {
		f, err := first(r.log, under+prefix)
		return f.Seq != 0, err
	})
	for i := 0; err == nil && i < len(names); i++ {
		var f Fact
		if f, err = r.log.Fact(under + names[i]); err == nil && f.Live {
			rules, err = r.appendExtension(rules, f, retention.Scope{Kind: kind, Value: names[i]})
		}
	}
	return rules, err
}

// ofName selects the keys that have a name in any spelling.
func (r *Reader) ofName(by By, name string) (Selection, error) {
	all := Selection{userKeys(by, name)}
	if r.finder == nil {
		return all, nil
	}
	others, err := spelling.Others(name, func(prefix string) (bool, error) {
		for _, err := range r.finder.Keys(record.SpaceUser, []byte(prefix)) {
			return true, err
		}
		return false, nil
	})
	for _, other := range others {
		all = append(all, userKeys(by, other))
	}
	return all, err
}
