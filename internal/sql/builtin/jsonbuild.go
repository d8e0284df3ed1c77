package builtin

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// JSONMakers are functions that make documents of values of all types.
var JSONMakers = map[string]bool{
	"row_to_json": true, "array_to_json": true, "to_json": true, "to_jsonb": true, "json_build_array": true, "jsonb_build_array": true, "json_build_object": true, "jsonb_build_object": true,
}

// ToJSON writes a value as a document: numbers, booleans and documents as such, the rest as strings.
func ToJSON(e *Env, t types.Type, v any) string {
	if v == nil {
		return "null"
	}
	if list, ok := v.([]any); ok {
		parts := slicex.Map(list, func(element any) string { return ToJSON(e, t.Elem(), element) })
		return "[" + strings.Join(parts, ",") + "]"
	}
	text := e.Format(t, v)
	switch {
	case t.Kind == types.Bool:
		return map[string]string{"t": "true", "f": "false"}[text]
	case t.IsNumber() && t.Kind != types.OID && !t.IsRegistered() && types.IsFinite(t, v), t.Kind == types.JSON, t.Kind == types.JSONB:
		return text
	case t.Kind == types.Date, t.Kind == types.Timestamp, t.Kind == types.TimestampTZ:
		text = e.Style(t).JSON(t.Kind, v.(int64))
	}
	var b strings.Builder
	types.WriteJSONString(&b, text)
	return b.String()
}

// DocumentType is json or jsonb, as the name of a function says, and what its text becomes.
func DocumentType(name string) (types.Type, func(text string) (any, error)) {
	if strings.Contains(name, "jsonb") {
		return types.Of(types.JSONB), func(text string) (any, error) { return types.Parse(types.Of(types.JSONB), text) }
	}
	return types.Of(types.JSON), func(text string) (any, error) { return text, nil }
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
	return Short(g.size)
}

func (g *gather) Kept() int { return g.size }

func (g *gather) Remove([]driver.Value) error { return errRemove }

func (g *gather) Value() (driver.Value, error) {
	if g.parts == nil {
		return nil, nil
	}
	parts := slices.Clone(g.parts)
	for i, p := range parts {
		if rest, ok := strings.CutPrefix(p, NewLine); ok {
			parts[i] = map[bool]string{true: "\n "}[i > 0] + rest
		}
	}
	text := "[" + strings.Join(parts, ", ") + "]"
	if g.named {
		text = "{ " + strings.Join(g.parts, ", ") + " }"
	}
	if g.binary {
		return types.Parse(types.Of(types.JSONB), text)
	}
	return text, nil
}

// NewLine stands before a value that json_agg writes into a line of its own: a row or an array.
const NewLine = "\x01"

func gathering(named, binary bool) func() engine.Aggregate {
	return func() engine.Aggregate { return &gather{named: named, binary: binary} }
}
