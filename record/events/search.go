package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// Search applies a query to batches. It is safe for concurrent use.
type Search struct {
	Query
	groups  [][]term // one term of each must hold
	watched []*watchedField
	sieve   sieve
	// countsText says that the result depends on fields, so the tally must count the lines that have none.
	countsText bool
	// checksAll says that only some hours are read, so the result relies on the hour of every line.
	checksAll bool
}

// term is a condition, or a text if it has no field.
type term struct {
	field   *watchedField
	value   []byte
	negated bool
}

// watchedField is the field of a condition.
type watchedField struct {
	name, alias string
	met         atomic.Bool // an event had it
}

// visit is [Event.visit] for the field, or for its alias if the event lacks the field.
func (f *watchedField) visit(e *Event, stop func(value []byte) bool) bool {
	if f.alias != "" && !e.Has(f.name) {
		return e.visit(f.alias, stop)
	}
	return e.visit(f.name, stop)
}

func (f *watchedField) watch(e *Event) {
	if !f.met.Load() && f.visit(e, func([]byte) bool { return true }) {
		f.met.Store(true)
	}
}

// NewSearch returns the search for a query, or the error of [Query.Check].
//
// A writer turns a wrapper such as CloudTrail's {"Records":[…]} into one event for each element. So that the spelling of the
// wrapper also matches, the search's query gets an alias for each field that [Unwrapped] knows.
func NewSearch(q Query) (*Search, error) {
	for _, field := range q.Fields() {
		q.AddAlias(field, Unwrapped(field, ""))
	}
	return NewVerbatimSearch(q)
}

// NewVerbatimSearch is [NewSearch] without further aliases. It repeats the search of a saved proof.
func NewVerbatimSearch(q Query) (*Search, error) {
	s := &Search{Query: q}
	for _, group := range slices.Concat(slices.Collect(slices.Chunk(q.Where, 1)), q.Any) {
		var terms []term
		for _, text := range group {
			name, value, negated := splitCondition(text)
			field := &watchedField{name: name, alias: q.Alias(name)}
			s.watched, terms = append(s.watched, field), append(terms, term{field, []byte(value), negated})
		}
		s.groups = append(s.groups, terms)
	}
	for _, group := range slices.Concat(slices.Collect(slices.Chunk(q.Text, 1)), q.AnyText) {
		var terms []term
		for _, text := range group {
			terms = append(terms, term{value: []byte(text)})
		}
		s.groups = append(s.groups, terms)
	}
	s.sieve, s.countsText = newSieve(s.groups), len(s.watched) > 0
	s.checksAll = q.Dated()
	return s, q.Check()
}

// UnknownFields returns the fields of the conditions that no scanned event had. They may be misspelt.
func (s *Search) UnknownFields() (fields []string) {
	for _, f := range s.watched {
		if !f.met.Load() {
			fields = append(fields, f.name)
		}
	}
	return fields
}

// matches reads the event once for each term. Its result means nothing once ctx has ended.
func (s *Search) matches(ctx context.Context, e *Event) bool {
	for _, f := range s.watched {
		if ctx.Err() == nil {
			f.watch(e)
		}
	}
	if e.Time.Before(s.From) || !s.Before.IsZero() && !e.Time.Before(s.Before) {
		return false
	}
	for _, group := range s.groups {
		if !slices.ContainsFunc(group, func(t term) bool { return ctx.Err() == nil && t.holds(e) }) {
			return false
		}
	}
	return true
}

func (t *term) holds(e *Event) bool {
	if t.field == nil {
		return e.contains(t.value)
	}
	return t.field.visit(e, func(value []byte) bool { return string(textOf(value)) == string(t.value) }) != t.negated
}

// Scan checks that all events of a batch are filed correctly, adds them to a tally, and calls match with those that the query
// selects. match must not keep the event. A [Scanner] finds the same events faster.
func (s *Search) Scan(key []byte, mediaType string, value []byte, t *Tally, match func(*Event) error) error {
	return s.ScanContext(context.Background(), key, mediaType, value, t, match)
}

// ScanContext is [Search.Scan], and ends with the error of ctx, also within an event.
func (s *Search) ScanContext(ctx context.Context, key []byte, mediaType string, value []byte, t *Tally, match func(*Event) error) error {
	b, err := ParseBatch(key, mediaType)
	if err != nil {
		return err
	}
	t.Batches++
	lines, err := b.Lines(value)
	if err == nil {
		err = s.scanLines(ctx, &b, lines, t, func(_ int, e *Event) error { return match(e) })
	}
	return withKey(key, err)
}

// scanLines is the plain scan, which parses and dates every line.
func (s *Search) scanLines(ctx context.Context, b *Batch, lines []byte, t *Tally, match func(number int, e *Event) error) error {
	return b.eachLine(lines, func(number int, e *Event) error {
		t.Count(e)
		if s.countsText && !e.IsJSON() {
			t.Text++
		}
		selected := s.matches(ctx, e)
		if err := ctx.Err(); err != nil || !selected {
			return err
		}
		t.Matches++
		return match(number, e)
	})
}

func withKey(key []byte, err error) error {
	if errors.Is(err, ErrMisfiled) {
		return fmt.Errorf("key %q: %w", key, err)
	}
	return err
}

// CheckVersion returns an error that matches [ErrMisfiled] unless a version of a batch's key is its first, and has a value.
func CheckVersion(key []byte, number uint64, live bool) error {
	if number != 1 || !live {
		return fmt.Errorf("key %.200q: %w: this batch was replaced or deleted", key, ErrMisfiled)
	}
	return nil
}
