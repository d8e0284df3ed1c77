package builtin

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/types"
)

// jsonOperators are those that look into documents.
func jsonOperators(m Registry) {
	for _, t := range []string{"jsonb", "json"} { // of both a part is what stands there
		part := func(text string, steps ...any) (any, error) {
			text = strings.Trim(text, " \t\r\n") // a json keeps the white space around it
			for _, step := range steps {
				if text = within(text, step); text == "" {
					return nil, nil
				}
			}
			return text, nil
		}
		member := func(a []any) (any, error) {
			doc := a[0].(string)
			if _, isIndex := a[1].(int64); isIndex && t == "jsonb" && doc[0] != '[' && doc[0] != '{' { // a scalar jsonb counts as an array of one
				doc = "[" + doc + "]"
			}
			return part(doc, a[1])
		}
		for _, at := range []string{"text", "integer"} {
			m.Add("->", t+" "+at, t, func(_ *Env, a []any) (any, error) { return member(a) })
			m.Add("->>", t+" "+at, "text", func(_ *Env, a []any) (any, error) { return documentText(member(a)) })
		}
		m.Add("#>", t+" text[]", t, func(_ *Env, a []any) (any, error) { return part(a[0].(string), steps(a[1])...) })
		m.Add("#>>", t+" text[]", "text", func(_ *Env, a []any) (any, error) { return documentText(part(a[0].(string), steps(a[1])...)) })
	}
	m.Add("[]", "jsonb text", "jsonb", func(_ *Env, a []any) (any, error) { // a subscript is a step of a path
		if part := within(a[0].(string), step(a[1].(string))); part != "" {
			return part, nil
		}
		return nil, nil
	})
	m.Add("@>", "jsonb jsonb", "boolean", func(e *Env, a []any) (any, error) {
		p := &Patience{Ctx: e.Context()}
		return p.contains(types.ReadJSON(a[0].(string)), types.ReadJSON(a[1].(string)), true), p.Err
	})
	m.Add("<@", "jsonb jsonb", "boolean", func(e *Env, a []any) (any, error) {
		p := &Patience{Ctx: e.Context()}
		return p.contains(types.ReadJSON(a[1].(string)), types.ReadJSON(a[0].(string)), true), p.Err
	})
	m.Add("?", "jsonb text", "boolean", func(_ *Env, a []any) (any, error) { return hasName(types.ReadJSON(a[0].(string)), a[1]), nil })
	for op, all := range map[string]bool{"?|": false, "?&": true} {
		m.Add(op, "jsonb text[]", "boolean", func(_ *Env, a []any) (any, error) {
			v := types.ReadJSON(a[0].(string))
			return slices.ContainsFunc(a[1].([]any), func(name any) bool { return name != nil && hasName(v, name) != all }) != all, nil
		})
	}
	m.Add("-", "jsonb text", "jsonb", func(_ *Env, a []any) (any, error) { return withoutNames(a[0].(string), a[1:]) })
	m.Add("-", "jsonb text[]", "jsonb", func(_ *Env, a []any) (any, error) { return withoutNames(a[0].(string), a[1].([]any)) })
	m.Add("-", "jsonb integer", "jsonb", func(_ *Env, a []any) (any, error) {
		if strings.HasPrefix(a[0].(string), "{") {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot delete from object using integer index")
		}
		return changed(a[0].(string), []any{types.Format(types.Of(types.Int4), a[1])}, removal)
	})
	m.Add("#-", "jsonb text[]", "jsonb", func(_ *Env, a []any) (any, error) {
		if a[0] == "[]" { // the path is not looked at
			return a[0], nil
		}
		return changed(a[0].(string), a[1].([]any), removal)
	})
}

// hasName reports whether a document has a member of a name, or is that text, or an array with it.
func hasName(v, name any) bool {
	switch x := v.(type) {
	case map[string]any:
		_, there := x[name.(string)]
		return there
	case []any:
		return slices.ContainsFunc(x, func(e any) bool { return e == name })
	}
	return v == name
}

