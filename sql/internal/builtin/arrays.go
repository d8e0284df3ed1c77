package builtin

// AnyOf looks for an element that fits, or for one that does not; NULL among the others leaves it open.
func AnyOf(all bool, fits func(e *Env, x, y any) (bool, error)) Function {
	return func(e *Env, a []any) (any, error) {
		open := false
		for _, y := range a[1].([]any) {
			if y == nil {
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
