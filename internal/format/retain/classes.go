package retain

import (
	"context"
	"maps"
	"slices"

	"graven/internal/format/record/retention"
)

// Classes are the classes with rules at one position of a log, and what they are bound to. The zero value has none.
type Classes struct {
	byName map[string]classFact
	bound  bindings
	tables tableNames
	holds  *holdCache // nil: each [Reader] reads the holds itself
}

type classFact struct {
	*retention.Class
	seq uint64
}

// ReadClasses returns the classes at the end of a log.
func ReadClasses(log Log) (Classes, error) {
	set := Classes{byName: map[string]classFact{}, holds: &holdCache{}}
	for f, err := range log.Facts(ClassPrefix) {
		if err != nil {
			return Classes{}, err
		}
		n, err := NoteOf(log, f)
		if err != nil {
			return Classes{}, err
		}
		if n.Class == nil {
			return Classes{}, breach("the fact %q has no class", f.Key)
		}
		set.byName[n.Class.Name] = classFact{n.Class, f.Seq}
	}
	var err error
	if set.bound, err = readBindings(log); err == nil {
		set.tables, err = readTableNames(log)
	}
	return set, err
}

// Present returns classes and bindings that were listed elsewhere, such as by a server. They answer only for the next record.
func Present(classes []retention.Class, bound []retention.Binding) Classes {
	set, byScope := Classes{byName: map[string]classFact{}}, map[retention.Scope]bindingHistory{}
	for _, c := range classes {
		set.byName[c.Name] = classFact{Class: &c}
	}
	for _, b := range bound {
		if byScope[b.Scope] = (bindingHistory{{binding: &b}}); b.Scope.Kind == retention.OfTable {
			set.tables = set.tables.with(b.Scope.Value, 0)
		}
	}
	set.bound = indexBindings(byScope)
	return set
}

// Get returns the rules of a class, or nil. Do not change them.
func (s Classes) Get(name string) *retention.Class { return s.byName[name].Class }

// IsZero reports whether no class has rules.
func (s Classes) IsZero() bool { return len(s.byName) == 0 }

// Encrypts reports whether a class is encrypted.
func (s Classes) Encrypts(name string) bool {
	c := s.Get(name)
	return c != nil && c.Encrypt
}

// HasEncrypted reports whether any class is encrypted.
func (s Classes) HasEncrypted() bool {
	for _, c := range s.byName {
		if c.Encrypt {
			return true
		}
	}
	return false
}

func (s Classes) countsOwnDates() bool {
	for _, c := range s.byName {
		if c.FromOwnDate {
			return true
		}
	}
	return false
}

// All returns copies of all classes, sorted by name.
func (s Classes) All() []retention.Class {
	list := make([]retention.Class, 0, len(s.byName))
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		own := *s.Get(name)
		own.Officers = slices.Clone(own.Officers)
		list = append(list, own)
	}
	return list
}

// ChangedSince returns the sorted names of the classes that have got rules since an earlier value of the set.
func (s Classes) ChangedSince(earlier Classes) (names []string) {
	for name, c := range s.byName {
		if c.Class != earlier.Get(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// with returns the set with one class added or replaced.
func (s Classes) with(c *retention.Class, seq uint64) Classes {
	next := Classes{make(map[string]classFact, len(s.byName)+1), s.bound, s.tables, s.holds}
	maps.Copy(next.byName, s.byName)
	next.byName[c.Name] = classFact{c, seq}
	return next
}

// WithFreeing returns the rules that a writer stores for c. A class frees its expired clear text from its first period on, and
// never stops that. earlier may be nil. The default class can have clear text although it encrypts from the start. An upper
// limit always frees.
func WithFreeing(c retention.Class, earlier *retention.Class, isDefault bool) retention.Class {
	firstPeriod := c.Expires() && (earlier == nil || !earlier.Expires())
	hasClearText := !c.Encrypt || isDefault || earlier != nil && !earlier.Encrypt
	c.FreeExpired = c.FreeExpired || earlier != nil && earlier.FreeExpired || firstPeriod && hasClearText || c.HasLimit()
	return c
}

type declineFreeingKey struct{}

// DecliningFreeing returns a context in which a class is stored without [WithFreeing], because its author would take the
// change for a forgery.
func DecliningFreeing(ctx context.Context) context.Context {
	return context.WithValue(ctx, declineFreeingKey{}, true)
}

// DeclinesFreeing reports whether a context comes from [DecliningFreeing].
func DeclinesFreeing(ctx context.Context) bool { return ctx.Value(declineFreeingKey{}) != nil }
