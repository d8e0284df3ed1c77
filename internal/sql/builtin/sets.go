package builtin

import (
	"iter"
	"math"

	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Rows are the rows that a function returns.
type Rows = iter.Seq[[]any]

// Sets returns a new registry with the functions that return rows. Each returns a [Rows]; a NULL argument gives no rows.
func Sets() Registry {
	m := Registry{}
	for _, t := range []string{"integer", "bigint"} {
		m.Add("generate_series", t+" "+t, t, func(_ *Env, a []any) (any, error) { return count(a[0].(int64), a[1].(int64), 1) })
		m.Add("generate_series", t+" "+t+" "+t, t, func(_ *Env, a []any) (any, error) { return count(a[0].(int64), a[1].(int64), a[2].(int64)) })
	}
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.Add("generate_series", t+" "+t+" interval", t, func(e *Env, a []any) (any, error) {
			from, to, step := a[0].(int64), a[1].(int64), a[2].(types.Interval)
			direction := types.Cmp(types.Of(types.IntervalKind), step, types.Interval{})
			if direction == 0 {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "step size cannot equal zero")
			}
			if step.InfinitySign() != 0 {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "step size cannot be infinite")
			}
			if from == types.InfiniteTime(-direction) || to == types.InfiniteTime(direction) {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "an endless series is not supported; give generate_series finite bounds")
			}
			zone := datetime.Zone{}
			if t == "timestamptz" {
				zone = e.Zone()
			}
			return Rows(func(yield func([]any) bool) {
				for at := from; at <= to == (direction > 0) || at == to; {
					next, err := zone.Shift(at, step)
					if !yield([]any{at}) || err != nil {
						return
					}
					at = next.(int64)
				}
			}), nil
		})
	}
	m.Add("_pg_expandarray", "smallint[]", "record", func(_ *Env, a []any) (any, error) { // of information_schema
		return Rows(func(yield func([]any) bool) {
			for i, v := range a[0].([]any) {
				if !yield([]any{v, int64(i + 1)}) {
					return
				}
			}
		}), nil
	}).Columns = []Field{{Name: "x", Type: types.Of(types.Int2)}, {Name: "n", Type: types.Of(types.Int4)}}
	m.Add("pg_get_keywords", "", "record", func(*Env, []any) (any, error) {
		return Rows(func(yield func([]any) bool) {
			for _, word := range syntax.ReservedWords() {
				if !yield([]any{word, "R", "reserved"}) {
					return
				}
			}
		}), nil
	}).Columns = []Field{{Name: "word", Type: types.Of(types.Text)}, {Name: "catcode", Type: types.Of(types.Char)}, {Name: "catdesc", Type: types.Of(types.Text)}}
	for _, t := range types.All() {
		if types.ArrayOf(t).OID() == 0 {
			continue
		}
		list := []types.Type{types.ArrayOf(t)}
		m["unnest"] = append(m["unnest"], &Overload{Args: list, AsText: []bool{false}, Ret: t, Do: func(_ *Env, a []any) (any, error) {
			return Each(types.Elements(a[0].([]any))), nil
		}})
		m["generate_subscripts"] = append(m["generate_subscripts"], &Overload{Args: append(list, types.Of(types.Int4)), AsText: []bool{false, false}, Ret: types.Of(types.Int4), Do: func(_ *Env, a []any) (any, error) {
			return count(1, lengthIn(a[0].([]any), a[1].(int64)), 1)
		}})
	}
	for _, t := range []string{"int2vector", "oidvector"} { // their subscripts begin with 0
		m.Add("generate_subscripts", t+" integer", "integer", func(_ *Env, a []any) (any, error) { return count(0, lengthIn(a[0].([]any), a[1].(int64))-1, 1) })
	}
	documentSets(m)
	regexpSets(m)
	return m
}

func Each(list []any) Rows {
	return func(yield func([]any) bool) {
		for _, v := range list {
			if !yield([]any{v}) {
				return
			}
		}
	}
}

func count(from, to, step int64) (any, error) {
	if step == 0 {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "step size cannot equal zero")
	}
	return Rows(func(yield func([]any) bool) {
		for at := from; step > 0 && at <= to || step < 0 && at >= to; at += step {
			if !yield([]any{at}) || step > 0 && at > math.MaxInt64-step || step < 0 && at < math.MinInt64-step {
				return
			}
		}
	}), nil
}
