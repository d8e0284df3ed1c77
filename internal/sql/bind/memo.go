package bind

import (
	"bytes"
	"math"
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/kept"
	"graven/internal/sql/types"
)

// The engine passes an array or a document as text, again for each subscript of a loop over it. So the steps that
// parse, compute or format such a value remember their last call. They compare values, and assume nothing about a plan.

// hasElements reports whether a loop can read the values of a type by position.
func hasElements(t types.Type) bool { return t.Array || t.Kind == types.JSONB }

// memo is a function with its last call, if that had large values.
type memo struct {
	host  Host
	do    builtin.Function
	args  []any
	sizes []int // of args
	value any
	known bool // value is the result for args
}

func (b *Binder) memo(args int, do builtin.Function) *memo {
	return &memo{host: b.host, do: do, args: make([]any, args), sizes: make([]int, args)}
}

// call returns the function's result. If it is reused, its memory is counted already.
func (m *memo) call(e *builtin.Env, args []any) (v any, reused bool, err error) {
	size := 0
	for i, a := range args {
		if !identical(a, m.args[i]) {
			m.known, m.sizes[i] = false, types.Size(a)
		}
		m.args[i], size = a, size+m.sizes[i]
	}
	switches := m.host.Switches()
	if m.known && switches.Take(fastpath.ParsedArguments) {
		return m.value, true, nil
	}
	v, err = m.do(e, args)
	size += types.Size(v)
	if err != nil || size < switches.Threshold(kept.Worthwhile) {
		m.Clear()
	} else if m.caches().Keep(m, size) {
		m.value, m.known = v, true
	}
	return v, false, err
}

// caches returns those of the running statement.
func (m *memo) caches() *kept.Caches {
	space := m.host.JoinSpace()
	return engine.Local(space.Conn, kept.Key{}, func() *kept.Caches { return kept.New(&space.Engine.Memory) })
}

// Clear implements [kept.Cache].
func (m *memo) Clear() {
	clear(m.args)
	clear(m.sizes)
	m.value, m.known = nil, false
}

// identical is true only if no function can tell two values apart. It takes constant time if they share their memory.
func identical(a, b any) bool {
	switch x := a.(type) {
	case []any:
		y, is := b.([]any)
		if !is || len(x) != len(y) {
			return false
		}
		return len(x) == 0 || &x[0] == &y[0] || slices.EqualFunc(x, y, identical)
	case []byte:
		y, is := b.([]byte)
		return is && bytes.Equal(x, y)
	case float64:
		y, is := b.(float64)
		return is && math.Float64bits(x) == math.Float64bits(y)
	case nil, bool, int64, string, types.Decimal:
		return a == b
	}
	return false
}

// conversion is FromEngine or ToEngine for one type. reused is as in [memo.call].
type conversion func(v any) (converted any, reused bool)

func (b *Binder) conversion(t types.Type, convert func(types.Type, any) any) conversion {
	if !t.Array {
		return func(v any) (any, bool) { return convert(t, v), false }
	}
	m := b.memo(1, func(_ *builtin.Env, a []any) (any, error) { return convert(t, a[0]), nil })
	return func(v any) (any, bool) {
		v, reused, _ := m.call(nil, []any{v}) // convert returns no error
		return v, reused
	}
}

// byPosition returns the function of a node. For jsonb -> i and jsonb ->> i, that function splits an array once.
func (b *Binder) byPosition(n *Node) builtin.Function {
	const longest = 2 << 20 // bytes of a document whose elements can surely be kept
	picks := n.op == "->" || n.op == "->>"
	if !picks || n.args[0].Typ.Kind != types.JSONB || !n.args[1].Typ.IsInteger() || n.args[1].Settled() {
		return n.Do
	}
	split := b.memo(1, func(_ *builtin.Env, a []any) (any, error) { return builtin.JSONElements(a[0].(string)), nil })
	switches, do := b.host.Switches(), n.Do
	return func(e *builtin.Env, a []any) (any, error) {
		doc, i := a[0].(string), a[1].(int64)
		pays := len(doc) >= switches.Threshold(kept.Worthwhile) && len(doc) <= longest
		if !pays || doc[0] != '[' || !switches.Take(fastpath.ParsedArguments) {
			return do(e, a)
		}
		v, _, _ := split.call(e, a[:1]) // it returns no error
		list := v.([]any)
		if i < 0 {
			i += int64(len(list))
		}
		if i < 0 || i >= int64(len(list)) {
			return nil, nil
		}
		return do(e, []any{"[" + list[i].(string) + "]", int64(0)})
	}
}
