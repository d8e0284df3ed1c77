package bind

import (
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// document makes a value a document.
func (b *Binder) document(a *Node) (*Node, error) {
	if a.Typ.Kind == types.Unknown {
		var err error
		if a, err = b.Cast(a, types.Of(types.Text), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	from := a.Typ
	if from.Kind == types.Record {
		return b.rowDocument(a)
	}
	n := Apply("to_json", types.Of(types.JSON), func(e *builtin.Env, v []any) (any, error) {
		named, err := e.WithNames(from, v[0])
		if err != nil {
			return nil, err
		}
		return builtin.ToJSON(e, from, named), nil
	}, a)
	n.Lenient = true
	return n, nil
}

// memberName makes a value the name of a member. Dates are in ISO 8601 there, as they are in values.
func (b *Binder) memberName(a *Node) (*Node, error) {
	switch t := a.Typ; {
	case t.Array || t.Kind == types.JSON || t.Kind == types.JSONB || t.Kind == types.Record:
		return nil, b.Wrong(a.At, sqlstate.InvalidParameter, "key value must be scalar, not array, composite, or json")
	case t.Kind == types.Date || t.Kind == types.Timestamp || t.Kind == types.TimestampTZ:
		return Apply("member", types.Of(types.Text), func(e *builtin.Env, v []any) (any, error) { return e.Style(t).JSON(t.Kind, v[0].(int64)), nil }, a), nil
	case t.Kind == types.Inet || t.Kind == types.Padded:
		return shown(a), nil
	}
	return b.Cast(a, types.Of(types.Text), builtin.Assigned)
}

// rowDocument makes a row an object.
func (b *Binder) rowDocument(a *Node) (*Node, error) {
	if a.fields == nil || a.Typ.Array {
		return nil, b.Wrong(a.At, sqlstate.FeatureNotSupported, "this row cannot be converted to JSON")
	}
	parts, key := []*Node{a}, "row_to_json" // rows with the same values can differ in their names
	for _, f := range a.fields {
		key += " " + builtin.QuoteName(f.Name)
		part, err := b.document(a.part(f))
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	n := Apply(key, types.Of(types.JSON), func(_ *builtin.Env, v []any) (any, error) {
		if v[0] == nil {
			return "null", nil
		}
		var text strings.Builder
		for i, f := range a.fields {
			text.WriteByte(map[bool]byte{true: '{', false: ','}[i == 0])
			types.WriteJSONString(&text, f.Name)
			text.WriteString(":" + v[i+1].(string))
		}
		return text.String() + "}", nil
	}, parts...)
	n.Lenient = true
	return n, nil
}

// makeJSON is one of jsonMakers.
func (b *Binder) makeJSON(name string, args []*Node, at int) (*Node, error) {
	b.Env.Uses(name)
	t, finish := builtin.DocumentType(name)
	object := strings.HasSuffix(name, "_object")
	if name == "row_to_json" && len(args) == 2 {
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "row_to_json with line feeds is not supported")
	}
	if name == "row_to_json" && (len(args) != 1 || args[0].Typ != types.Of(types.Record)) {
		return nil, b.noFunction(name, args, at)
	}
	if name == "array_to_json" && (len(args) != 1 || !args[0].Typ.Array) {
		return nil, b.noFunction(name, args, at)
	}
	if strings.HasPrefix(name, "to_") && len(args) != 1 || object && len(args)%2 != 0 {
		return nil, b.Wrong(at, sqlstate.InvalidParameter, "function %s cannot have %d arguments", name, len(args))
	}
	for i, a := range args {
		var err error
		if object && i%2 == 0 {
			a, err = b.memberName(a)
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
		args[0].Lenient = false // of NULL it makes NULL
	}
	n := Apply(name, t, func(_ *builtin.Env, v []any) (any, error) {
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
	n.Lenient = !single
	return n, nil
}

// gatherText writes json_agg and its like.
func (b *Binder) gatherText(name, distinct string, args []*Node) (string, types.Type, error) {
	t, _ := builtin.DocumentType(name)
	var texts []string
	for i, a := range args {
		var err error
		structured := false
		if i < len(args)-1 {
			a, err = b.memberName(a)
		} else {
			structured = name == "json_agg" && (a.Typ.Array || a.Typ.Kind == types.Record)
			if a, err = b.document(a); err == nil && structured {
				a = Apply("line", a.Typ, func(_ *builtin.Env, v []any) (any, error) {
					return map[bool]string{true: builtin.NewLine}[v[0] != "null"] + v[0].(string), nil
				}, a)
			}
		}
		if err != nil {
			return "", t, err
		}
		text := b.Emit(a)
		if distinct != "" && !structured {
			text += pgfmt.CollateJSON(args[i].Typ)
		}
		texts = append(texts, text)
	}
	return name + "(" + distinct + strings.Join(texts, ",") + ")", t, nil
}
