package builtin

// This file is the oracle for the functions of jsonb: it works on the trees of encoding/json.

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

func treeHasName(v, name any) bool {
	switch x := v.(type) {
	case map[string]any:
		_, there := x[name.(string)]
		return there
	case []any:
		return slices.ContainsFunc(x, func(e any) bool { return e == name })
	}
	return v == name
}

func treeWithoutNames(doc string, names []any) (any, error) {
	gone := func(v any) bool { return v != nil && slices.ContainsFunc(names, func(n any) bool { return n == v }) }
	switch x := treeRead(doc).(type) {
	case map[string]any:
		maps.DeleteFunc(x, func(name string, _ any) bool { return gone(name) })
		return treeFormat(x)
	case []any:
		return treeFormat(slices.DeleteFunc(x, gone))
	}
	return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot delete from scalar")
}

func treeSameJSON(a, b any) bool {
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
			if !treeSameJSON(x[i], y[i]) {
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
			if f, there := y[name]; !there || !treeSameJSON(e, f) {
				return false
			}
		}
		return true
	}
	return a == b
}

func treeContains(a, b any, top bool) bool {
	switch y := b.(type) {
	case map[string]any:
		x, ok := a.(map[string]any)
		if !ok {
			return false
		}
		for name, e := range y {
			if f, there := x[name]; !there || !treeContains(f, e, false) {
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
			if !slices.ContainsFunc(x, func(f any) bool { return treeContains(f, e, false) }) {
				return false
			}
		}
		return true
	}
	if x, ok := a.([]any); ok && top {
		for _, f := range x {
			if treeSameJSON(f, b) {
				return true
			}
		}
		return false
	}
	return treeSameJSON(a, b)
}

func treeJoinJSON(_ *Env, a []any) (any, error) {
	x, y := treeRead(a[0].(string)), treeRead(a[1].(string))
	m, ok1 := x.(map[string]any)
	n, ok2 := y.(map[string]any)
	if ok1 && ok2 {
		for name, e := range n {
			m[name] = e
		}
		return treeFormat(m)
	}
	list := func(v any) []any {
		if l, ok := v.([]any); ok {
			return l
		}
		return []any{v}
	}
	return treeFormat(append(list(x), list(y)...))
}

func treePretty(b *strings.Builder, v any, line string) error {
	if err := Short(b.Len()); err != nil {
		return err
	}
	begin := func(i int) { b.WriteString(map[bool]string{true: ","}[i > 0] + line + "    ") }
	switch x := v.(type) {
	case []any:
		b.WriteByte('[')
		for i, e := range x {
			begin(i)
			if err := treePretty(b, e, line+"    "); err != nil {
				return err
			}
		}
		b.WriteString(line + "]")
	case map[string]any:
		b.WriteByte('{')
		for i, name := range treeNames(x) {
			begin(i)
			types.WriteJSONString(b, name)
			b.WriteString(": ")
			if err := treePretty(b, x[name], line+"    "); err != nil {
				return err
			}
		}
		b.WriteString(line + "}")
	default:
		text, err := treeFormat(v)
		b.WriteString(text)
		return err
	}
	return nil
}

func treeWithoutNulls(v any) any {
	switch x := v.(type) {
	case map[string]any:
		for name, e := range x {
			if x[name] = treeWithoutNulls(e); e == nil {
				delete(x, name)
			}
		}
	case []any:
		for i := range x {
			x[i] = treeWithoutNulls(x[i])
		}
	}
	return v
}

type treeEdit struct {
	object func(x map[string]any, name string) error
	array  func(list []any, i int) []any
}

func treeSetting(to any, create bool) treeEdit {
	return treeEdit{func(x map[string]any, name string) error {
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

func treeInsertion(v any, behind bool) treeEdit {
	return treeEdit{func(x map[string]any, name string) error {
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

var treeRemoval = treeEdit{func(x map[string]any, name string) error {
	delete(x, name)
	return nil
}, func(list []any, i int) []any {
	if i < 0 || i >= len(list) {
		return list
	}
	return slices.Delete(list, i, i+1)
}}

func treeChanged(doc string, path []any, c treeEdit) (any, error) {
	v := treeRead(doc)
	switch v.(type) {
	case map[string]any, []any:
	default:
		return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot change a path in a scalar")
	}
	v, err := c.at(v, path, 0)
	if err != nil {
		return nil, err
	}
	return treeFormat(v)
}

func (c treeEdit) at(v any, path []any, made int) (_ any, err error) {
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

func treeOrderJSON(a, b any, top bool) int {
	x, y := kindOfJSON(a), kindOfJSON(b)
	const array = 4
	if top && x < array && y == array {
		return -treeOrderJSON(b, a, true)
	}
	if top && x == array && y < array {
		if n := len(a.([]any)); n != 1 {
			return n - 1
		}
		return 1
	}
	if x != y {
		return x - y
	}
	switch x := a.(type) {
	case string:
		return strings.Compare(x, b.(string))
	case json.Number:
		d, _ := types.ParseDecimal(x.String())
		e, _ := types.ParseDecimal(b.(json.Number).String())
		return d.Cmp(e)
	case bool:
		return types.Cmp(types.Of(types.Bool), x, b)
	case []any:
		y := b.([]any)
		if len(x) != len(y) {
			return len(x) - len(y)
		}
		for i := range x {
			if c := treeOrderJSON(x[i], y[i], false); c != 0 {
				return c
			}
		}
	case map[string]any:
		y := b.(map[string]any)
		if len(x) != len(y) {
			return len(x) - len(y)
		}
		names, theirs := treeNames(x), treeNames(y)
		for i, name := range names {
			if c := strings.Compare(name, theirs[i]); c != 0 {
				return c
			}
			if c := treeOrderJSON(x[name], y[name], false); c != 0 {
				return c
			}
		}
	}
	return 0
}

func kindOfJSON(v any) int {
	switch v.(type) {
	case string:
		return 1
	case json.Number:
		return 2
	case bool:
		return 3
	case []any:
		return 4
	case map[string]any:
		return 5
	}
	return 0
}

// treeFormat writes a document that was decoded with numbers as they stand, as PostgreSQL writes a jsonb:
// members by the length of their names, then by bytes.
func treeFormat(v any) (string, error) {
	var b strings.Builder
	err := treeWrite(&b, v)
	return b.String(), err
}

func treeWrite(b *strings.Builder, v any) error {
	if b.Len() > 64<<20 { // 1e1000000 takes a million bytes
		return sqlstate.New(sqlstate.LimitExceeded, "the JSON value would exceed 64 MiB")
	}
	switch x := v.(type) {
	case nil:
		b.WriteString("null")
	case bool:
		b.WriteString(strconv.FormatBool(x))
	case json.Number:
		d, err := types.ParseDecimal(x.String())
		if err != nil {
			return err
		}
		b.WriteString(d.String())
	case string:
		if strings.Contains(x, "\x00") {
			return sqlstate.New("22P05", "\\u0000 cannot be converted to text")
		}
		types.WriteJSONString(b, x)
	case []any:
		b.WriteByte('[')
		for i, e := range x {
			if i > 0 {
				b.WriteString(", ")
			}
			if err := treeWrite(b, e); err != nil {
				return err
			}
		}
		b.WriteByte(']')
	case map[string]any:
		b.WriteByte('{')
		for i, name := range treeNames(x) {
			if i > 0 {
				b.WriteString(", ")
			}
			types.WriteJSONString(b, name)
			b.WriteString(": ")
			if err := treeWrite(b, x[name]); err != nil {
				return err
			}
		}
		b.WriteByte('}')
	}
	return nil
}

// treeNames are the names of an object's members, in the order of a jsonb.
func treeNames(x map[string]any) []string {
	return slices.SortedFunc(maps.Keys(x), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
	})
}

// treeRead decodes a document with its numbers as they stand.
func treeRead(s string) any {
	dec := json.NewDecoder(strings.NewReader(s))
	dec.UseNumber()
	var v any
	_ = dec.Decode(&v) // a value of this type was checked when it was read
	return v
}
