package bind

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/types"
)

// regressionText writes one of [builtin.Regressions], and returns its type.
func (b *Binder) regressionText(name string, args []*Node) (_ string, t types.Type, err error) {
	t = types.Of(types.Float8)
	for i := range args {
		if args[i], err = b.Cast(args[i], t, builtin.Implicitly); err != nil {
			return "", t, err
		}
	}
	if name == "regr_count" {
		t = types.Of(types.Int8)
	}
	return name + "(" + b.Emit(args[0]) + "," + b.Emit(args[1]) + ")", t, nil
}
