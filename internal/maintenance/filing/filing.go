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
	"cmp"
	"context"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Rules are the classes of a vault and its bindings, at one moment. The zero value has none.
type Rules struct{ classes retain.Classes }

// Of returns the rules that an overview lists.
func Of(o *retention.Overview) Rules { return Rules{retain.Present(o.Classes, o.Bindings)} }

// Read returns the present rules.
func Read(ctx context.Context, m retention.Manager) (Rules, error) {
	o, err := m.Overview(ctx)
	if err != nil {
		return Rules{}, err
	}
	return Of(o), nil
}

// HasClasses reports whether any class has rules.
func (r Rules) HasClasses() bool { return !r.classes.IsZero() }

// HasEncrypted reports whether a class encrypts its values.
func (r Rules) HasEncrypted() bool { return r.classes.HasEncrypted() }

// Class returns the zero value for a class without rules.
func (r Rules) Class(name string) retention.Class {
	return *cmp.Or(r.classes.Get(name), &retention.Class{})
}

// Weaker says how a class protects its values less than another one, or returns "".
func (r Rules) Weaker(class, than string) string { return r.classes.Weaker(class, than) }

// Binding is [ledger.View.KeyBinding], also for the other Unicode spellings of a bound prefix.
func (r Rules) Binding(key []byte) ledger.Bound { return r.bound(r.classes.MeantBinding(key)) }

// NearMiss returns an encrypted binding that would cover a key if that were spelled a little differently.
func (r Rules) NearMiss(key []byte) ledger.Bound { return r.bound(r.classes.NearMiss(key)) }

// LossAgainst says what a value lacks that an encrypted binding would have given to it, or returns "".
func (r Rules) LossAgainst(b ledger.Bound, class string, hasSubject bool) string {
	return r.classes.LossAgainst(&b.Binding, class, hasSubject)
}

// TableBinding returns the binding that a new table would get.
func (r Rules) TableBinding(schema, name string) ledger.Bound {
	return r.bound(r.classes.TableBinding(strings.TrimPrefix(schema+"."+name, "public."), nil))
}

func (r Rules) bound(b *retention.Binding) ledger.Bound {
	if b == nil {
		return ledger.Bound{}
	}
	return ledger.Bound{Binding: *b, Encrypted: r.classes.Encrypts(b.Class)}
}

// EncryptsUnder reports whether a prefix that begins with this one is bound to an encrypted class.
func (r Rules) EncryptsUnder(prefix string) bool {
	return slices.ContainsFunc(r.classes.Bindings(), func(b retention.Binding) bool {
		return b.Scope.Kind == retention.OfPrefix && strings.HasPrefix(b.Scope.Value, prefix) && r.classes.Encrypts(b.Class)
	})
}
