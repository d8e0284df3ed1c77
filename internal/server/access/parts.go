package access

// A person in several groups has several grants in one vault. Each is asked by itself, so the role of one never applies
// to the prefix of another.

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/vault"
)

// parts returns a desk for each of the caller's grants.
func (d *Desk) parts() []Desk {
	if len(d.Parts) == 0 {
		return []Desk{*d}
	}
	desks := make([]Desk, len(d.Parts))
	for i, part := range d.Parts {
		part.Root, part.Public = d.Root, d.Public
		desks[i] = NewDesk(d.open, part)
	}
	return desks
}

// anyPartMay is [Desk.May] for several grants. A refusal lists them.
func (d *Desk) anyPartMay(a Action, prefix []byte) (*vault.Vault, error) {
	var refusal error
	var held []string
	for _, part := range d.parts() {
		v, err := part.May(a, prefix)
		if err == nil {
			return v, nil
		}
		if refusal == nil || Allows(part.Roles, a) {
			refusal = err
		}
		held = append(held, part.describe())
	}
	return nil, fmt.Errorf("%w; each grant to a group counts by itself, and yours give %s", refusal, strings.Join(held, "; "))
}

func (r *Rights) describe() string {
	switch {
	case len(r.Roles) == 0:
		return "rights on tables"
	case r.Prefix == "":
		return strings.Join(r.Roles, ",")
	}
	return fmt.Sprintf("%s for the prefix %q", strings.Join(r.Roles, ","), r.Prefix)
}

// partsForTables is [Desk.ForTables] for several grants.
func (d *Desk) partsForTables() (v *vault.Vault) {
	for _, part := range d.parts() {
		if part.allows(Read, nil) && part.allows(Write, nil) {
			return nil
		}
		if v == nil {
			v = part.ForTables()
		}
	}
	return v
}

func (d *Desk) allows(a Action, prefix []byte) bool {
	_, err := d.May(a, prefix)
	return err == nil
}

// Scopes returns the key prefixes under which the caller may take an action, in order. None begins with another.
func (d *Desk) Scopes(a Action) (scopes [][]byte) {
	var all [][]byte
	for _, part := range d.parts() {
		if prefix := []byte(part.Prefix); part.allows(a, prefix) {
			all = append(all, prefix)
		}
	}
	slices.SortFunc(all, bytes.Compare)
	for _, prefix := range all {
		if len(scopes) == 0 || !bytes.HasPrefix(prefix, scopes[len(scopes)-1]) {
			scopes = append(scopes, prefix)
		}
	}
	return scopes
}

// Scope returns a prefix for which [Desk.May] allows an action, if there is one. It is empty if the action is allowed
// in the entire vault. Use it to ask whether the caller may take the action at all.
func (d *Desk) Scope(a Action) []byte {
	if len(d.Parts) > 0 {
		if scopes := d.Scopes(a); len(scopes) > 0 {
			return scopes[0]
		}
	}
	return []byte(d.Prefix)
}

// ScopeOf returns the one of [Desk.Scopes] that covers a key.
func (d *Desk) ScopeOf(a Action, key []byte) (prefix []byte, found bool) {
	for _, prefix := range d.Scopes(a) {
		if bytes.HasPrefix(key, prefix) {
			return prefix, true
		}
	}
	return nil, false
}

// mayReadWritten refuses a caller that may write some key without reading it.
func (d *Desk) mayReadWritten() (*vault.Vault, error) {
	for _, prefix := range d.Scopes(Write) {
		if _, err := d.May(Read, prefix); err != nil {
			return nil, err
		}
	}
	return d.May(Read, d.Scope(Read))
}
