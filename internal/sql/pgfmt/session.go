package pgfmt

import (
	"cmp"
	"strings"

	"graven/internal/sql/types"
)

func compareNumeric(a, b string) int {
	if x, scale, ok := types.ShortDecimal(a); ok {
		if y, same, ok := types.ShortDecimal(b); ok && same == scale {
			return cmp.Compare(x, y)
		}
	}
	x, err1 := types.ParseNumeric(a)
	y, err2 := types.ParseNumeric(b)
	if err1 != nil || err2 != nil {
		return strings.Compare(a, b)
	}
	return x.Cmp(y)
}
