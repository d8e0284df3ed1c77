package regex

import (
	"regexp/syntax"
	"unicode"
)

// FoldASCII makes a literal or a class match both cases of ASCII letters.
func FoldASCII(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		var parts []*syntax.Regexp
		for _, r := range re.Rune {
			part := &syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune{r}}
			if lower := r | 0x20; lower >= 'a' && lower <= 'z' {
				part.Op, part.Rune = syntax.OpCharClass, []rune{lower - 0x20, lower - 0x20, lower, lower}
			}
			parts = append(parts, part)
		}
		*re = syntax.Regexp{Op: syntax.OpConcat, Sub: parts}
	case syntax.OpCharClass:
		has := func(r rune) bool {
			for i := 0; i < len(re.Rune); i += 2 {
				if re.Rune[i] <= r && r <= re.Rune[i+1] {
					return true
				}
			}
			return false
		}
		negated := has(unicode.MaxRune) // the parser has already turned [^a] into the ranges around a
		var ranges []rune
		for r := rune(0); r <= unicode.MaxASCII; r++ {
			in := has(r)
			if lower := r | 0x20; lower >= 'a' && lower <= 'z' && has(r^0x20) != in {
				in = !negated
			}
			if n := len(ranges); in && n > 0 && ranges[n-1] == r-1 {
				ranges[n-1] = r
			} else if in {
				ranges = append(ranges, r, r)
			}
		}
		for i := 0; i < len(re.Rune); i += 2 {
			low, high := max(re.Rune[i], unicode.MaxASCII+1), re.Rune[i+1]
			if n := len(ranges); low <= high && n > 0 && ranges[n-1] == low-1 {
				ranges[n-1] = high
			} else if low <= high {
				ranges = append(ranges, low, high)
			}
		}
		re.Rune = ranges
	}
}
