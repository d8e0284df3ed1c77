package events

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/record"
)

// Tally counts what a search has read.
type Tally struct {
	Matches  uint64 `json:"matches"`
	Possible uint64 `json:"possible"` // those among them that may also have happened outside the dates
	Events   uint64 `json:"events"`   // in the batches that were read
	Batches  uint64 `json:"batches"`  // that have these events
	Erased   uint64 `json:"erased"`   // other batches, and events of shared ones, which a record has shredded, disposed of or written off
}

// Match adds an event that a search has selected.
func (t *Tally) Match(e *Event) {
	if t.Matches++; e.Possible {
		t.Possible++
	}
}

// Add adds another tally.
func (t *Tally) Add(o Tally) {
	t.Matches += o.Matches
	t.Possible += o.Possible
	t.Events += o.Events
	t.Batches += o.Batches
	t.Erased += o.Erased
}

// Extent says which of a search's matches were delivered.
type Extent struct {
	Newest  bool // they came by descending time
	Paged   bool // they follow a cursor
	Limited bool // the search has stopped at its limit
}

// Verdict says in sentences what a search up to a record proves, and what it does not. t is all that the search has scanned, but
// counts only the matches that it has delivered.
func (s *Search) Verdict(t *Tally, position uint64, x Extent) []string {
	says := sentences{x.claim(t, position) + " Each batch has the hash that the log names."}
	says.count("POSSIBLE matches among them, whose time is uncertain and may be outside the dates: %d.", t.Possible)
	says.count("ERASED batches, which may have had matches: %d. The log records each erasure.", t.Erased)
	if unknown := s.UnknownFields(); t.Events > 0 && len(unknown) > 0 {
		says = append(says, "No event that was read has the field "+nameFields(unknown)+". Check the spelling and the case.")
	}
	if s.saved {
		says = append(says, "This package is of a release before 0.6.0. It lacks events that match only by a guessed time, or by a field outside JSON.")
	}
	return append(says, "NOT PROVEN: that every event was sent, that its content and its time are true, that it was filed under its hour on arrival, "+
		"or that no event of these hours arrives later.")
}

func (x Extent) claim(t *Tally, position uint64) string {
	switch {
	case x.Paged && x.Limited:
		return fmt.Sprintf("This page has the next %d of the matches up to record %d, and follows its cursor without a gap.", t.Matches, position)
	case x.Paged:
		return fmt.Sprintf("This page has the last %d of the matches up to record %d, and follows its cursor without a gap.", t.Matches, position)
	case x.Limited && x.Newest:
		return fmt.Sprintf("These are the newest %d of the matches up to record %d, by the times under which they are filed. Older events may match too.", t.Matches, position)
	case x.Limited:
		return fmt.Sprintf("These are the first %d of the matches up to record %d. More events may match.", t.Matches, position)
	}
	return fmt.Sprintf("%d of the %d events that were read match, and no match is left out up to record %d.", t.Matches, t.Events, position)
}

// nameFields quotes fields. It bounds their length, because a package's report has the sentence and must fit a signer.
func nameFields(fields []string) string {
	const most = 5
	fields = slices.Compact(slices.Sorted(slices.Values(fields)))
	var names []string
	for _, field := range fields[:min(len(fields), most)] {
		names = append(names, string(record.AppendString(nil, fmt.Sprintf("%.100s", field))))
	}
	if len(fields) > most {
		names = append(names, fmt.Sprintf("%d more", len(fields)-most))
	}
	return strings.Join(names, " or ")
}

type sentences []string

// count adds a sentence about a number, unless that is 0.
func (s *sentences) count(format string, n uint64) {
	if n > 0 {
		*s = append(*s, fmt.Sprintf(format, n))
	}
}
