package ledger

import (
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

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
		return s.TableClass(name, numbers, w.ledger.Genesis.Class)
	})
}

func (w *View) bound(find func(retain.Classes) *retention.Binding) (Bound, error) {
	facts, err := w.Retention()
	if err != nil {
		return Bound{}, err
	}
	if b := find(facts.Classes); b != nil {
		return Bound{*b, facts.Encrypts(b.Class)}, nil
	}
	return Bound{}, nil
}
