package events

import (
	"bytes"
	"cmp"
	"context"
	"errors"
)

// Scanner finds the same events as [Search.Scan], in less time. It is for one goroutine.
//
// A search with dates relies on the hour of every line, and so checks each. A search without dates reads all batches anyway. For
// such a search, a scanner parses and dates only the lines that have the bytes of the query's terms.
type Scanner struct {
	search   *Search
	unpacker unpacker
	scratch  scratch
	event    Event
	filters  bool // the search has only its sieve
}

// NewScanner returns a scanner that decompresses with r, which it keeps.
func (s *Search) NewScanner(r GzipReader) *Scanner {
	return &Scanner{search: s, unpacker: unpacker{reader: r}}
}

// Filter describes the lines that a caller needs, which then applies conditions of its own.
type Filter struct {
	// Needles are like [Query.AnyText]. Other lines may pass too.
	Needles  [][]string
	Caseless bool // the capitals of ASCII count as their small letters
	Dated    bool // the caller reads only some hours
}

// NewScanner returns a scanner that matches the lines which pass the filter. It decompresses with r, which it keeps.
func (f Filter) NewScanner(r GzipReader) *Scanner {
	groups := make([][]term, len(f.Needles))
	for i, needles := range f.Needles {
		for _, needle := range needles {
			value := []byte(needle)
			if f.Caseless {
				lowerASCII(value)
			}
			groups[i] = append(groups[i], term{value: value})
		}
	}
	s := &Search{sieve: newSieve(groups), checksAll: f.Dated}
	s.sieve.caseless = f.Caseless
	return &Scanner{search: s, unpacker: unpacker{reader: r}, filters: len(groups) > 0}
}

// Scan is like [Search.ScanContext]. match also gets the number of the line in its batch, from 1. It must keep neither the event
// nor its line.
func (c *Scanner) Scan(ctx context.Context, key []byte, mediaType string, value []byte, t *Tally, match func(number int, e *Event) error) error {
	b, err := ParseBatch(key, mediaType)
	if err != nil {
		return err
	}
	t.Batches++
	lines, err := c.unpacker.lines(&b, value)
	if err != nil {
		return withKey(key, err)
	}
	t.Erased += b.countErased(lines)
	s, delivered := c.search, 0
	if !s.checksAll && len(s.sieve.groups) > 0 {
		skimmed, done, err := c.skim(ctx, &b, lines, match)
		if !errors.Is(err, errNeedsLead) {
			t.Add(skimmed)
			return withKey(key, err)
		}
		delivered = done
	}
	return withKey(key, s.scanLines(ctx, &b, lines, t, func(number int, e *Event) error {
		if number <= delivered || c.filters && !s.sieve.passes(e.Line, &c.scratch) {
			return nil
		}
		return match(number, e)
	}))
}

// errNeedsLead means that a batch with a possible match has text. The time of a text can depend on any line before it.
var errNeedsLead = errors.New("the batch needs the plain scan")

// skim delivers the matches among the lines that pass the sieve. After an error, it has done only the earlier lines.
func (c *Scanner) skim(ctx context.Context, b *Batch, lines []byte, match func(int, *Event) error) (t Tally, done int, _ error) {
	s, e := c.search, &c.event
	mayMatch := s.sieve.passes(lines, &c.scratch)
	for line := range bytes.Lines(lines) {
		if b.isErased(line) {
			done++
			continue
		}
		line = line[:len(line)-1]
		switch event := b.EventOf(line); {
		case len(event) == 0, mayMatch && b.Version != StoredTimes && !hasBraces(line):
			return t, done, errNeedsLead
		case mayMatch && s.sieve.passes(event, &c.scratch):
			if err := c.examine(ctx, b, done+1, line, &t, match); err != nil {
				return t, done, err
			}
		}
		t.Events, done = t.Events+1, done+1
	}
	for _, f := range s.watched {
		if !f.met.Load() {
			c.lookFor(ctx, f, b, lines, e)
		}
	}
	return t, done, ctx.Err()
}

func (c *Scanner) examine(ctx context.Context, b *Batch, number int, line []byte, t *Tally, match func(int, *Event) error) error {
	e := &c.event
	b.Read(e, line, Lead{}) // the time of an object does not depend on other lines
	if b.Version != StoredTimes && !e.IsJSON() {
		return errNeedsLead
	}
	if err := b.checkFiled(number, e); err != nil {
		return err
	}
	selected, err := c.search.matches(ctx, e)
	if err := cmp.Or(ctx.Err(), atLine(number, err)); err != nil || !selected {
		return err
	}
	t.Match(e)
	return match(number, e)
}

// lookFor notes whether some line has a field, so that the verdict names the same unknown fields as after a plain scan.
func (c *Scanner) lookFor(ctx context.Context, f *watchedField, b *Batch, lines []byte, e *Event) {
	named := sieveOf(f)
	if !named.passes(lines, &c.scratch) {
		return
	}
	for line := range bytes.Lines(lines) {
		if f.met.Load() || ctx.Err() != nil {
			return
		}
		if named.passes(line, &c.scratch) {
			*e = Event{Line: b.EventOf(line[:len(line)-1]), members: e.members[:0]}
			f.watch(e)
		}
	}
}

// hasBraces reports whether a line begins and ends like a JSON object with a member, or is the empty object.
func hasBraces(line []byte) bool {
	start := skipSpace(line, 0)
	end := len(line) - 1
	for end > start && isOneOf(line[end], " \t\r") {
		end--
	}
	if end <= start || line[start] != '{' || line[end] != '}' {
		return false
	}
	first := line[skipSpace(line, start+1)]
	return first == '"' || first == '}'
}
