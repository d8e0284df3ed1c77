package builtin

import "graven/internal/sql/types"

// AnyOf looks for an element that fits, or for one that does not; NULL among the others leaves it open.
// It must be called with NULL too, because an empty array decides the answer whatever the value is.
func AnyOf(all bool, fits func(e *Env, x, y any) (bool, error)) Function {
	return func(e *Env, a []any) (any, error) {
		open := false
		if a[1] == nil {
			return nil, nil
		}
		for _, y := range types.Elements(a[1].([]any)) {
			if y == nil || a[0] == nil {
				open = true
				continue
			}
			ok, err := fits(e, a[0], y)
			if err != nil {
				return nil, err
			}
			if ok != all {
				return !all, nil
			}
		}
		if open {
			return nil, nil
		}
		return all, nil
	}
}
