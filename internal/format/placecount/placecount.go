// Package placecount adds up the places of reports, for a vault and for its clients.
package placecount

import (
	"cmp"
	"slices"
	"strings"

	"graven/internal/format/record/retention"
)

// List has at most one count for each place, sorted by kind and name. The zero value is empty.
type List []retention.PlaceCount

// Add adds counts, except those without a place.
func (c *List) Add(more ...retention.PlaceCount) {
	for _, m := range more {
		if m.Kind == "" {
			continue
		}
		i, listed := slices.BinarySearchFunc(*c, m, func(a, b retention.PlaceCount) int {
			return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
		})
		if !listed {
			*c = slices.Insert(*c, i, m)
			continue
		}
		sum := &(*c)[i]
		sum.Values += m.Values
		sum.Current += m.Current
		sum.Events += m.Events
		sum.Uncounted += m.Uncounted
	}
}

// Current sums the current rows and values.
func (c *List) Current() (n uint64) {
	for _, place := range *c {
		n += place.Current
	}
	return n
}
