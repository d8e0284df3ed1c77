package retention

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"graven/internal/format/record"
)

// Binding gives a class to all values that are written under a key prefix or into a table, from its record on. The
// longest prefix decides. The empty prefix also covers values without a key, and tables without a binding of their own.
type Binding struct {
	Class string `json:"class"`
	Scope Scope  `json:"scope"` // of the kind [OfPrefix] or [OfTable]
	// RequireSubject refuses a value without a data subject. The next two fields imply it.
	RequireSubject bool `json:"requireSubject,omitempty"`
	// SubjectSegment takes the subject from the key. It counts the parts between slashes, from 1.
	SubjectSegment int `json:"subjectSegment,omitempty"`
	// SubjectColumn takes the subject from that column of a table.
	SubjectColumn string `json:"subjectColumn,omitempty"`
}

// Binder administers the bindings of one vault, which [Overview] lists. A change that protects later values less than
// before requires [Change.Override]. Stored values always keep their class.
type Binder interface {
	// Bind adds a binding, or replaces that of the same scope.
	Bind(ctx context.Context, b Binding, by Change) (uint64, error)
	// Unbind removes the binding of a scope.
	Unbind(ctx context.Context, s Scope, by Change) (uint64, error)
}

// Check returns an error unless the binding is well formed.
func (b *Binding) Check() error {
	switch {
	case b.Scope.Kind != OfPrefix && b.Scope.Kind != OfTable:
		return fmt.Errorf("a class can be bound to a prefix or a table, not to %v", b.Scope)
	case b.SubjectSegment != 0 && b.Scope.Kind != OfPrefix:
		return errors.New("a subject segment requires a prefix; for a table, name a subject column")
	case b.SubjectColumn != "" && b.Scope.Kind != OfTable:
		return errors.New("a subject column requires a table; for a prefix, name a subject segment")
	case b.SubjectSegment < 0 || b.SubjectSegment > record.MaxKey:
		return fmt.Errorf("the subject segment %d must be between 1 and %d", b.SubjectSegment, record.MaxKey)
	case len(b.SubjectColumn) > record.MaxName || !utf8.ValidString(b.SubjectColumn):
		return fmt.Errorf("the subject column %.40q must be at most %d bytes of UTF-8", b.SubjectColumn, record.MaxName)
	}
	return errors.Join(CheckClassName(b.Class), b.Scope.Check())
}

// NeedsSubject reports whether every value must have a data subject.
func (b *Binding) NeedsSubject() bool {
	return b.RequireSubject || b.SubjectSegment != 0 || b.SubjectColumn != ""
}

// SubjectIn returns the subject segment of a key. It is empty if the binding names none, or the key lacks it.
func (b *Binding) SubjectIn(key []byte) string {
	var segment []byte
	for range b.SubjectSegment {
		segment, key, _ = bytes.Cut(key, []byte("/"))
	}
	return string(segment)
}

// String returns the binding as a clause for people.
func (b Binding) String() string {
	text := fmt.Sprintf("%v is bound to class %q", b.Scope, b.Class)
	switch {
	case b.SubjectSegment != 0:
		return fmt.Sprintf("%s, with the data subject in segment %d of the key", text, b.SubjectSegment)
	case b.SubjectColumn != "":
		return fmt.Sprintf("%s, with the data subject in column %q", text, b.SubjectColumn)
	case b.RequireSubject:
		return text + ", and requires a data subject"
	}
	return text
}
