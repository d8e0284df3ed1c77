package builtin

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/types"
)

// documents are the functions of json and jsonb.
func documents(m Registry) {
	for _, t := range []string{"json", "jsonb"} {
		m.Add(t+"_typeof", t, "text", func(_ *Env, a []any) (any, error) {
			switch types.ReadJSON(a[0].(string)).(type) {
			case nil:
				return "null", nil
			case bool:
				return "boolean", nil
			case string:
				return "string", nil
			case []any:
				return "array", nil
			case map[string]any:
				return "object", nil
			}
			return "number", nil
		})
		m.Add(t+"_array_length", t, "integer", func(_ *Env, a []any) (any, error) {
			list, kind := membersOf(a[0].(string))
			if kind != '[' {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot get array length of a non-array")
			}
			return int64(len(list)), nil
		})
		for op, name := range map[string]string{"#>": "_extract_path", "#>>": "_extract_path_text"} {
			f := Operators()[op][slices.IndexFunc(Operators()[op], func(f *Overload) bool { return f.Args[0] == TypeNamed(t) })]
			m.Add(t+name, t+" text ...", f.Ret.String(), func(e *Env, a []any) (any, error) { return f.Do(e, []any{a[0], a[1:]}) })
		}
	}
	m.Add("jsonb_pretty", "jsonb", "text", func(_ *Env, a []any) (any, error) {
		var b strings.Builder
		err := pretty(&b, types.ReadJSON(a[0].(string)), "\n")
		return b.String(), err
	})
	m.Add("jsonb_strip_nulls", "jsonb", "jsonb", func(_ *Env, a []any) (any, error) {
		return types.FormatJSON(withoutNulls(types.ReadJSON(a[0].(string))))
	})
	for name, of := range map[string]func(to any, flag bool) edit{"jsonb_set": setting, "jsonb_insert": insertion} {
		do := func(_ *Env, a []any) (any, error) {
			return changed(a[0].(string), a[1].([]any), of(types.ReadJSON(a[2].(string)), len(a) > 3 && a[3].(bool) || len(a) < 4 && name == "jsonb_set"))
		}
		m.Add(name, "jsonb text[] jsonb", "jsonb", do)
		m.Add(name, "jsonb text[] jsonb boolean", "jsonb", do)
	}
}

// piece is a part of a document as it is written there. In an array it has no name.
type piece struct{ name, value string }

// membersOf takes a document apart. kind is { or [, or 0 if it has no parts.
func membersOf(doc string) (list []piece, kind json.Delim) {
	dec := json.NewDecoder(strings.NewReader(doc))
	first, _ := dec.Token() // a value of this type was checked when it was read
	if kind, _ = first.(json.Delim); kind == 0 {
		return nil, 0
	}
	for dec.More() {
		var m piece
		if kind == '{' {
			name, _ := dec.Token()
			m.name, _ = name.(string)
		}
		var value json.RawMessage
		_ = dec.Decode(&value)
		m.value = string(value)
		list = append(list, m)
	}
	return list, kind
}

// unquoted is a document as ->> gives it: a string without its quotes, and NULL for null.
func unquoted(doc string) any {
	if doc == "null" {
		return nil
	}
	if strings.HasPrefix(doc, `"`) {
		return jsonString(doc)
	}
	return doc
}

// pretty writes each part of a document into a line of its own. line is a line's end, and the spaces behind it.
func pretty(b *strings.Builder, v any, line string) error {
	if err := Short(b.Len()); err != nil {
		return err
	}
	begin := func(i int) { b.WriteString(map[bool]string{true: ","}[i > 0] + line + "    ") }
	switch x := v.(type) {
	case []any:
		b.WriteByte('[')
		for i, e := range x {
			begin(i)
			if err := pretty(b, e, line+"    "); err != nil {
				return err
			}
		}
		b.WriteString(line + "]")
	case map[string]any:
		b.WriteByte('{')
		for i, name := range types.MemberNames(x) {
			begin(i)
			types.WriteJSONString(b, name)
			b.WriteString(": ")
			if err := pretty(b, x[name], line+"    "); err != nil {
				return err
			}
		}
		b.WriteString(line + "}")
	default:
		text, err := types.FormatJSON(v)
		b.WriteString(text)
		return err
	}
	return nil
}

// withoutNulls leaves out members that are null, but not elements of arrays.
func withoutNulls(v any) any {
	switch x := v.(type) {
	case map[string]any:
		for name, e := range x {
			if x[name] = withoutNulls(e); e == nil {
				delete(x, name)
			}
		}
	case []any:
		for i := range x {
			x[i] = withoutNulls(x[i])
		}
	}
	return v
}

// edit changes an object at a name, or an array at a position: -1 is before it, and its length behind it.
type edit struct {
	object func(x map[string]any, name string) error
	array  func(list []any, i int) []any
}

// setting gives what is there another value. What is not there is made if create says so.
func setting(to any, create bool) edit {
	return edit{func(x map[string]any, name string) error {
		if _, there := x[name]; there || create {
			x[name] = to
		}
		return nil
	}, func(list []any, i int) []any {
		switch {
		case i >= 0 && i < len(list):
			list[i] = to
		case create:
			return slices.Insert(list, max(i, 0), to)
		}
		return list
	}}
}

// insertion adds a value before what is there, or behind it.
func insertion(v any, behind bool) edit {
	return edit{func(x map[string]any, name string) error {
		if _, there := x[name]; there {
			return sqlstate.New(sqlstate.InvalidParameter, "cannot replace existing key")
		}
		x[name] = v
		return nil
	}, func(list []any, i int) []any {
		if behind && i >= 0 && i < len(list) {
			i++
		}
		return slices.Insert(list, max(i, 0), v)
	}}
}

