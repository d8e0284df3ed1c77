package builtin

import (
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/types"
)

// timeTexts are the functions that write and read times by a pattern.
func timeTexts(m Registry) {
	add := func(t string, of func(v any) *pgfmt.Clock) {
		typ := TypeNamed(t)
		m.Add("to_char", t+" text", "text", func(_ *Env, a []any) (any, error) {
			if !types.IsFinite(typ, a[0]) {
				return nil, nil
			}
			return of(a[0]).Write(a[1].(string))
		})
	}
	m.Add("to_char", "timestamptz text", "text", func(e *Env, a []any) (any, error) {
		if types.InfinitySign(a[0].(int64)) != 0 {
			return nil, nil
		}
		offset, abbrev := e.Zone().At(a[0].(int64))
		return pgfmt.ClockOf(types.Time(a[0].(int64)+offset), abbrev, offset).Write(a[1].(string))
	})
	add("timestamp", func(v any) *pgfmt.Clock { return pgfmt.ClockOf(types.Time(v.(int64)), "", 0) })
	add("interval", func(v any) *pgfmt.Clock { return pgfmt.ClockOfInterval(v.(types.Interval)) })
	add("time", func(v any) *pgfmt.Clock { return pgfmt.ClockOfInterval(types.Interval{Micros: v.(int64)}) })
	m.Add("to_timestamp", "text text", "timestamptz", func(e *Env, a []any) (any, error) {
		at, offset, err := pgfmt.ReadTime(a[0].(string), a[1].(string))
		if err != nil {
			return nil, err
		}
		if offset == pgfmt.NoOffset {
			return types.FitTimestamp(e.Zone().Instant(at))
		}
		return types.FitTimestamp(at - offset)
	})
	m.Add("to_date", "text text", "date", func(_ *Env, a []any) (any, error) {
		at, _, err := pgfmt.ReadTime(a[0].(string), a[1].(string))
		return types.DateOf(at), err
	})
}
