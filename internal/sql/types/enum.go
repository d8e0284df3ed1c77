package types

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
)

// Definition describes a type that a user has created. It never changes: a type that gets another label has another
// Definition with the same OID.
type Definition struct {
	OID    uint32 // that of its array is one more
	Schema string // of an [Unresolved] type, empty if the statement names none
	Name   string
	Labels []string // in their order
	At     int      // of an [Unresolved] type: where the statement names it, in bytes

	places map[string]int
}

// EnumOf returns an enum type. Its values are strings, which sort in the order of labels.
func EnumOf(oid uint32, schema, name string, labels []string) Type {
	d := &Definition{OID: oid, Schema: schema, Name: name, Labels: slices.Clone(labels), places: make(map[string]int, len(labels))}
	for i, label := range labels {
		d.places[label] = i
	}
	return Type{Kind: Enum, Def: d}
}

// Position returns the index of a label in Labels, or -1 for text that is no label.
func (d *Definition) Position(label string) int {
	if i, ok := d.places[label]; ok {
		return i
	}
	return -1
}

// String returns the name of the type as SQL spells it, with its schema unless that is public.
func (d *Definition) String() string {
	if d.Schema == "" || d.Schema == "public" {
		return quoteUnlessPlain(d.Name)
	}
	return quoteUnlessPlain(d.Schema) + "." + quoteUnlessPlain(d.Name)
}

func quoteUnlessPlain(name string) string {
	if name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == "" && (name[0] < '0' || name[0] > '9') {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// Same reports whether a client sees two types as one. Unlike ==, it holds for two definitions of one enum.
func (t Type) Same(o Type) bool {
	return t == o || t.Kind == Enum && o.Kind == Enum && t.OID() == o.OID()
}

func parseEnum(t Type, s string) (any, error) {
	if _, ok := t.Def.places[s]; !ok {
		return nil, sqlstate.New(sqlstate.BadText, "invalid input value for enum %s: %.200q", t, s)
	}
	return s, nil
}

// defined reports whether types of the kind have a [Definition].
func (k Kind) defined() bool { return k == Enum || k == Unresolved }
