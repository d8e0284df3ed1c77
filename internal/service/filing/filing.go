// Package filing tells a writer which class a vault will give to a value, before the value is sent. The vault may be on a
// server. It decides again at the commit, so the answers serve only to plan: where clear text may wait, and which values
// share a transaction.
//
//	rules, err := filing.Read(ctx, vault.Retention())
//	if err == nil && rules.Binding(key).Encrypted {
//		// keep the value off the disk
//	}
package filing

import (
	"context"
	"slices"
	"strings"

	"graven"
	"graven/internal/format/retain"
	"graven/record/retention"
)

// Rules are the classes of a vault and its bindings of prefixes, at one moment. The zero value has none.
type Rules struct {
	classes []retention.Class
	bound   []graven.Bound // from the longest prefix to the shortest
}

// Read returns the present rules.
func Read(ctx context.Context, m retention.Manager) (Rules, error) {
	o, err := m.Overview(ctx)
	if err != nil {
		return Rules{}, err
	}
	r := Rules{classes: o.Classes}
	for _, b := range o.Bindings {
		if b.Scope.Kind == retention.OfPrefix {
			r.bound = append(r.bound, graven.Bound{Binding: b, Encrypted: r.Class(b.Class).Encrypt})
		}
	}
	slices.SortFunc(r.bound, func(a, b graven.Bound) int { return len(b.Scope.Value) - len(a.Scope.Value) })
	return r, nil
}

// HasClasses reports whether any class has rules.
func (r Rules) HasClasses() bool { return len(r.classes) > 0 }

// Class returns the zero value for a class without rules.
func (r Rules) Class(name string) retention.Class {
	if i := slices.IndexFunc(r.classes, func(c retention.Class) bool { return c.Name == name }); i >= 0 {
		return r.classes[i]
	}
	return retention.Class{}
}

// Binding is [graven.View.KeyBinding].
func (r Rules) Binding(key []byte) graven.Bound {
	name := string(key)
	for _, b := range r.bound {
		if strings.HasPrefix(name, b.Scope.Value) && !strings.HasPrefix(name, retain.LanePrefix) {
			return b
		}
	}
	return graven.Bound{}
}

// EncryptsUnder reports whether a prefix that begins with this one is bound to an encrypted class.
func (r Rules) EncryptsUnder(prefix string) bool {
	return slices.ContainsFunc(r.bound, func(b graven.Bound) bool { return b.Encrypted && strings.HasPrefix(b.Scope.Value, prefix) })
}
