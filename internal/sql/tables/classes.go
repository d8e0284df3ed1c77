package tables

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// CheckClass refuses an operator class that PostgreSQL does not have for an index method and the type of a key.
// Text always sorts by its bytes here, so none of these classes changes the entries of an index.
func CheckClass(method, class string, t types.Type) error {
	if t.Kind == types.JSON && !t.Array && class == "" {
		return sqlstate.New(sqlstate.UndefinedObject, "data type json has no default operator class for access method %q", method)
	}
	if class == "" || slices.Contains(classesOf(method, t), class) {
		return nil
	}
	for _, other := range append(types.All(), types.ArrayOf(types.Of(types.Text))) {
		if slices.Contains(classesOf(method, other), class) {
			return sqlstate.New(sqlstate.DatatypeMismatch, "operator class %q does not accept data type %s", class, t.Plain())
		}
	}
	return sqlstate.New(sqlstate.UndefinedObject, "operator class %q does not exist for access method %q", class, method)
}

// stems are the beginnings of the names of operator classes, where they differ from the name of the type.
var stems = map[types.Kind]string{
	types.Bool: "bool", types.Int2: "int2", types.Int4: "int4", types.Int8: "int8", types.Float4: "float4", types.Float8: "float8",
	types.Text: "text varchar bpchar", types.Varchar: "text varchar bpchar", types.Padded: "bpchar", types.Char: "char",
	types.Timestamp: "timestamp", types.TimestampTZ: "timestamptz", types.Time64: "time", types.Enum: "enum",
}

func classesOf(method string, t types.Type) (classes []string) {
	names := stems[t.Kind]
	switch {
	case t.Array:
		names = "array"
	case names == "":
		names = t.Plain().String()
	}
	for stem := range strings.FieldsSeq(names) {
		classes = append(classes, stem+"_ops")
		switch {
		case method == "brin":
			classes = append(classes, stem+"_minmax_ops", stem+"_minmax_multi_ops", stem+"_bloom_ops", stem+"_inclusion_ops")
		case method == "gin" && stem == "jsonb":
			classes = append(classes, "jsonb_path_ops")
		case !t.IsText():
		case method == "gin" || method == "gist":
			classes = append(classes, method+"_trgm_ops")
		default:
			classes = append(classes, stem+"_pattern_ops")
		}
	}
	return classes
}
