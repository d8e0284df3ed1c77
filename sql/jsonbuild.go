package sql

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/sql/engine"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// jsonMakers are functions that make documents of values of all types.
var jsonMakers = map[string]bool{
	"row_to_json": true, "array_to_json": true, "to_json": true, "to_jsonb": true, "json_build_array": true, "jsonb_build_array": true, "json_build_object": true, "jsonb_build_object": true,
}

// toJSON writes a value as a document: numbers, booleans and documents as such, the rest as strings.
func toJSON(t types.Type, v any) string {
	if v == nil {
		return "null"
	}
	if t.Array {
		var parts []string
		for _, e := range v.([]any) {
			parts = append(parts, toJSON(t.Elem(), e))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}
	text := types.Format(t, v)
	switch {
	case t.Kind == types.Bool:
		return map[string]string{"t": "true", "f": "false"}[text]
	case t.IsNumber() && !strings.HasSuffix(text, "Infinity"), t.Kind == types.JSON, t.Kind == types.JSONB:
		return text
	case t.Kind == types.Timestamp:
		text = strings.Replace(text, " ", "T", 1)
	case t.Kind == types.TimestampTZ:
		text = strings.Replace(strings.Replace(text, " ", "T", 1), "+00", "+00:00", 1)
	}
	var b strings.Builder
	types.WriteJSONString(&b, text)
	return b.String()
}

// documentType is json or jsonb, as the name of a function says, and what its text becomes.
func documentType(name string) (types.Type, func(text string) (any, error)) {
	if strings.Contains(name, "jsonb") {
		return types.Of(types.JSONB), func(text string) (any, error) { return types.FormatJSON(types.ReadJSON(text)) }
	}
	return types.Of(types.JSON), func(text string) (any, error) { return text, nil }
}

// document makes a value a document.
func (b *binder) document(a *node) (*node, error) {
	if a.typ.Kind == types.Unknown {
		var err error
		if a, err = b.cast(a, types.Of(types.Text), implicitly); err != nil {
			return nil, err
		}
	}
	from := a.typ
	if from.Kind == types.Record {
		return b.rowDocument(a)
	}
	n := apply("to_json", types.Of(types.JSON), func(_ *env, v []any) (any, error) { return toJSON(from, v[0]), nil }, a)
	n.lenient = true
	return n, nil
}

// rowDocument makes a row an object.
func (b *binder) rowDocument(a *node) (*node, error) {
	if a.fields == nil || a.typ.Array {
		return nil, b.wrong(a.at, sqlstate.FeatureNotSupported, "this row cannot be converted to JSON")
	}
	parts := []*node{a}
	for _, f := range a.fields {
		part, err := b.document(a.part(f))
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	n := apply("row_to_json", types.Of(types.JSON), func(_ *env, v []any) (any, error) {
		if v[0] == nil {
			return "null", nil
		}
		var text strings.Builder
		for i, f := range a.fields {
			text.WriteByte(map[bool]byte{true: '{', false: ','}[i == 0])
			types.WriteJSONString(&text, f.name)
			text.WriteString(":" + v[i+1].(string))
		}
		return text.String() + "}", nil
	}, parts...)
	n.lenient = true
	return n, nil
}

// makeJSON is one of jsonMakers.
func (b *binder) makeJSON(name string, args []*node, at int) (*node, error) {
	t, finish := documentType(name)
	object := strings.HasSuffix(name, "_object")
	if name == "row_to_json" && len(args) == 2 {
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "row_to_json with line feeds is not supported")
	}
	if name == "row_to_json" && (len(args) != 1 || args[0].typ != types.Of(types.Record)) {
		return nil, b.noFunction(name, args, at)
	}
	if name == "array_to_json" && (len(args) != 1 || !args[0].typ.Array) {
		return nil, b.noFunction(name, args, at)
	}
	if strings.HasPrefix(name, "to_") && len(args) != 1 || object && len(args)%2 != 0 {
		return nil, b.wrong(at, sqlstate.InvalidParameter, "function %s cannot have %d arguments", name, len(args))
	}
	for i, a := range args {
		var err error
		if object && i%2 == 0 {
			a, err = b.cast(a, types.Of(types.Text), assigned)
		} else {
			a, err = b.document(a)
		}
		if err != nil {
			return nil, err
		}
		args[i] = a
	}
	single := strings.HasSuffix(name, "to_json") || name == "to_jsonb"
	if single {
		args[0].lenient = false // of NULL it makes NULL
	}
	n := apply(name, t, func(_ *env, v []any) (any, error) {
		var text strings.Builder
		switch {
		case object:
			text.WriteByte('{')
			for i := 0; i < len(v); i += 2 {
				if v[i] == nil {
					return nil, sqlstate.New(sqlstate.InvalidParameter, "argument %d: key must not be null", i+1)
				}
				if i > 0 {
					text.WriteString(", ")
				}
				types.WriteJSONString(&text, v[i].(string))
				text.WriteString(" : " + v[i+1].(string))
			}
			text.WriteByte('}')
		case single:
			text.WriteString(v[0].(string))
		default:
			text.WriteByte('[')
			for i, e := range v {
				text.WriteString(map[bool]string{true: ", "}[i > 0] + e.(string))
			}
			text.WriteByte(']')
		}
		return finish(text.String())
	}, args...)
	n.lenient = !single
	return n, nil
}

// gather makes one document of the values of a group: an array, or with names an object.
type gather struct {
	named, binary bool
	parts         []string
	size          int
}

func (g *gather) Add(args []driver.Value) error {
	text, _ := args[len(args)-1].(string)
	if g.named {
		name, ok := args[0].(string)
		if !ok {
			return sqlstate.New(sqlstate.InvalidParameter, "field name must not be null")
		}
		var b strings.Builder
		types.WriteJSONString(&b, name)
		text = b.String() + " : " + text
	}
	g.parts = append(g.parts, text)
	g.size += len(text) + 2
	return short(g.size)
}

func (g *gather) Kept() int { return g.size }

func (g *gather) Remove([]driver.Value) error {
	g.parts = g.parts[1:]
	return nil
}

func (g *gather) Value() (driver.Value, error) {
	if g.parts == nil {
		return nil, nil
	}
	parts := slices.Clone(g.parts)
	for i, p := range parts {
		if rest, ok := strings.CutPrefix(p, newLine); ok {
			parts[i] = map[bool]string{true: "\n "}[i > 0] + rest
		}
	}
	text := "[" + strings.Join(parts, ", ") + "]"
	if g.named {
		text = "{ " + strings.Join(g.parts, ", ") + " }"
	}
	if g.binary {
		return types.FormatJSON(types.ReadJSON(text))
	}
	return text, nil
}

// newLine stands before a value that json_agg writes into a line of its own: a row or an array.
const newLine = "\x01"

func gathering(named, binary bool) func() engine.Aggregate {
	return func() engine.Aggregate { return &gather{named: named, binary: binary} }
}

// gatherText writes json_agg and its like.
func (b *binder) gatherText(name, distinct string, args []*node) (string, types.Type, error) {
	t, _ := documentType(name)
	var texts []string
	for i, a := range args {
		var err error
		structured := false
		if i < len(args)-1 {
			a, err = b.cast(a, types.Of(types.Text), assigned)
		} else {
			structured = name == "json_agg" && (a.typ.Array || a.typ.Kind == types.Record)
			if a, err = b.document(a); err == nil && structured {
				a = apply("line", a.typ, func(_ *env, v []any) (any, error) {
					return map[bool]string{true: newLine}[v[0] != "null"] + v[0].(string), nil
				}, a)
			}
		}
		if err != nil {
			return "", t, err
		}
		text := b.emit(a)
		if distinct != "" && !structured {
			text += pgfmt.Collate(types.Of(types.JSONB))
		}
		texts = append(texts, text)
	}
	return name + "(" + distinct + strings.Join(texts, ",") + ")", t, nil
}
