package graven

import (
	"context"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// FeatureProtection extends [FeatureLocks] with bindings, and with holds on tables and ranges of dates. The vault adds it in
// the same way, with the first transaction that needs it.
const FeatureProtection = retain.ProtectionFeature

var _ retention.Binder = (*Retention)(nil)

// Bind gives a class to all later values under a prefix or in a table, whichever way they are written. A table need not
// exist yet. It refuses the binding while there are [Retention.Misfits].
func (r *Retention) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Bind(ctx, b, by))
}

// Unbind removes the binding of a scope. Stored values keep their class.
func (r *Retention) Unbind(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Unbind(ctx, s, by))
}

// Misfits returns the tables that must get another class or subject column before [Retention.Bind] accepts a binding. It
// writes nothing, and returns an error if the rules of retention refuse the binding for another reason.
func (r *Retention) Misfits(b retention.Binding, by retention.Change) (tables []string, err error) {
	if err := r.engine().CheckBinding(b, by); err != nil {
		return nil, public(err)
	}
	return publicResult(r.engine().Misfits(b))
}

// Bound is a binding that is in force, with what its class demands. It is the zero value if no binding applies.
type Bound struct {
	retention.Binding
	Encrypted bool
}

// KeyBinding returns the binding for the next value of a user's key, or for an appended value if key is empty.
func (w *View) KeyBinding(key []byte) (Bound, error) {
	return w.bound(func(s retain.Classes) *retention.Binding { return s.KeyBinding(key) })
}

// TableBinding returns the binding for the next rows of a table. numbers are those that it has had (docs/format.md §19),
// by which it keeps a binding when it is renamed. A new table has none. Without a binding, the result has
// no scope, and has the default class if that is encrypted.
func (w *View) TableBinding(name string, numbers ...int64) (Bound, error) {
	return w.bound(func(s retain.Classes) *retention.Binding {
		return s.TableClass(name, numbers, w.engine().Ledger().Genesis.Class)
	})
}

func (w *View) bound(find func(retain.Classes) *retention.Binding) (Bound, error) {
	facts, err := w.engine().Retention()
	if err != nil {
		return Bound{}, public(err)
	}
	if b := find(facts.Classes); b != nil {
		return Bound{*b, facts.Encrypts(b.Class)}, nil
	}
	return Bound{}, nil
}

// Rebind is [Retention.Bind] that accepts [Retention.Misfits]. It is for tables whose present binding forbids the change
// that the new one requires. They take no rows until they are altered to fit, which sql.Bind does.
func (r *Retention) Rebind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Rebind(ctx, b, by))
}
