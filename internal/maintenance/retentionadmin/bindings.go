package retentionadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// Bind implements [retention.Binder].
func (a *Admin) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	if err := a.CheckBinding(b, by); err != nil {
		return 0, err
	}
	w := a.vault.View()
	if err := tablesFit(w, &b); err != nil {
		return 0, err
	}
	return a.commitScoped(ctx, a.bindingFacts(w, b, by))
}

func (a *Admin) bindingFacts(w *ledger.View, b retention.Binding, by retention.Change) *facts {
	f := a.newFacts(by)
	f.note(retain.BindKey(b.Scope), retain.Note{Binding: &b, Reason: by.Reason}, nil)
	f.override(by)
	f.track(w, b.Scope)
	return f
}

// CheckBinding returns the error that the rule has for [Admin.Bind]. It does not ask whether existing tables fit.
func (a *Admin) CheckBinding(b retention.Binding, by retention.Change) error {
	if err := b.Check(); err != nil {
		return invalid(err)
	}
	if err := a.knowsClass(b.Class); err != nil {
		return err
	}
	if fixed := strings.Count(b.Scope.Value, "/"); b.SubjectSegment != 0 && b.SubjectSegment <= fixed {
		return invalid(fmt.Errorf("segment %d is part of %v, so all keys would have one data subject; the first segment after it is %d", b.SubjectSegment, b.Scope, fixed+1))
	}
	if b.Scope.Kind == retention.OfPrefix && strings.HasPrefix(b.Scope.Value, retain.LanePrefix) {
		return invalid(fmt.Errorf("the keys under %q belong to lanes, and cannot be bound", retain.LanePrefix))
	}
	if err := a.checkBoundPrefix(b); err != nil {
		return err
	}
	f := a.bindingFacts(a.vault.View(), b, by)
	if f.err != nil {
		return f.err
	}
	return a.vault.JudgeFacts(&f.Tx)
}

// Unbind implements [retention.Binder].
func (a *Admin) Unbind(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	if err := s.Check(); err != nil {
		return 0, invalid(err)
	}
	f := a.newFacts(by)
	f.Delete([]byte(retain.BindKey(s)), vault.DeleteOptions{})
	f.override(by)
	seq, err := a.commitScoped(ctx, f)
	if bound, unread := a.vault.View().Facts().Fact(retain.BindKey(s)); errors.Is(err, base.ErrNotFound) || retain.IsRehearsal(ctx) && !bound.Live && unread == nil {
		err = fmt.Errorf("a binding of %v: %w", s, base.ErrNotFound)
	}
	return seq, err
}

// tablesFit refuses a binding under which an existing table could take no more rows.
func tablesFit(w *ledger.View, b *retention.Binding) error {
	tables, err := misfits(w, b)
	if err != nil || len(tables) == 0 {
		return err
	}
	return fmt.Errorf("%w: the tables %q do not have the class or the data subject of this binding; "+
		"set them with ALTER TABLE … SET (class = …, data_subject = …) first", base.ErrDenied, tables)
}

func misfits(w *ledger.View, b *retention.Binding) (names []string, err error) {
	if b.Scope.Kind == retention.OfPrefix && b.Scope.Value != "" {
		return nil, nil
	}
	facts, err := w.Retention()
	if err != nil {
		return nil, err
	}
	tables, err := places.LiveTables(w)
	for _, d := range tables {
		covered := b.Scope.Value == d.Name
		if now := facts.TableBinding(d.Name, d.Numbers()); now != nil && now.Scope == b.Scope || now == nil && b.Scope.Value == "" {
			covered = true
		}
		if covered && facts.Fits(d, b) != nil {
			names = append(names, d.Name)
		}
	}
	return names, err
}

// track adds the first markers of a table that a scope names. The committer writes all later ones.
func (f *facts) track(w *ledger.View, s retention.Scope) {
	if s, _ = s.Dates(); s.Kind != retention.OfTable || f.err != nil {
		return
	}
	var known *ledger.Retention
	if known, f.err = w.Retention(); f.err != nil || known.Tracks(s.Value) {
		return
	}
	var numbers []int64
	var newest uint64
	numbers, newest, f.err = numbersOf(w, s.Value)
	for _, number := range append(numbers, 0) {
		f.Put([]byte(retain.TableMarker(s.Value, number)), vault.Bytes(nil), vault.PutOptions{})
	}
	key := retain.DefinitionKey(s.Value)
	f.In(record.SpaceSQL)
	f.RequireUnchanged(key, append(slices.Clone(key), 0), newest)
	f.In(record.SpaceSystem)
}

// numbersOf returns the numbers of the table with a name and of dropped ones, and the newest record that defined or
// dropped one. A table that now exists under another name does not count.
func numbersOf(w *ledger.View, name string) (numbers []int64, newest uint64, err error) {
	w = w.In(record.SpaceSQL)
	for e, err := range w.History(retain.DefinitionKey(name)) {
		if errors.Is(err, base.ErrNotFound) {
			return nil, 0, nil
		}
		if err != nil {
			return nil, 0, err
		}
		if newest = max(newest, e.Seq); e.Live {
			d, err := places.Definition(w, e)
			if err != nil {
				return nil, 0, err
			}
			numbers = append(numbers, d.Numbers()...)
		}
	}
	tables, err := places.LiveTables(w)
	for _, other := range tables {
		if other.Name != name {
			numbers = slices.DeleteFunc(numbers, func(n int64) bool { return slices.Contains(other.Numbers(), n) })
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), newest, err
}

// Rebind is [Admin.Bind] for a caller that makes the existing tables fit afterwards.
func (a *Admin) Rebind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	if err := a.CheckBinding(b, by); err != nil {
		return 0, err
	}
	return a.commitScoped(ctx, a.bindingFacts(a.vault.View(), b, by))
}

// Misfits returns the existing tables that a binding would cover, and whose definitions do not fit it. It writes nothing,
// and returns an error if the rules of retention refuse the binding for another reason.
func (a *Admin) Misfits(b retention.Binding, by retention.Change) ([]string, error) {
	if err := a.CheckBinding(b, by); err != nil {
		return nil, err
	}
	return misfits(a.vault.View(), &b)
}
