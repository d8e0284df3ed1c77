package ctype

import (
	"cmp"
	"slices"
	"unicode/utf8"
)

// Set has pairs of the lowest and the highest character of a range. They are sorted, and no two ranges touch.
type Set []rune

// Has reports whether a character is in the set.
func (s Set) Has(c rune) bool {
	i, isBound := slices.BinarySearch(s, c)
	return isBound || i%2 == 1
}

// Union returns the characters of some lists of ranges, which need not be sorted.
func Union(lists ...[]rune) (all Set) {
	ranges := slices.Collect(slices.Chunk(slices.Concat(lists...), 2))
	slices.SortFunc(ranges, func(a, b []rune) int { return cmp.Compare(a[0], b[0]) })
	for _, r := range ranges {
		if last := len(all) - 1; last > 0 && r[0] <= all[last]+1 {
			all[last] = max(all[last], r[1])
		} else {
			all = append(all, r...)
		}
	}
	return all
}

// Complement returns all other characters.
func (s Set) Complement() (others Set) {
	next := rune(0)
	for r := range slices.Chunk(s, 2) {
		if r[0] > next {
			others = append(others, next, r[0]-1)
		}
		next = r[1] + 1
	}
	if next <= utf8.MaxRune {
		others = append(others, next, utf8.MaxRune)
	}
	return others
}
