package ctype

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// generate derives a table from Go's Unicode data, as gen_unicode_ctype.py of the GNU C library derives C.UTF-8.
func generate() string {
	isSpace := func(c rune) bool {
		breaks := c != 0xa0 && c != 0x2007 && c != 0x202f
		return '\t' <= c && c <= '\r' || unicode.Is(unicode.Z, c) && breaks
	}
	isLower := func(c rune) bool {
		return unicode.ToUpper(c) != c || unicode.In(c, unicode.Ll, unicode.Other_Lowercase)
	}
	isUpper := func(c rune) bool {
		return unicode.ToLower(c) != c || unicode.In(c, unicode.Lu, unicode.Other_Uppercase)
	}
	isAlpha := func(c rune) bool {
		alphabetic := unicode.In(c, unicode.L, unicode.Nl, unicode.Other_Alphabetic, unicode.Other_Lowercase, unicode.Other_Uppercase)
		return alphabetic || c > lastASCII && unicode.Is(unicode.Nd, c)
	}
	isPrint := func(c rune) bool {
		return unicode.In(c, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Zs, unicode.Cf, unicode.Co)
	}
	return section("tolower", runsOf(unicode.ToLower)) + section("toupper", runsOf(unicode.ToUpper)) +
		section("alpha", rangesOf(isAlpha)) + section("lower", rangesOf(isLower)) + section("upper", rangesOf(isUpper)) +
		section("space", rangesOf(isSpace)) + section("print", rangesOf(isPrint))
}

func section(name string, numbers []rune) string {
	text := name + ":\n"
	for line := range slices.Chunk(numbers, 20) {
		text += strings.Trim(fmt.Sprintf("%x", line), "[]") + "\n"
	}
	return text
}

func rangesOf(has func(rune) bool) (ranges []rune) {
	for c := range rune(unicode.MaxRune + 1) {
		switch last := len(ranges) - 1; {
		case !has(c):
		case last > 0 && ranges[last] == c-1:
			ranges[last] = c
		default:
			ranges = append(ranges, c, c)
		}
	}
	return ranges
}

func runsOf(to func(rune) rune) (numbers []rune) {
	var runs []run
	for c := range rune(unicode.MaxRune + 1) {
		if to(c) == c {
			continue
		}
		if len(runs) > 0 {
			r := &runs[len(runs)-1]
			if step := c - r.last; to(c)-c == r.offset && (step == r.step || step == 2 && r.first == r.last) {
				r.last, r.step = c, step
				continue
			}
		}
		runs = append(runs, run{first: c, last: c, step: 1, offset: to(c) - c})
	}
	for _, r := range runs {
		numbers = append(numbers, r.first, r.last, r.step, r.first+r.offset)
	}
	return numbers
}

func TestTableFollowsUnicode15(t *testing.T) {
	t.Parallel()
	if unicode.Version != "15.0.0" {
		return // This Go has other data. TestTableIsFrozen still pins the file.
	}
	if generate() != unicode15Text {
		t.Error("the file differs from what Unicode 15.0 gives")
	}
	for c := range rune(unicode.MaxRune + 1) {
		if lower, upper := Unicode15.LowerRune(c), Unicode15.UpperRune(c); lower != unicode.ToLower(c) || upper != unicode.ToUpper(c) {
			t.Fatalf("%U maps to %U and %U", c, lower, upper)
		}
	}
}
