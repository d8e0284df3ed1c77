package builtin

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Overload is one of the functions that share a name.
type Overload struct {
	Args    []types.Type // of kind Unknown: whatever it is
	AsText  []bool       // whatever it is, as text
	Shown   bool         // as text means as it is shown: a boolean is t then, and not true
	More    bool         // the last may be there any number of times, also none
	Ret     types.Type   // of kind Unknown: that of the first argument
	Do      Function
	Lenient bool
	Wild    bool
	Stable  bool    // the result can depend on the session or the catalogue, so it is not immutable
	Varies  bool    // as Stable, but also where the time zone and the styles of dates are fixed
	Beside  string  // its name, if it does something for the session that calls it
	Columns []Field // of a function that returns rows; nil: one that has its name
}

// Field is a column of the rows that a function returns.
type Field struct {
	Name string
	Type types.Type
}

// Registry are functions by name. A signature is written as the names of types, with "any" for whatever comes,
// "anytext" or "anytext[]" for that as text, and "..." behind a last one that may be repeated.
type Registry map[string][]*Overload

func TypeNamed(name string) types.Type {
	switch name {
	case "int2vector":
		return types.Int2Vector
	case "oidvector":
		return types.OIDVector
	}
	text, array := strings.CutSuffix(name, "[]")
	t, ok := types.Named(text)
	if !ok && text != "any" && text != "anytext" {
		panic("sql: no type " + name)
	}
	t.Array = array
	return t
}

func (r Registry) Add(name, args, ret string, do Function) *Overload {
	f := &Overload{Do: do}
	if slices.Contains(besides, name) || strings.Contains(name, "_advisory_") {
		f.Beside = name
	}
	for _, a := range strings.Fields(args) {
		if a == "..." {
			f.More = true
			continue
		}
		f.Args, f.AsText = append(f.Args, TypeNamed(a)), append(f.AsText, strings.HasPrefix(a, "anytext"))
	}
	if slices.ContainsFunc(f.Args, func(t types.Type) bool { return t.Array }) {
		f.Do = flatOnly(name, do)
	}
	if slices.Contains(f.Args, types.Of(types.JSON)) && name != "json_typeof" && name != "json_array_length" {
		f.Do = decodable(f.Do)
	}
	f.Ret = TypeNamed(ret)
	r[name] = append(r[name], f)
	return f
}

// flatOnly makes a function refuse arrays of several dimensions.
func flatOnly(name string, do Function) Function {
	return func(e *Env, a []any) (any, error) {
		for _, v := range a {
			if list, ok := v.([]any); ok && types.IsNested(list) {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "%s is not supported for multidimensional arrays", name)
			}
		}
		return do(e, a)
	}
}

// decodable makes a function refuse a json document, its first argument, whose strings cannot be decoded.
func decodable(do Function) Function {
	return func(e *Env, a []any) (any, error) {
		if doc, ok := a[0].(string); ok {
			if err := types.CheckJSONEscapes(doc); err != nil {
				return nil, err
			}
		}
		return do(e, a)
	}
}

func (f *Overload) Arg(i int) (types.Type, bool) {
	i = min(i, len(f.Args)-1)
	return f.Args[i], f.AsText[i]
}

// besides are functions that do something for the session that calls them. A cursor's is another one.
var besides = []string{"nextval", "setval", "set_config"}
