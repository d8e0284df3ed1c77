package eventsearch

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"graven/internal/format/proof"
	"graven/internal/format/record/events"
)

// Counts says how many matches have each value of a field. A match counts once for a value, however often it has that.
type Counts struct {
	Matches uint64
	Without uint64 // matches that lack the field

	field, alias string
	values       map[string]uint64
}

// NewCounts returns empty counts for a field, which may be named as [events.Unwrapped] knows. Without a field they count only the matches.
func NewCounts(field string) *Counts {
	return &Counts{values: map[string]uint64{}, field: field, alias: events.Unwrapped(field, "")}
}

// Add counts a match.
func (c *Counts) Add(e *events.Event) {
	c.Matches++
	if c.field == "" || c.addValues(e, c.field) || c.alias != "" && c.addValues(e, c.alias) {
		return
	}
	c.Without++
}

func (c *Counts) addValues(e *events.Event, field string) (has bool) {
	var first string
	var others map[string]bool
	for value := range e.ValuesSeq(field) {
		switch {
		case !has:
			first, has = string(value), true
			c.values[first]++
		case string(value) != first && !others[string(value)]:
			if others == nil {
				others = map[string]bool{}
			}
			others[string(value)] = true
			c.values[string(value)]++
		}
	}
	return has
}

// Largest yields the values with their counts, by descending count and then by value.
func (c *Counts) Largest() iter.Seq2[string, uint64] {
	type row struct {
		value   string
		matches uint64
	}
	return func(yield func(string, uint64) bool) {
		rows := make([]row, 0, len(c.values))
		for value, count := range c.values {
			rows = append(rows, row{value, count})
		}
		slices.SortFunc(rows, func(a, b row) int {
			return cmp.Or(cmp.Compare(b.matches, a.matches), strings.Compare(a.value, b.value))
		})
		for _, r := range rows {
			if !yield(r.value, r.matches) {
				return
			}
		}
	}
}

// Count is [Search] with [Counts.Add] for each match. It counts on all cores, and keeps no event.
func Count(ctx context.Context, from Source, s *events.Search, total *Counts) (events.Tally, error) {
	return scanAll(ctx, from, s, func() result {
		return &countPart{own: &Counts{field: total.field, alias: total.alias, values: map[string]uint64{}}, total: total}
	})
}

// countPart is the [result] of [Count].
type countPart struct{ own, total *Counts }

func (c *countPart) take(ctx context.Context, by *Scanner, p *proof.Present, value []byte, t *events.Tally) error {
	return by.Scan(ctx, p.Key, p.Type, value, t, func(_ int, e *events.Event) error {
		c.own.Add(e)
		return nil
	})
}

func (c *countPart) deliver(context.Context) error {
	c.total.Matches += c.own.Matches
	c.total.Without += c.own.Without
	for value, count := range c.own.values {
		c.total.values[value] += count
	}
	return nil
}
