package events

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// Search applies a query to batches. It is safe for concurrent use.
type Search struct {
	Query
	groups      [][]term // one term of each must hold
	watched     []*watchedField
	expressions []term // the conditions that look like one; see [Search.CheckMet]
	sieve       sieve
	// checksAll says that only some hours are read, so the result relies on the hour of every line.
	checksAll bool
	saved     bool // the search is that of a package before version 5
}

// watchedField is the field of a condition.
type watchedField struct {
	name, alias string
	saved       bool        // see [Search]
	met         atomic.Bool // an event had it
}

// visit is [Event.visit] for the field, or for its alias if the event lacks the field.
func (f *watchedField) visit(e *Event, stop func(value []byte) bool) bool {
	if f.alias != "" && !f.visitAs(e, f.name, func([]byte) bool { return true }) {
		return f.visitAs(e, f.alias, stop)
	}
	return f.visitAs(e, f.name, stop)
}

func (f *watchedField) visitAs(e *Event, name string, stop func(value []byte) bool) bool {
	if f.saved {
		return e.visit(name, stop)
	}
	return e.visitAll(name, stop)
}

func (f *watchedField) watch(e *Event) {
	if !f.met.Load() && f.visit(e, func([]byte) bool { return true }) {
		f.met.Store(true)
	}
}

// NewSearch returns the search for a query, or an error if the query or one of its conditions is malformed.
//
// A writer turns a wrapper such as CloudTrail's {"Records":[…]} into one event for each element. So that the spelling of the
// wrapper also matches, the search's query gets an alias for each field that [Unwrapped] knows.
func NewSearch(q Query) (*Search, error) {
	for _, field := range q.Fields() {
		q.AddAlias(field, Unwrapped(field, ""))
	}
	s, err := newSearch(q, false)
	for _, text := range q.conditions() {
		err = cmp.Or(err, checkCondition(text))
	}
	return s, err
}

// NewVerbatimSearch repeats the search of a package, and adds no aliases. If that package is earlier than version 5, the search
// reads only the fields of §54.2, and selects by an event's time alone.
func NewVerbatimSearch(q Query, earlier bool) (*Search, error) { return newSearch(q, earlier) }

func newSearch(q Query, saved bool) (*Search, error) {
	s := &Search{Query: q, saved: saved}
	for _, group := range slices.Concat(slices.Collect(slices.Chunk(q.Where, 1)), q.Any) {
		var terms []term
		for _, text := range group {
			name, value, negated := splitCondition(text)
			field := &watchedField{name: name, alias: q.Alias(name), saved: saved}
			t := term{field: field, value: []byte(value), negated: negated, written: text, isASCII: isASCII(text)}
			if !saved && !negated && likeExpression().MatchString(text) {
				t.met = new(atomic.Bool)
				s.expressions = append(s.expressions, t)
			}
			s.watched, terms = append(s.watched, field), append(terms, t)
		}
		s.groups = append(s.groups, terms)
	}
	for _, group := range slices.Concat(slices.Collect(slices.Chunk(q.Text, 1)), q.AnyText) {
		var terms []term
		for _, text := range group {
			terms = append(terms, term{value: []byte(text), written: text, isASCII: isASCII(text)})
		}
		s.groups = append(s.groups, terms)
	}
	s.sieve, s.checksAll = newSieve(s.groups), q.Dated()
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
func (s *Search) matches(ctx context.Context, e *Event) (bool, error) {
	for _, f := range s.watched {
		if ctx.Err() == nil {
			f.watch(e)
		}
	}
	may, must := e.Within(s.Dates())
	if s.saved {
		may, must = s.Dates().Contains(e.Time), true
	}
	if e.Possible = !must; !may {
		return false, nil
	}
	var doubt *term // the first term that leaves its group undecided
	for _, group := range s.groups {
		best, by := fails, (*term)(nil)
		for i := 0; i < len(group) && best != holds && ctx.Err() == nil; i++ {
			if o := s.judge(&group[i], e); o > best {
				best, by = o, &group[i]
			}
		}
		switch best {
		case fails:
			return false, nil
		case undecided:
			doubt = cmp.Or(doubt, by)
		}
	}
	if doubt != nil {
		return false, doubt.undecidedError(e)
	}
	for i := range s.expressions {
		if t := &s.expressions[i]; !t.met.Load() && t.judge(e) == holds {
			t.met.Store(true)
		}
	}
	return true, nil
}

func (s *Search) judge(t *term, e *Event) outcome {
	switch {
	case !s.saved:
		return t.judge(e)
	case t.savedHolds(e):
		return holds
	}
	return fails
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
		t.Erased += b.countErased(lines)
		err = s.scanLines(ctx, &b, lines, t, func(_ int, e *Event) error { return match(e) })
	}
	return withKey(key, err)
}

// scanLines is the plain scan, which parses and dates every line.
func (s *Search) scanLines(ctx context.Context, b *Batch, lines []byte, t *Tally, match func(number int, e *Event) error) error {
	return b.eachLine(lines, func(number int, e *Event) error {
		t.Events++
		selected, err := s.matches(ctx, e)
		if err := cmp.Or(ctx.Err(), atLine(number, err)); err != nil || !selected {
			return err
		}
		t.Match(e)
		return match(number, e)
	})
}

func atLine(number int, err error) error {
	if err != nil {
		return fmt.Errorf("line %d: %w", number, err)
	}
	return nil
}

func withKey(key []byte, err error) error {
	if errors.Is(err, ErrMisfiled) || errors.Is(err, ErrUndecided) {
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
