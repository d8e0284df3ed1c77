package builtin

import "graven/internal/sql/types"

// overlapFunctions adds OVERLAPS. A period has a start, and either an end or a length.
func overlapFunctions(m Registry) {
	for _, t := range []string{"timestamptz", "timestamp", "time"} {
		var plus *Overload
		for _, f := range Operators()["+"] {
			if f.Args[0] == TypeNamed(t) && f.Args[1].Kind == types.IntervalKind {
				plus = f
			}
		}
		for _, first := range []string{t, "interval"} {
			for _, second := range []string{t, "interval"} {
				f := m.Add("overlaps", t+" "+first+" "+t+" "+second, "boolean", func(e *Env, a []any) (_ any, err error) {
					ends := []any{a[1], a[3]}
					for i, end := range ends {
						if _, isLength := end.(types.Interval); isLength && a[2*i] == nil {
							ends[i] = nil
						} else if isLength {
							if ends[i], err = plus.Do(e, a[2*i:2*i+2]); err != nil {
								return nil, err
							}
						}
					}
					return overlaps(period(a[0], ends[0]), period(a[2], ends[1])), nil
				})
				f.Lenient, f.Stable = true, plus.Stable && (first != t || second != t)
			}
		}
	}
}

// period orders two ends. One that is NULL comes last.
func period(a, b any) [2]any {
	if a == nil || b != nil && a.(int64) > b.(int64) {
		return [2]any{b, a}
	}
	return [2]any{a, b}
}

// overlaps is true, false or NULL. A period includes its start, and excludes its end unless that is also its start.
func overlaps(p, q [2]any) any {
	if p[0] == nil || q[0] == nil {
		return nil
	}
	if p[0].(int64) > q[0].(int64) {
		p, q = q, p
	}
	switch {
	case p[1] != nil && p[0] != q[0] && q[0].(int64) < p[1].(int64):
		return true
	case p[1] == nil || q[1] == nil:
		return nil
	}
	return p[0] == q[0]
}
