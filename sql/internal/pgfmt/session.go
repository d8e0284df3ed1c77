package pgfmt

import (
	"strings"

	"graven/sql/types"
)

func compareNumeric(a, b string) int {
	x, err1 := types.ParseNumeric(a)
	y, err2 := types.ParseNumeric(b)
	if err1 != nil || err2 != nil {
		return strings.Compare(a, b)
	}
	return x.Cmp(y)
}
