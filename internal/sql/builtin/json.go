package builtin

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/jsonb"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/jsontext"
)

// jsonOperators are those that look into documents.
func jsonOperators(m Registry) {
	for _, t := range []string{"jsonb", "json"} { // of both a part is what stands there
		part := func(text string, steps ...any) (any, error) {
			v := jsontext.Of(text)
			for _, step := range steps {
				if v = within(v, step); v.Kind() == jsontext.None {
					return nil, nil
				}
			}
			return v.Text(), nil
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
		if part := within(jsontext.Of(a[0].(string)), step(a[1].(string))).Text(); part != "" {
			return part, nil
		}
		return nil, nil
	})
	m.Add("@>", "jsonb jsonb", "boolean", func(e *Env, a []any) (any, error) {
		return jsonb.Contains(e.Context(), a[0].(string), a[1].(string))
	})
	m.Add("<@", "jsonb jsonb", "boolean", func(e *Env, a []any) (any, error) {
		return jsonb.Contains(e.Context(), a[1].(string), a[0].(string))
	})
	m.Add("?", "jsonb text", "boolean", func(_ *Env, a []any) (any, error) { return hasNames(a[0].(string), a[1:], true), nil })
	for op, all := range map[string]bool{"?|": false, "?&": true} {
		m.Add(op, "jsonb text[]", "boolean", func(_ *Env, a []any) (any, error) {
			return hasNames(a[0].(string), a[1].([]any), all), nil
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

// hasNames reports whether a document has any or all of some names: as those of its members, as its elements, or as itself.
func hasNames(doc string, names []any, all bool) bool {
	v, missing := jsontext.Of(doc), nameSet(names)
	wanted := len(missing)
	if v.Kind() == jsontext.String {
		delete(missing, v.Unquote())
	}
	for name, value := range v.Members() {
		if text, is := nameOfPart(name, value); is {
			delete(missing, text)
		}
	}
	if all {
		return len(missing) == 0
	}
	return len(missing) < wanted
}

// nameSet has the texts of an array, without its NULLs.
func nameSet(names []any) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		if text, is := name.(string); is {
			set[text] = true
		}
	}
	return set
}

// nameOfPart returns the name of a member, or an element that is a string.
func nameOfPart(name, value jsontext.Value) (text string, is bool) {
	if name.Kind() == jsontext.None {
		name = value
	}
	if name.Kind() != jsontext.String {
		return "", false
	}
	return name.Unquote(), true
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

// within finds a member of an object, or an element of an array.
func within(v jsontext.Value, at any) jsontext.Value {
	switch at := at.(type) {
	case string:
		return v.Member(at)
	case int64:
		return v.Element(at)
	case step:
		if v.Kind() == jsontext.Object {
			return v.Member(string(at))
		}
		if i, err := strconv.ParseInt(string(at), 10, 64); err == nil {
			return v.Element(i)
		}
	}
	return jsontext.Value{}
}

// JSONElements returns the texts of the elements of a JSON array.
func JSONElements(array string) (list []any) {
	for _, element := range jsontext.Of(array).Members() {
		list = append(list, element.Text())
	}
	return list
}
