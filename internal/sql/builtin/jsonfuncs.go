package builtin

import (
	"cmp"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/jsontext"
)

// documents are the functions of json and jsonb.
func documents(m Registry) {
	for _, t := range []string{"json", "jsonb"} {
		m.Add(t+"_typeof", t, "text", func(_ *Env, a []any) (any, error) {
			return jsontext.Of(a[0].(string)).Kind().String(), nil
		})
		m.Add(t+"_array_length", t, "integer", func(_ *Env, a []any) (any, error) {
			list := jsontext.Of(a[0].(string))
			if list.Kind() != jsontext.Array {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot get array length of a non-array")
			}
			return int64(list.Len()), nil
		})
		for op, name := range map[string]string{"#>": "_extract_path", "#>>": "_extract_path_text"} {
			f := Operators()[op][slices.IndexFunc(Operators()[op], func(f *Overload) bool { return f.Args[0] == TypeNamed(t) })]
			m.Add(t+name, t+" text ...", f.Ret.String(), func(e *Env, a []any) (any, error) { return f.Do(e, []any{a[0], a[1:]}) })
		}
	}
	m.Add("jsonb_pretty", "jsonb", "text", func(_ *Env, a []any) (any, error) {
		var b strings.Builder
		err := pretty(&b, jsontext.Of(a[0].(string)))
		return b.String(), err
	})
	m.Add("jsonb_strip_nulls", "jsonb", "jsonb", func(_ *Env, a []any) (any, error) {
		return withoutNulls(a[0].(string))
	})
	for name, of := range map[string]func(to string, flag bool) edit{"jsonb_set": setting, "jsonb_insert": insertion} {
		do := func(_ *Env, a []any) (any, error) {
			return changed(a[0].(string), a[1].([]any), of(a[2].(string), len(a) > 3 && a[3].(bool) || len(a) < 4 && name == "jsonb_set"))
		}
		m.Add(name, "jsonb text[] jsonb", "jsonb", do)
		m.Add(name, "jsonb text[] jsonb boolean", "jsonb", do)
	}
}

// piece is a part of a document as it is written there. In an array it has no name.
type piece struct{ name, value string }

// unquoted is a document as ->> gives it: a string without its quotes, and NULL for null.
func unquoted(doc string) any {
	if doc == "null" {
		return nil
	}
	if strings.HasPrefix(doc, `"`) {
		return jsontext.Of(doc).Unquote()
	}
	return doc
}

// pretty writes each part of a document into a line of its own.
func pretty(b *strings.Builder, v jsontext.Value) error {
	text, lead := v.Text(), "\n"
	if err := Short(b.Len()); err != nil || v.Kind() < jsontext.Array {
		b.WriteString(text)
		return err
	}
	b.WriteByte(text[0])
	for name, value := range v.Members() {
		beginLine(b, lead, value.Depth())
		lead = ",\n"
		writeName(b, name)
		if err := pretty(b, value); err != nil {
			return err
		}
	}
	beginLine(b, "\n", v.Depth())
	b.WriteByte(text[len(text)-1])
	return nil
}

func beginLine(b *strings.Builder, lead string, depth int) {
	const indent = "    "
	b.Grow(len(lead) + depth*len(indent))
	b.WriteString(lead)
	for range depth {
		b.WriteString(indent)
	}
}