// withoutNames takes members of an object away, or texts out of an array.
func withoutNames(doc string, names []any) (any, error) {
	gone := func(v any) bool { return v != nil && slices.ContainsFunc(names, func(n any) bool { return n == v }) }
	switch x := types.ReadJSON(doc).(type) {
	case map[string]any:
		maps.DeleteFunc(x, func(name string, _ any) bool { return gone(name) })
		return types.FormatJSON(x)
	case []any:
		return types.FormatJSON(slices.DeleteFunc(x, gone))
	}
	return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot delete from scalar")
}

// documentText is what ->> gives.
func documentText(v any, err error) (any, error) {
	if v == nil {
		return nil, err
	}
	return unquoted(v.(string)), err
}

// steps are those of a path: a text may be the number of an element.
func steps(path any) []any {
	list := slices.Clone(path.([]any))
	for i, s := range list {
		if text, is := s.(string); is {
			list[i] = step(text)
		}
	}
	return list
}

// step is a text that names a member of an object, or an element of an array by its number.
type step string

// within finds a member of an object or an element of an array, as it is written there; empty: there is none.
func within(text string, at any) string {
	path, either := at.(step)
	switch text[0] {
	case '{':
		name, is := at.(string)
		if either {
			name = string(path)
		}
		if is || either {
			return jsonMember(text, name)
		}
	case '[':
		i, is := at.(int64)
		if either {
			n, err := strconv.ParseInt(string(path), 10, 64)
			i, is = n, err == nil
		}
		if is {
			return jsonElement(text, i)
		}
	}
	return ""
}

func SameJSON(a, b any) bool {
	switch x := a.(type) {
	case json.Number:
		y, ok := b.(json.Number)
		if !ok {
			return false
		}
		d, _ := types.ParseDecimal(x.String())
		e, _ := types.ParseDecimal(y.String())
		return d.Cmp(e) == 0
	case []any:
		y, ok := b.([]any)
		if !ok || len(x) != len(y) {
			return false
		}
		for i := range x {
			if !SameJSON(x[i], y[i]) {
				return false
			}
		}
		return true
	case map[string]any:
		y, ok := b.(map[string]any)
		if !ok || len(x) != len(y) {
			return false
		}
		for name, e := range x {
			if f, there := y[name]; !there || !SameJSON(e, f) {
				return false
			}
		}
		return true
	}
	return a == b
}

// contains reports whether all of b is in a. At the top an array contains a scalar that is one of its elements.
func (p *Patience) contains(a, b any, top bool) bool {
	switch y := b.(type) {
	case map[string]any:
		x, ok := a.(map[string]any)
		if !ok {
			return false
		}
		for name, e := range y {
			if f, there := x[name]; !there || !p.contains(f, e, false) {
				return false
			}
		}
		return true
	case []any:
		x, ok := a.([]any)
		if !ok {
			return false
		}
		for _, e := range y {
			if !slices.ContainsFunc(x, func(f any) bool { return p.Ended() || p.contains(f, e, false) }) {
				return false
			}
		}
		return true
	}
	if x, ok := a.([]any); ok && top {
		for _, f := range x {
			if SameJSON(f, b) {
				return true
			}
		}
		return false
	}
	return SameJSON(a, b)
}

// joinJSON puts two documents together: the members of both, or the elements.
func joinJSON(_ *Env, a []any) (any, error) {
	x, y := types.ReadJSON(a[0].(string)), types.ReadJSON(a[1].(string))
	m, ok1 := x.(map[string]any)
	n, ok2 := y.(map[string]any)
	if ok1 && ok2 {
		for name, e := range n {
			m[name] = e
		}
		return types.FormatJSON(m)
	}
	list := func(v any) []any {
		if l, ok := v.([]any); ok {
			return l
		}
		return []any{v}
	}
	return types.FormatJSON(append(list(x), list(y)...))
}
