package events

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Query selects events of one stream. All its conditions must hold.
type Query struct {
	Stream string `json:"stream"`
	// From and Before select the events whose [Event.Span] touches them. A zero bound is open.
	From   time.Time `json:"from,omitzero"`
	Before time.Time `json:"before,omitzero"`
	// Where has conditions of the form FIELD=VALUE, which holds if one of [Event.Values] is VALUE, and FIELD!=VALUE, which
	// holds if none is. A search fails with [ErrUndecided] if a line has VALUE where no field can be read.
	Where []string `json:"where,omitempty"`
	// Text must occur in the line, as it is written or with the escapes of JSON replaced. Case counts. A line
	// that is not UTF-8 is also read as Latin-1.
	Text []string `json:"text,omitempty"`
	// Any has groups of alternatives, which are written like Where. One condition of each group must hold.
	Any [][]string `json:"any,omitempty"`
	// AnyText is the same for Text.
	AnyText [][]string `json:"anyText,omitempty"`
	// Aliases have the form FIELD=OTHER. In an event without a value of FIELD, the values of OTHER count. See [NewSearch].
	Aliases []string `json:"aliases,omitempty"`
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
	if slices.ContainsFunc(slices.Concat(q.Any, q.AnyText), func(group []string) bool { return len(group) == 0 }) {
		return errors.New("a group of alternatives is empty")
	}
	for _, term := range slices.Concat(q.conditions(), q.Text, slices.Concat(q.AnyText...)) {
		if term == "" || len(term) > maxTerm || !utf8.ValidString(term) {
			return fmt.Errorf("search term %.80q: expected 1 to %d bytes of UTF-8", term, maxTerm)
		}
	}
	for _, text := range q.conditions() {
		if field, _, found := strings.Cut(text, "="); !found || field == "" || field == "!" {
			return fmt.Errorf("condition %.80q: expected FIELD=VALUE or FIELD!=VALUE", text)
		}
	}
	return cmp.Or(q.checkAliases(), CheckName(q.Stream))
}

func (q *Query) conditions() []string { return slices.Concat(q.Where, slices.Concat(q.Any...)) }

// splitCondition reads FIELD=VALUE or FIELD!=VALUE.
func splitCondition(text string) (field, value string, negated bool) {
	field, value, _ = strings.Cut(text, "=")
	field, negated = strings.CutSuffix(field, "!")
	return field, value, negated
}

// Fields returns those that the conditions name.
func (q *Query) Fields() (fields []string) {
	for _, text := range q.conditions() {
		field, _, _ := splitCondition(text)
		fields = append(fields, field)
	}
	return fields
}

// Extended reports whether the query has alternatives or aliases. Its audit package then requires version 4 of that format.
func (q *Query) Extended() bool { return len(q.Any)+len(q.AnyText)+len(q.Aliases) > 0 }

// Dated reports whether the query bounds the time of an event.
func (q *Query) Dated() bool { return !q.From.IsZero() || !q.Before.IsZero() }

// Dates returns the bounds of an event's time.
func (q *Query) Dates() retention.Dates { return retention.Dates{From: q.From, Before: q.Before} }

// Keys returns the range of keys that has every batch of the query's own hours.
func (q *Query) Keys() (from, to []byte) {
	prefix := KeyPrefix(q.Stream)
	r := hourRange(prefix, q.Dates(), prefix+pointerMark)
	return r.From, r.To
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
	dst = appendList(dst, `,"where":`, q.Where, record.AppendString)
	dst = appendList(dst, `,"text":`, q.Text, record.AppendString)
	appendGroup := func(dst []byte, group []string) []byte { return appendList(dst, "", group, record.AppendString) }
	dst = appendList(dst, `,"any":`, q.Any, appendGroup)
	dst = appendList(dst, `,"anyText":`, q.AnyText, appendGroup)
	dst = appendList(dst, `,"aliases":`, q.Aliases, record.AppendString)
	return append(dst, '}')
}

// appendList appends a JSON array after a name, or nothing if the list is empty.
func appendList[T any](dst []byte, name string, list []T, appendElement func([]byte, T) []byte) []byte {
	if len(list) == 0 {
		return dst
	}
	lead := name + "["
	for _, element := range list {
		dst, lead = appendElement(append(dst, lead...), element), ","
	}
	return append(dst, ']')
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
	var terms []string
	for _, condition := range q.Where {
		terms = append(terms, strconv.Quote(condition))
	}
	for _, term := range q.Text {
		terms = append(terms, "the text "+strconv.Quote(term))
	}
	for _, group := range q.Any {
		terms = append(terms, "("+quoteAlternatives(group)+")")
	}
	for _, group := range q.AnyText {
		terms = append(terms, "(the text "+quoteAlternatives(group)+")")
	}
	if len(terms) > 0 {
		text += " with " + strings.Join(terms, " and ")
	}
	for _, alias := range q.Aliases {
		field, other, _ := strings.Cut(alias, "=")
		text += ", where " + strconv.Quote(other) + " stands for a missing " + strconv.Quote(field)
	}
	return text
}

func quoteAlternatives(group []string) string {
	quoted := make([]string, len(group))
	for i, term := range group {
		quoted[i] = strconv.Quote(term)
	}
	return strings.Join(quoted, " or ")
}