// documentSets are functions that return the parts of documents as rows.
func documentSets(m Registry) {
	text := types.Of(types.Text)
	name := Field{Name: "key", Type: text}
	parts := func(of string, kind jsontext.Kind, row func(m piece) []any) Function {
		return func(_ *Env, a []any) (any, error) {
			list := jsontext.Of(a[0].(string))
			if list.Kind() != kind {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot call %s on a JSON value that is not an %s", of, kind)
			}
			return Rows(func(yield func([]any) bool) {
				for name, value := range list.Members() {
					if !yield(row(piece{name.Unquote(), value.Text()})) {
						return
					}
				}
			}), nil
		}
	}
	for _, t := range []string{"json", "jsonb"} {
		add := func(what, ret string, kind jsontext.Kind, row func(m piece) []any, columns ...Field) {
			m.Add(t+what, t, ret, parts(t+what, kind, row)).Columns = columns
		}
		value := Field{Name: "value", Type: TypeNamed(t)}
		plain := Field{Name: "value", Type: text}
		add("_array_elements", t, jsontext.Array, func(m piece) []any { return []any{m.value} }, value)
		add("_array_elements_text", "text", jsontext.Array, func(m piece) []any { return []any{unquoted(m.value)} }, plain)
		add("_each", "record", jsontext.Object, func(m piece) []any { return []any{m.name, m.value} }, name, value)
		add("_each_text", "record", jsontext.Object, func(m piece) []any { return []any{m.name, unquoted(m.value)} }, name, plain)
		add("_object_keys", "text", jsontext.Object, func(m piece) []any { return []any{m.name} })
	}
}

// RecordFunctions make rows of documents, with columns that the statement says. true: of an array of objects.
var RecordFunctions = map[string]bool{"json_to_record": false, "jsonb_to_record": false, "json_to_recordset": true, "jsonb_to_recordset": true}

// RecordsIn is Records with the session's settings.
func RecordsIn(e *Env, doc string, many bool, columns []Field) (any, error) {
	if err := types.CheckJSONEscapes(doc); err != nil {
		return nil, err
	}
	if !many {
		row, err := recordOfObject(e, jsontext.Of(doc), columns)
		if err != nil {
			return nil, err
		}
		return Rows(slices.Values([][]any{row})), nil
	}
	list := jsontext.Of(doc)
	if list.Kind() != jsontext.Array {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot convert a JSON value to rows unless it is an array")
	}
	return recordsOfArray(e, list, columns)
}

// keptCells bounds the rows that [recordsOfArray] keeps. It makes the others twice, because every error must precede the first row.
const keptCells = 1 << 16

func recordsOfArray(e *Env, list jsontext.Value, columns []Field) (any, error) {
	var kept [][]any
	rest := list.First()
	for _, object := range list.Members() {
		row, err := recordOfObject(e, object, columns)
		if err = cmp.Or(err, e.Context().Err()); err != nil {
			return nil, err
		}
		if len(kept)*len(columns) < keptCells {
			kept, rest = append(kept, row), object.Next()
		}
	}
	return Rows(func(yield func([]any) bool) {
		for _, row := range kept {
			if !yield(row) {
				return
			}
		}
		for object := rest; object.Kind() != jsontext.None; object = object.Next() {
			row, _ := recordOfObject(e, object, columns) // it has succeeded above
			if !yield(row) {
				return
			}
		}
	}), nil
}

func recordOfObject(e *Env, object jsontext.Value, columns []Field) (row []any, err error) {
	if object.Kind() != jsontext.Object {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot convert a JSON value to a row unless it is an object")
	}
	row = make([]any, len(columns))
	for quoted, value := range object.Members() {
		name := quoted.Unquote()
		at := slices.IndexFunc(columns, func(c Field) bool { return c.Name == name })
		if at < 0 {
			continue
		}
		if row[at], err = fromDocument(e, columns[at].Type, value.Text()); err != nil {
			return row, err
		}
	}
	return row, nil
}

// fromDocument makes a value of a type of a part of a document.
func fromDocument(e *Env, t types.Type, doc string) (any, error) {
	text, notNull := unquoted(doc).(string)
	switch {
	case !notNull:
		return nil, nil
	case t.Array && doc[0] == '[':
		list := jsontext.Of(doc)
		values := make([]any, list.Len())
		for i, m := 0, list.First(); i < len(values); i, m = i+1, m.Next() {
			if m.Kind() == jsontext.Array && t.Kind != types.JSON && t.Kind != types.JSONB {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "arrays of arrays are not supported")
			}
			var err error
			if values[i], err = fromDocument(e, t.Elem(), m.Text()); err != nil {
				return nil, err
			}
		}
		return values, nil
	case t == types.Of(types.JSON) || t == types.Of(types.JSONB):
		return types.Parse(t, doc)
	}
	return e.Parse(t, text)
}
