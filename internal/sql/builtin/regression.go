package builtin

import (
	"math"
)

// Pairs are what is known of all pairs of a group: how many there are, the sums of x and of y, and of the squares and
// products of how far they are from their means.
type Pairs struct{ N, X, Y, XX, YY, XY float64 }

// Regressions are the aggregates of pairs, the dependent value first. false: there is no answer.
var Regressions = map[string]func(p Pairs) (float64, bool){
	"regr_count":     func(p Pairs) (float64, bool) { return p.N, true },
	"regr_avgx":      func(p Pairs) (float64, bool) { return p.X / p.N, p.N > 0 },
	"regr_avgy":      func(p Pairs) (float64, bool) { return p.Y / p.N, p.N > 0 },
	"regr_sxx":       func(p Pairs) (float64, bool) { return p.XX, p.N > 0 },
	"regr_syy":       func(p Pairs) (float64, bool) { return p.YY, p.N > 0 },
	"regr_sxy":       func(p Pairs) (float64, bool) { return p.XY, p.N > 0 },
	"covar_pop":      func(p Pairs) (float64, bool) { return p.XY / p.N, p.N > 0 },
	"covar_samp":     func(p Pairs) (float64, bool) { return p.XY / (p.N - 1), p.N > 1 },
	"corr":           func(p Pairs) (float64, bool) { return p.XY / math.Sqrt(p.XX*p.YY), p.XX != 0 && p.YY != 0 },
	"regr_slope":     func(p Pairs) (float64, bool) { return p.XY / p.XX, p.XX != 0 },
	"regr_intercept": func(p Pairs) (float64, bool) { return (p.Y - p.X*p.XY/p.XX) / p.N, p.XX != 0 },
	"regr_r2": func(p Pairs) (float64, bool) {
		if p.YY == 0 {
			return 1, p.XX != 0
		}
		return p.XY * p.XY / (p.XX * p.YY), p.XX != 0
	},
}
