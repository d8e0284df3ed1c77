package tableload

import (
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"graven/cmd/graven/internal/sqlcmd/tabular"
)

// figure is a number as one decimal mark reads it. The zero value stands for 0, and for no number.
type figure struct {
	value  float64
	step   float64 // of its last decimal place
	digits int     // without the zeros at both ends
}

// figuresOf reads a cell with each decimal mark.
func figuresOf(c tabular.Cell, text string) (figures [2]figure, found bool) {
	readings, _ := numbersOf(c, text)
	for mark, number := range readings {
		if number == "" {
			continue
		}
		found = true
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			_, fraction, _ := strings.Cut(number, ".")
			digits := strings.Trim(number, "-0.")
			figures[mark] = figure{value, math.Pow10(-len(fraction)), len(digits) - strings.Count(digits, ".")}
		}
	}
	return figures, found
}

// withoutUnit removes a currency or a short unit, as in -$5, R$ 5, 5 kr and 5%.
func withoutUnit(text string) string {
	isUnit := func(r rune) bool { return unicode.IsLetter(r) || unicode.Is(unicode.Sc, r) || r == '%' }
	start := strings.IndexFunc(text, isUnit)
	if start < 0 {
		return text
	}
	after := strings.TrimLeftFunc(text[start:], isUnit)
	inside := hasDigit(text[:start]) && hasDigit(after)
	if inside || utf8.RuneCountInString(text[start:len(text)-len(after)]) > 3 {
		return text
	}
	return strings.TrimSpace(text[:start]) + strings.TrimSpace(after)
}

func hasDigit(text string) bool { return strings.ContainsAny(text, "0123456789") }

// sum adds up figures.
type sum struct {
	value, magnitude float64 // with and without their signs
	step             float64 // the finest
	terms            int     // that are not 0
}

func (s *sum) add(f figure) {
	if f.value == 0 {
		return
	}
	if s.terms == 0 || f.step < s.step {
		s.step = f.step
	}
	s.value, s.magnitude, s.terms = s.value+f.value, s.magnitude+math.Abs(f.value), s.terms+1
}

func (s sum) equals(f figure) bool { return math.Abs(s.value-f.value) < 1e-9*math.Abs(f.value) }

// weigh returns 0 unless a figure is the sum. Otherwise it estimates how seldom chance gives such a figure, as a power of ten.
func (s sum) weigh(f figure) int {
	weight := f.digits
	if !s.equals(f) {
		// The figure may be rounded, and so may each of the terms.
		slack := (f.step + s.step*math.Sqrt(float64(s.terms))) / 2
		near := math.Abs(s.value-f.value) <= slack && slack < math.Abs(f.value)/50
		if !near || s.terms < 2 {
			return 0
		}
		weight = min(weight, int(math.Log10(math.Abs(f.value)/slack/2)))
	}
	switch oneSided := math.Abs(s.value) > 0.8*s.magnitude; {
	case !oneSided: // the sum stays near its terms, so each row is another chance
		return max(1, weight-int(math.Log10(float64(s.terms))))
	case s.terms >= 8: // it is far larger than a usual term
		return weight + 2
	}
	return weight
}
