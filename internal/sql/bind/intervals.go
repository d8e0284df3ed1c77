package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// inOrder puts the arguments of make_interval, which may have names, where they belong. Those that are missing are 0.
func (b *Binder) inOrder(x *syntax.Call) ([]syntax.Expr, error) {
	args := make([]syntax.Expr, len(builtin.IntervalParts))
	for i, arg := range x.Args {
		if x.Names[i] != "" {
			i = slices.Index(builtin.IntervalParts, x.Names[i])
		}
		if i < 0 || i >= len(args) || args[i] != nil {
			return nil, b.Wrong(x.At, sqlstate.UndefinedFunction, "function make_interval with these arguments does not exist")
		}
		args[i] = arg
	}
	for i := range args {
		if args[i] == nil {
			args[i] = &syntax.Const{Kind: syntax.NumberConst, Text: "0", At: x.At}
		}
	}
	return args, nil
}
