package builtin

// The functions that change a jsonb write valid JSON, and leave the order of members and the spacing to [jsonb.Format].

import (
	"strconv"
	"strings"

	"graven/internal/sql/jsonb"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/jsontext"
)

// inside returns an array or an object without its brackets.
func inside(list string) string { return list[1 : len(list)-1] }

// joinParts joins two lists of members or elements, either of which may be empty.
func joinParts(brackets, a, b string) string {
	if a == "" || b == "" {
		return brackets[:1] + a + b + brackets[1:]
	}
	return brackets[:1] + a + "," + b + brackets[1:]
}

// joinJSON puts two documents together: the members of both, or the elements.
func joinJSON(_ *Env, a []any) (any, error) {
	x, y := a[0].(string), a[1].(string)
	if x[0] == '{' && y[0] == '{' {
		return jsonb.Format(joinParts("{}", inside(x), inside(y)))
	}
	elements := func(doc string) string {
		if doc[0] == '[' {
			return inside(doc)
		}
		return doc
	}
	return jsonb.Format(joinParts("[]", elements(x), elements(y)))
}

// writeWithout writes a value without the members or elements that drop selects: its own, or with deep those at any depth.
func writeWithout(b *strings.Builder, v jsontext.Value, deep bool, drop func(name, value jsontext.Value) bool) {
	text, lead := v.Text(), ""
	if v.Kind() < jsontext.Array {
		b.WriteString(text)
		return
	}
	b.WriteByte(text[0])
	for name, value := range v.Members() {
		if drop(name, value) {
			continue
		}
		b.WriteString(lead)
		lead = ", "
		writeName(b, name)
		if deep {
			writeWithout(b, value, deep, drop)
		} else {
			b.WriteString(value.Text())
		}
	}
	b.WriteByte(text[len(text)-1])
}

func writeName(b *strings.Builder, name jsontext.Value) {
	if name.Kind() != jsontext.None {
		b.WriteString(name.Text())
		b.WriteString(": ")
	}
}

func jsonWithout(v jsontext.Value, deep bool, drop func(name, value jsontext.Value) bool) string {
	var b strings.Builder
	b.Grow(len(v.Text()))
	writeWithout(&b, v, deep, drop)
	return b.String()
}

// withoutNulls leaves out members that are null, but not elements of arrays.
func withoutNulls(doc string) (any, error) {
	return jsonb.Format(jsonWithout(jsontext.Of(doc), true, func(name, value jsontext.Value) bool {
		return name.Kind() != jsontext.None && value.Kind() == jsontext.Null
	}))
}

// withoutNames takes members of an object away, or texts out of an array.
func withoutNames(doc string, names []any) (any, error) {
	v, gone := jsontext.Of(doc), nameSet(names)
	if v.Kind() < jsontext.Array {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot delete from scalar")
	}
	return jsonb.Format(jsonWithout(v, false, func(name, value jsontext.Value) bool {
		text, is := nameOfPart(name, value)
		return is && gone[text]
	}))
}

// place is where a path ends: a member of an object, or an element of an array.
type place struct {
	list, old jsontext.Value // old is zero if there is nothing
	name      string
	front     bool // the position is before the array
}

// added returns the document with a value at a place that has none.
func (p *place) added(value string) string {
	parts := inside(p.list.Text())
	switch {
	case p.list.Kind() == jsontext.Object:
		var name strings.Builder
		types.WriteJSONString(&name, p.name)
		return p.list.Replaced(joinParts("{}", parts, name.String()+":"+value))
	case p.front:
		return p.list.Replaced(joinParts("[]", value, parts))
	}
	return p.list.Replaced(joinParts("[]", parts, value))
}

// edit returns the document after a change at a place, or "" if nothing changes.
type edit func(p *place) (string, error)

// setting gives what is there another value. What is not there is made if create says so.
func setting(to string, create bool) edit {
	return func(p *place) (string, error) {
		switch {
		case p.old.Kind() != jsontext.None:
			return p.old.Replaced(to), nil
		case create:
			return p.added(to), nil
		}
		return "", nil
	}
}

// insertion adds a value before what is there, or after it.
func insertion(value string, after bool) edit {
	return func(p *place) (string, error) {
		switch {
		case p.old.Kind() == jsontext.None:
			return p.added(value), nil
		case p.list.Kind() == jsontext.Object:
			return "", sqlstate.New(sqlstate.InvalidParameter, "cannot replace existing key")
		case after:
			return p.old.Replaced(p.old.Text() + "," + value), nil
		}
		return p.old.Replaced(value + "," + p.old.Text()), nil
	}
}

// removal takes away what is there.
func removal(p *place) (string, error) {
	return p.list.Replaced(jsonWithout(p.list, false, func(_, value jsontext.Value) bool { return value == p.old })), nil
}

// changed is a document in which what a path leads to was changed. If the path ends early, nothing changes.
func changed(doc string, path []any, change edit) (any, error) {
	p := place{old: jsontext.Of(doc)}
	if p.old.Kind() < jsontext.Array {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot change a path in a scalar")
	}
	for i, at := range path {
		if p.old.Kind() == jsontext.None {
			return doc, nil
		}
		if err := p.descend(at, i+1); err != nil {
			return nil, err
		}
	}
	if p.list.Kind() < jsontext.Array {
		return doc, nil
	}
	text, err := change(&p)
	switch {
	case err != nil:
		return nil, err
	case text == "":
		return doc, nil
	}
	return jsonb.Format(text)
}

func (p *place) descend(at any, position int) error {
	name, ok := at.(string)
	if !ok {
		return sqlstate.New(sqlstate.NullNotAllowed, "path element at position %d is null", position)
	}
	*p = place{list: p.old, old: p.old.Member(name), name: name}
	if p.list.Kind() != jsontext.Array {
		return nil
	}
	i, err := strconv.ParseInt(name, 10, 64)
	if err != nil {
		return sqlstate.New(sqlstate.BadText, "path element at position %d is not an integer: %q", position, name)
	}
	p.old, p.front = p.list.Element(i), i < 0
	return nil
}
