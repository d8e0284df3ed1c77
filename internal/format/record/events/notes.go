package events

// The key of a batch ends with notes (docs/format.md §54.5), so that they can be read without the value.

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"graven/internal/util/lazy"
)

// Guesses counts the events whose time is not wholly their own. One event can be both unsure and zoneless.
type Guesses struct {
	Untimed  uint64 `json:"untimed"`
	Unsure   uint64 `json:"unsure"`
	Zoneless uint64 `json:"zoneless"`
}

// Add adds other counts.
func (g *Guesses) Add(o Guesses) {
	g.Untimed += o.Untimed
	g.Unsure += o.Unsure
	g.Zoneless += o.Zoneless
}

// Count adds one event.
func (g *Guesses) Count(e *Event) {
	if e.Untimed {
		g.Untimed++
	}
	if e.Unsure {
		g.Unsure++
	}
	if e.Zoneless {
		g.Zoneless++
	}
}

// Lead is the time that a continuation line takes. With the zero value, there is no line to continue.
type Lead struct {
	nanos                 int64
	set, unsure, zoneless bool
}

// String returns the lead as a key has it. It is empty for the zero value.
func (l Lead) String() string {
	if !l.set {
		return ""
	}
	text := "c" + strconv.FormatInt(l.nanos, 10)
	if l.unsure {
		text += "y"
	}
	if l.zoneless {
		text += "z"
	}
	return text
}

// ParseLead reads what [Lead.String] returns.
func ParseLead(text string) (Lead, error) {
	nanos, _ := strconv.ParseUint(strings.Trim(text, "cyz"), 10, 63) // spelling it again shows what is wrong
	l := Lead{int64(nanos), text != "", strings.Contains(text, "y"), strings.Contains(text, "z")}
	if l.String() != text || nanos >= maxSeconds*1e9 {
		return Lead{}, fmt.Errorf("%.40q is not the time of a continued line", text)
	}
	return l, nil
}

// MaxOffset is the greatest distance of a zone from UTC.
const MaxOffset = 14 * time.Hour

const noGuesses = "_u0y0z0"

var notesSyntax = lazy.Regexp(`^_u(\d{1,8})y(\d{1,8})z(\d{1,8})(?:o(-?\d{1,5}))?(r?)(c.*)?$`)

var doubtsSyntax = regexp.MustCompile(`_d([1-9]\d{0,7})$`)

// Notes returns what the suffix of the batch's key must end with.
func (b *Batch) Notes() string {
	if b.Version == StoredTimes {
		return spellSpanNote(b.Stored, b.Hour)
	}
	text := noGuesses
	if g := b.Guesses; g != (Guesses{}) {
		text = fmt.Sprintf("_u%dy%dz%d", g.Untimed, g.Unsure-b.Doubted, g.Zoneless)
	}
	if b.Doubted > 0 {
		text = fmt.Sprintf("_d%d%s", b.Doubted, text)
	}
	if b.Offset != 0 {
		text += fmt.Sprintf("o%d", int64(b.Offset/time.Second))
	}
	if b.Repeated {
		text += "r"
	}
	return text + b.Lead.String()
}

// parseNotes sets Counted, and the fields that the notes have, if a suffix ends with valid notes.
func (b *Batch) parseNotes(suffix string) {
	at := max(0, strings.LastIndexByte(suffix, '_'))
	b.parseCounts(suffix[at:])
	if free := suffix[:at]; b.Counted && strings.Contains(free, "_d") {
		if m := doubtsSyntax.FindStringSubmatch(free); m != nil {
			b.Doubted, _ = strconv.ParseUint(m[1], 10, 64) // it has few digits
			b.Guesses.Unsure += b.Doubted
		}
	}
}

func (b *Batch) parseCounts(notes string) {
	if notes == noGuesses {
		b.Counted = true
		return
	}
	m := notesSyntax().FindStringSubmatch(notes)
	if m == nil {
		return
	}
	number := func(i int) int64 {
		n, _ := strconv.ParseInt(m[i], 10, 64) // it has few digits, or is empty
		return n
	}
	offset := time.Duration(number(4)) * time.Second
	lead, err := ParseLead(m[6])
	if err != nil || offset.Abs() > MaxOffset {
		return
	}
	b.Counted, b.Offset, b.Repeated, b.Lead = true, offset, m[5] != "", lead
	b.Guesses = Guesses{uint64(number(1)), uint64(number(2)), uint64(number(3))}
}
