package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"graven/record"
)

// Query selects events of one stream. All its conditions must hold.
type Query struct {
	Stream string `json:"stream"`
	// From and Before bound the time of an event. A zero bound is open.
	From   time.Time `json:"from,omitzero"`
	Before time.Time `json:"before,omitzero"`
	// Where has conditions of the form FIELD=VALUE, which holds if one of [Event.Values] is VALUE, and FIELD!=VALUE, which
	// holds if none is.
	Where []string `json:"where,omitempty"`
	// Text must occur in the line, as it is written or with the escapes of JSON replaced. Case counts.
	Text []string `json:"text,omitempty"`
}

// maxTerm is the greatest length of a condition or a text in bytes.
const maxTerm = 1024

// Check returns an error unless the query is well formed.
func (q *Query) Check() error {
	for _, t := range []time.Time{q.From, q.Before} {
		if year := t.UTC().Year(); year < 1 || year > 9999 {
			return errors.New("the times of a search must be in the years 1 to 9999")
		}
	}
	if !q.Before.IsZero() && !q.From.Before(q.Before) {
		return errors.New("the search ends before it begins")
	}
	for _, term := range slices.Concat(q.Where, q.Text) {
		if term == "" || len(term) > maxTerm || !utf8.ValidString(term) {
			return fmt.Errorf("search term %.80q: expected 1 to %d bytes of UTF-8", term, maxTerm)
		}
	}
	for _, text := range q.Where {
		if field, _, found := strings.Cut(text, "="); !found || field == "" || field == "!" {
			return fmt.Errorf("condition %.80q: expected FIELD=VALUE or FIELD!=VALUE", text)
		}
	}
	return CheckName(q.Stream)
}

// Dated reports whether the query bounds the time of an event.
func (q *Query) Dated() bool { return !q.From.IsZero() || !q.Before.IsZero() }

// Keys returns the range of keys that has every batch of the query's hours.
func (q *Query) Keys() (from, to []byte) {
	prefix := KeyPrefix(q.Stream)
	from, to = []byte(prefix), []byte(Prefix+q.Stream+"0") // 0 follows the slash
	if !q.From.IsZero() {
		from = []byte(prefix + q.From.UTC().Format(hourLayout) + "/")
	}
	if !q.Before.IsZero() {
		to = []byte(prefix + q.Before.Add(-1).UTC().Format(hourLayout) + "0")
	}
	return from, to
}

// AppendJSON appends the query's one spelling, which a saved proof has.
func (q *Query) AppendJSON(dst []byte) []byte {
	const layout = "2006-01-02T15:04:05.000000000Z"
	dst = record.AppendString(append(dst, `{"stream":`...), q.Stream)
	if !q.From.IsZero() {
		dst = record.AppendString(append(dst, `,"from":`...), q.From.UTC().Format(layout))
	}
	if !q.Before.IsZero() {
		dst = record.AppendString(append(dst, `,"before":`...), q.Before.UTC().Format(layout))
	}
	for i, terms := range [][]string{q.Where, q.Text} {
		lead := []string{`,"where":[`, `,"text":[`}[i]
		for _, term := range terms {
			dst, lead = record.AppendString(append(dst, lead...), term), ","
		}
		if len(terms) > 0 {
			dst = append(dst, ']')
		}
	}
	return append(dst, '}')
}

// String describes the query for people.
func (q *Query) String() string {
	text := "the events of the stream " + strconv.Quote(q.Stream)
	if !q.From.IsZero() {
		text += " from " + q.From.UTC().Format(time.RFC3339Nano)
	}
	if !q.Before.IsZero() {
		text += " before " + q.Before.UTC().Format(time.RFC3339Nano)
	}
	lead := " with "
	for _, condition := range q.Where {
		text, lead = text+lead+strconv.Quote(condition), " and "
	}
	for _, term := range q.Text {
		text, lead = text+lead+"the text "+strconv.Quote(term), " and "
	}
	return text
}

// Search applies a query to batches. It is safe for concurrent use.
type Search struct {
	Query
	conditions []condition
	texts      [][]byte
}

type condition struct {
	field, value string
	negated      bool
	met          *atomic.Bool // an event had the field
}

// NewSearch returns the search for a query, or the error of [Query.Check].
func NewSearch(q Query) (*Search, error) {
	s := &Search{Query: q}
	for _, text := range q.Where {
		c := condition{met: new(atomic.Bool)}
		c.field, c.value, _ = strings.Cut(text, "=")
		c.field, c.negated = strings.CutSuffix(c.field, "!")
		s.conditions = append(s.conditions, c)
	}
	for _, text := range q.Text {
		s.texts = append(s.texts, []byte(text))
	}
	return s, q.Check()
}

// UnknownFields returns the fields of the conditions that no scanned event had. They may be misspelt.
func (s *Search) UnknownFields() (fields []string) {
	for _, c := range s.conditions {
		if !c.met.Load() {
			fields = append(fields, c.field)
		}
	}
	return fields
}

// matches reads the event once for each term. Its result means nothing once ctx has ended.
func (s *Search) matches(ctx context.Context, e *Event) bool {
	for _, c := range s.conditions {
		if !c.met.Load() && ctx.Err() == nil && e.visit(c.field, func([]byte) bool { return true }) {
			c.met.Store(true)
		}
	}
	if e.Time.Before(s.From) || !s.Before.IsZero() && !e.Time.Before(s.Before) {
		return false
	}
	for _, c := range s.conditions {
		if ctx.Err() != nil || e.visit(c.field, func(value []byte) bool { return string(textOf(value)) == c.value }) == c.negated {
			return false
		}
	}
	return !slices.ContainsFunc(s.texts, func(text []byte) bool { return ctx.Err() != nil || !e.contains(text) })
}

// Scan checks that all events of a batch are filed correctly, adds them to a tally, and calls match with those that the query
// selects. match must not keep the event.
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
	err = b.Each(value, func(e *Event) error {
		t.Count(e)
		if len(s.conditions) > 0 && !e.IsJSON() {
			t.Text++
		}
		selected := s.matches(ctx, e)
		if err := ctx.Err(); err != nil || !selected {
			return err
		}
		t.Matches++
		return match(e)
	})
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
