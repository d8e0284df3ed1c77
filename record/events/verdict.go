package events

import (
	"fmt"
	"slices"
	"strings"

	"graven/record"
)

// Tally counts what a search has read.
type Tally struct {
	Matches uint64 `json:"matches"`
	Events  uint64 `json:"events"`  // in the hours of the query, without those of erased batches
	Untimed uint64 `json:"untimed"` // those among them that have no time of their own
	Batches uint64 `json:"batches"` // that have these events
	Erased  uint64 `json:"erased"`  // other batches, which a record has shredded, disposed of or written off

	Unsure    uint64 `json:"unsure,omitempty"`    // events whose year or date was guessed
	Zoneless  uint64 `json:"zoneless,omitempty"`  // events whose time was read as UTC for lack of a zone
	Continued uint64 `json:"continued,omitempty"` // lines that take the time of an earlier line
	Text      uint64 `json:"text,omitempty"`      // events that are not JSON objects; 0 unless SQL or a saved proof asks for a field
	// Undated are the events that a [Scanner] has ruled out by their bytes. Continued does not include them.
	Undated uint64 `json:"undated,omitempty"`
}

// Count adds an event, and what is doubtful about its time.
func (t *Tally) Count(e *Event) {
	t.Events++
	if e.Untimed {
		t.Untimed++
	}
	if e.Unsure {
		t.Unsure++
	}
	if e.Zoneless {
		t.Zoneless++
	}
	if e.Continued {
		t.Continued++
	}
}

// Add adds another tally.
func (t *Tally) Add(o Tally) {
	t.Matches += o.Matches
	t.Events += o.Events
	t.Untimed += o.Untimed
	t.Batches += o.Batches
	t.Erased += o.Erased
	t.Unsure += o.Unsure
	t.Zoneless += o.Zoneless
	t.Continued += o.Continued
	t.Text += o.Text
	t.Undated += o.Undated
}

// Verdict says in sentences what a complete search up to a record proves, and what it does not. Prefer [Search.Verdict], which
// also knows the query's fields and the rest of the stream.
func (t *Tally) Verdict(position uint64) []string { return t.verdict(position, t.doubts()) }

func (t *Tally) verdict(position uint64, doubts []string) []string {
	checked := "Each batch has the hash that the log names, and holds only events of its hour."
	if t.Undated > 0 {
		checked = "Each batch has the hash that the log names. The search has no dates, so it has checked the hour only of events that may match."
	}
	says := sentences{fmt.Sprintf("%d of the %d events that are filed under these hours up to record %d match, and no match is left out. %s", t.Matches, t.Events, position, checked)}
	says.count(erasedBatches, t.Erased)
	return append(append(says, doubts...), notProven)
}

const (
	erasedBatches = "ERASED batches of these hours, which may have had matches: %d. The log records each erasure."
	notProven     = "NOT PROVEN: that every event was sent, that its content and its time are true, that it was filed under its hour on arrival, " +
		"or that no event of these hours arrives later."
)

func (t *Tally) doubts() (says sentences) {
	says.count("Events without a time of their own, which count at the time of their arrival: %d.", t.Untimed)
	says.count("Events whose year or date was guessed: %d.", t.Unsure)
	says.count("Events whose time has no known zone and was read as UTC, or occurs twice in its zone: %d.", t.Zoneless)
	says.count("Continuation lines, which take the time of an earlier line and are matched by themselves: %d.", t.Continued)
	says.count("NOT SEEN: the fields of lines that are not JSON objects: %d. Search these lines by text.", t.Text)
	return says
}

// Verdict says in sentences what a complete search up to a record proves, what it could not see, and what it does not prove.
// t is all that the search has scanned. elsewhere is nil if the vault gave no count.
func (s *Search) Verdict(t *Tally, position uint64, elsewhere *Elsewhere) []string {
	return t.verdict(position, s.Doubts(t, elsewhere))
}

// VerdictOfNewest is [Search.Verdict] for a search by descending time that has stopped after so many matches.
func (s *Search) VerdictOfNewest(t *Tally, matches, position uint64) []string {
	found := fmt.Sprintf("These are the newest %d matches", matches)
	if matches == 1 {
		found = "This is the newest match"
	}
	says := sentences{fmt.Sprintf("%s up to record %d, by the hours under which events are filed, and no newer match is left out. "+
		"Each batch has the hash that the log names.", found, position)}
	says.count(erasedBatches, t.Erased)
	says = append(says, s.Doubts(t, &Elsewhere{})...)
	return append(says, "NOT SEARCHED: older events. More of them may match, and one whose time was guessed may be newer than it seems.", notProven)
}

// Doubts returns the sentences of [Search.Verdict] that say why an event may be wrongly in the result, or missing from it.
func (s *Search) Doubts(t *Tally, elsewhere *Elsewhere) []string {
	says := t.doubts()
	if unknown := s.UnknownFields(); t.Events > 0 && len(unknown) > 0 {
		says = append(says, "NOT SEEN: no event of these hours has the field "+nameFields(unknown)+". Check the spelling and the case.")
	}
	if s.Dated() {
		says = append(says, elsewhere.doubts()...)
	}
	return says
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
