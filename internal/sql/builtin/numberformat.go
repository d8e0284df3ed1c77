package builtin

import (
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/types"
)

// numberTexts are the functions that write and read numbers by a pattern.
func numberTexts(m Registry) {
	add := func(t string, write func(f *pgfmt.NumberFormat, v any) (string, error)) {
		m.Add("to_char", t+" text", "text", func(_ *Env, a []any) (any, error) {
			f, err := pgfmt.ParseNumberFormat(a[1].(string))
			if err != nil {
				return nil, err
			}
			return write(f, a[0])
		})
	}
	add("numeric", func(f *pgfmt.NumberFormat, v any) (string, error) { return f.Decimal(v.(types.Decimal)) })
	add("bigint", func(f *pgfmt.NumberFormat, v any) (string, error) { return f.Decimal(types.DecimalOf(v.(int64))) })
	add("integer", func(f *pgfmt.NumberFormat, v any) (string, error) {
		if f.Has["EEEE"] {
			return f.Float(float64(v.(int64)), 15)
		}
		return f.Decimal(types.DecimalOf(v.(int64)))
	})
	add("real", func(f *pgfmt.NumberFormat, v any) (string, error) { return f.Float(v.(float64), 6) })
	add("float8", func(f *pgfmt.NumberFormat, v any) (string, error) { return f.Float(v.(float64), 15) })
	m.Add("to_number", "text text", "numeric", func(_ *Env, a []any) (any, error) {
		f, err := pgfmt.ParseNumberFormat(a[1].(string))
		if err != nil || a[1] == "" {
			return nil, err
		}
		return f.Read(a[0].(string))
	})
}
