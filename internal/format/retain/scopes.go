package retain

import (
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// userKey returns the key by which prefixes and keys select a value. It is empty outside the users' key space.
func (u *Use) userKey() string {
	if u.Op.Kind.WritesKey() && u.Op.Space == record.SpaceUser {
		return string(u.Op.Key)
	}
	return ""
}

// Scopes returns those that select a value, for periods, holds and audit packages alike. The class and the pseudonym of u
// are those of [Classes.FilingOf]. A key has many prefixes, so they are included only on request.
func (s Classes) Scopes(u *Use, prefixes bool) []retention.Scope {
	key := u.userKey()
	scopes := []retention.Scope{{Kind: retention.OfClass, Value: u.Class}, {Kind: retention.OfPseudonym, Value: u.Pseudonym}, {Kind: retention.OfKey, Value: key}}
	if key != "" {
		scopes = append(scopes, retention.VersionScope(u.Op.Key, u.Op.N))
	}
	table, _ := TableOf(u.Op)
	for _, name := range s.tables[table] {
		scopes = append(scopes, tableScope(name))
	}
	for n := 0; prefixes && n <= min(len(key), retention.MaxScope); n++ {
		scopes = append(scopes, retention.Scope{Kind: retention.OfPrefix, Value: key[:n]})
	}
	return scopes
}