// removal takes away what is there.
var removal = edit{func(x map[string]any, name string) error {
	delete(x, name)
	return nil
}, func(list []any, i int) []any {
	if i < 0 || i >= len(list) {
		return list
	}
	return slices.Delete(list, i, i+1)
}}

// changed is a document in which what a path leads to was changed.
func changed(doc string, path []any, c edit) (any, error) {
	v := types.ReadJSON(doc)
	switch v.(type) {
	case map[string]any, []any:
	default:
		return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot change a path in a scalar")
	}
	v, err := c.at(v, path, 0)
	if err != nil {
		return nil, err
	}
	return types.FormatJSON(v)
}

// at goes on along a path, of which so many steps were made. Where there is nothing, nothing changes.
func (c edit) at(v any, path []any, made int) (_ any, err error) {
	if made == len(path) {
		return v, nil
	}
	last := made == len(path)-1
	step, ok := path[made].(string)
	if !ok {
		return nil, sqlstate.New(sqlstate.NullNotAllowed, "path element at position %d is null", made+1)
	}
	switch x := v.(type) {
	case map[string]any:
		old, there := x[step]
		if last {
			return x, c.object(x, step)
		} else if there {
			x[step], err = c.at(old, path, made+1)
		}
	case []any:
		i, err := strconv.Atoi(step)
		if err != nil {
			return nil, sqlstate.New(sqlstate.BadText, "path element at position %d is not an integer: %q", made+1, step)
		}
		if i < 0 {
			i = max(i+len(x), -1)
		}
		i = min(i, len(x))
		if last {
			return c.array(x, i), nil
		} else if i >= 0 && i < len(x) {
			x[i], err = c.at(x[i], path, made+1)
		}
		return x, err
	}
	return v, err
}

// documentSets are functions that return the parts of documents as rows.
func documentSets(m Registry) {
	text := types.Of(types.Text)
	name := Field{Name: "key", Type: text}
	parts := func(of string, kind json.Delim, row func(m piece) []any) Function {
		return func(_ *Env, a []any) (any, error) {
			list, k := membersOf(a[0].(string))
			if k != kind {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot call %s on a JSON value that is not an %s", of, map[json.Delim]string{'{': "object", '[': "array"}[kind])
			}
			return Rows(func(yield func([]any) bool) {
				for _, m := range list {
					if !yield(row(m)) {
						return
					}
				}
			}), nil
		}
	}
	for _, t := range []string{"json", "jsonb"} {
		add := func(what, ret string, kind json.Delim, row func(m piece) []any, columns ...Field) {
			m.Add(t+what, t, ret, parts(t+what, kind, row)).Columns = columns
		}
		value := Field{Name: "value", Type: TypeNamed(t)}
		plain := Field{Name: "value", Type: text}
		add("_array_elements", t, '[', func(m piece) []any { return []any{m.value} }, value)
		add("_array_elements_text", "text", '[', func(m piece) []any { return []any{unquoted(m.value)} }, plain)
		add("_each", "record", '{', func(m piece) []any { return []any{m.name, m.value} }, name, value)
		add("_each_text", "record", '{', func(m piece) []any { return []any{m.name, unquoted(m.value)} }, name, plain)
		add("_object_keys", "text", '{', func(m piece) []any { return []any{m.name} })
	}
}

// RecordFunctions make rows of documents, with columns that the statement says. true: of an array of objects.
var RecordFunctions = map[string]bool{"json_to_record": false, "jsonb_to_record": false, "json_to_recordset": true, "jsonb_to_recordset": true}

// RecordsIn is Records with the session's settings.
func RecordsIn(e *Env, doc string, many bool, columns []Field) (any, error) {
	if err := types.CheckJSONEscapes(doc); err != nil {
		return nil, err
	}
	list := []piece{{value: doc}}
	if many {
		var kind json.Delim
		if list, kind = membersOf(doc); kind != '[' {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot convert a JSON value to rows unless it is an array")
		}
	}
	rows := make([][]any, len(list))
	for i, one := range list {
		members, kind := membersOf(one.value)
		if kind != '{' {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot convert a JSON value to a row unless it is an object")
		}
		rows[i] = make([]any, len(columns))
		for _, m := range members {
			at := slices.IndexFunc(columns, func(c Field) bool { return c.Name == m.name })
			if at < 0 {
				continue
			}
			var err error
			if rows[i][at], err = fromDocument(e, columns[at].Type, m.value); err != nil {
				return nil, err
			}
		}
	}
	return Rows(slices.Values(rows)), nil
}

// fromDocument makes a value of a type of a part of a document.
func fromDocument(e *Env, t types.Type, doc string) (any, error) {
	text, notNull := unquoted(doc).(string)
	switch {
	case !notNull:
		return nil, nil
	case t.Array && doc[0] == '[':
		list, _ := membersOf(doc)
		values := make([]any, len(list))
		for i, m := range list {
			if strings.HasPrefix(m.value, "[") && t.Kind != types.JSON && t.Kind != types.JSONB {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "arrays of arrays are not supported")
			}
			var err error
			if values[i], err = fromDocument(e, t.Elem(), m.value); err != nil {
				return nil, err
			}
		}
		return values, nil
	case t == types.Of(types.JSON) || t == types.Of(types.JSONB):
		return types.Parse(t, doc)
	}
	return e.Parse(t, text)
}
