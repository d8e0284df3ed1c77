package datetime

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"graven/internal/sql/types"
)

// formatFloat writes a finite float.
func (s Style) formatFloat(t types.Type, f float64) string {
	digits, exactBelow := 15, float64(1<<53)
	if t.Kind == types.Float4 {
		digits, exactBelow = 6, 1<<24
	}
	if s.FewerDigits > 0 {
		return strconv.FormatFloat(f, 'g', max(digits+1-s.FewerDigits, 1), 64)
	}
	text := types.Format(t, f)
	if math.Abs(f) < exactBelow {
		return text
	}
	// The shortest text may be exactly halfway to a neighbouring float. PostgreSQL then writes more digits.
	below, above := math.Nextafter(f, 0), math.Nextafter(f, 2*f)
	if t.Kind == types.Float4 {
		below, above = float64(math.Nextafter32(float32(f), 0)), float64(math.Nextafter32(float32(f), float32(2*f)))
	}
	exact := func(x float64) *big.Float { return big.NewFloat(x).SetPrec(1100) }
	mantissa, _, _ := strings.Cut(strings.TrimPrefix(text, "-"), "e")
	outward := int(math.Copysign(1, f))
	for places := max(len(mantissa)-2, 0) + 1; places <= 17; places++ {
		twice, _ := exact(0).SetString(text)
		twice.Add(twice, twice)
		if twice.Cmp(exact(0).Add(exact(f), exact(below))) == outward && twice.Cmp(exact(0).Add(exact(f), exact(above))) == -outward {
			break
		}
		text = strconv.FormatFloat(f, 'e', places, 64)
	}
	return text
}
