package eventfiling

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// batchSize keeps a batch within the default value limit, also when it is encrypted. A longer event is a batch of its own.
const batchSize = 256<<10 - encryption.Overhead

// Batch is a value that is ready to be put.
type Batch struct {
	Key, Value []byte
	Type       string // its media type
	Subject    string // its data subject, or empty
}

// Filer sorts the events of one transaction into batches, by hour and by data subject.
type Filer struct {
	Counts
	Size int // of all lines, in bytes
	// Expected is how many bytes will be added, if that is known. It saves copying.
	Expected int
	// Tag tells the keys from those of other transactions with the same arrival. If it is empty, it is random.
	Tag string
	// Origin is that of the next events.
	Origin Origin

	stream       *events.Stream
	rules        events.Batch // what all batches have in common, and the offset of the last local time
	chooser      chooser
	lead         events.Lead // of the next line of the input
	drafts       []*draft
	open         map[place]*draft // the batch that takes further events
	event, probe events.Event
}

type place struct {
	hour     int64
	subject  string
	offset   time.Duration
	repeated bool
}

// draft is a batch that is being filled.
type draft struct {
	place
	lines       []byte
	guesses     events.Guesses
	first, next events.Lead // of its first line, and of the line after its last

	timings []timedLines
	// storesTimes is set if the rules would give some event another timing. The lines then take at most so many more bytes.
	storesTimes bool
	timeBytes   int
	isShared    bool // see [Filer.shared]
}

// timedLines are neighbours with one timing, as the shortest events are.
type timedLines struct {
	timing
	lines int
}

// NewFiler returns an empty filer for events that arrive at a time. The stream must have passed [CheckZone].
func NewFiler(s *events.Stream, arrived time.Time) *Filer {
	if arrived.Unix() < 0 { // a clock that was never set
		arrived = time.Unix(0, 0)
	}
	zone, _ := LoadZone(s.Zone)
	rules := readingRules(s)
	rules.Arrived = arrived.UTC()
	return &Filer{stream: s, rules: rules, chooser: chooser{clock: localClock{zone: zone}}, open: map[place]*draft{}}
}

// Next returns an empty filer for the rest of the same input.
func (f *Filer) Next(arrived time.Time) *Filer {
	next := NewFiler(f.stream, arrived)
	next.lead, next.chooser, next.Origin = f.lead, f.chooser, f.Origin
	return next
}

// Lead returns what the time of the input's next line can depend on, for [Filer.Continue].
func (f *Filer) Lead() string {
	text, own := f.lead.String(), f.chooser.lead
	if last := f.chooser.clock.last; last != 0 {
		text += fmt.Sprintf("@%d", last)
	}
	if own.known() && (len(own.others) > 0 || f.lead == events.Lead{}) {
		text += "=" + strings.TrimSpace(string(events.AppendStored(nil, nil, own.at, own.others.Rounded(time.Second))))
	}
	return text
}

// Continue resumes the input whose filer has returned lead. With an empty lead, the next line begins a new input.
func (f *Filer) Continue(lead string) error {
	c := &f.chooser
	c.lead, c.carried, c.resumed = timing{}, timing{}, true
	lead, stored, hasTiming := strings.Cut(lead, "=")
	lead, last, _ := strings.Cut(lead, "@")
	var badLead, badTime error
	f.lead, badLead = events.ParseLead(lead)
	c.clock.last, badTime = strconv.ParseInt(cmp.Or(last, "0"), 10, 64)
	if hasTiming {
		var e events.Event
		(&events.Batch{Rules: events.Rules{Version: events.StoredTimes}}).Read(&e, []byte(stored+"\t."), events.Lead{})
		if c.lead = (timing{e.Time, e.Others}); e.Line == nil {
			badTime = fmt.Errorf("%.40q is not the span of a continued line", stored)
		}
	}
	return errors.Join(badLead, badTime)
}

// Len bounds the number of batches.
func (f *Filer) Len() int { return len(f.drafts) }

// Add copies an event, which must come from a [Splitter].
func (f *Filer) Add(line []byte) {
	e, lead := &f.event, f.lead
	f.read(line)
	t, byRules := f.timing(), ruled(e)
	at := place{t.at.Unix() / 3600, f.subject(), f.rules.Offset, f.rules.Repeated}
	f.count(t, at.subject)
	differs := !t.equals(byRules)
	d := f.open[at]
	if d == nil || !f.fits(d, lead) || (differs || d.storesTimes) && len(d.lines)+d.timeBytes+len(line)+t.size() >= batchSize {
		d = &draft{place: at}
		if usesLead(e) || e.Untimed {
			d.first = lead
		}
		f.open[at], f.drafts = d, append(f.drafts, d)
	}
	if f.Size == 0 && at.subject == "" {
		d.lines = make([]byte, 0, min(f.Expected+1, batchSize))
	}
	d.lines = slices.Grow(d.lines, len(line)+1)
	d.lines, f.Size = append(append(d.lines, line...), '\n'), f.Size+len(line)+1
	d.next = f.lead
	d.guesses.Count(e)
	d.storesTimes, d.timeBytes = d.storesTimes || differs, d.timeBytes+t.size()
	if last := len(d.timings) - 1; last >= 0 && d.timings[last].equals(t) {
		d.timings[last].lines++
	} else {
		d.timings = append(d.timings, timedLines{t, 1})
	}
}

// subject returns that of the last event. The libraries of all languages read only JSON for it.
func (f *Filer) subject() string {
	if f.Origin == Program {
		return f.event.Subject(f.stream.SubjectField)
	}
	return f.event.CertainSubject(f.stream.SubjectField)
}

// timing returns that of the last event, as far as its batch can store it.
func (f *Filer) timing() timing {
	f.chooser.origin = f.Origin
	t := f.chooser.choose(&f.rules, &f.event)
	hasRoom := len(f.event.Line)+t.size() < events.MaxBatch
	if year := t.at.Year(); f.stream.Takes < events.StoredTimes || !hasRoom || year < 1970 || year > 2261 {
		return ruled(&f.event)
	}
	return t
}

// count adds the last event to the counts.
func (f *Filer) count(t timing, subject string) {
	e := &f.event
	list := doubtfulList(f.stream, e)
	c := Counts{
		Events: 1, Text: one(!e.IsJSON()), Unattributed: one(subject == "" && f.stream.SubjectField != ""),
		Cut: one(len(e.Line) == events.MaxEvent), Lists: one(list != ""), ListField: list, Wrappers: one(isRemainder(e.Line)),
		Replaced: one(bytes.Contains(e.Line, []byte(string(utf8.RuneError)))), candidates: f.timeFields(),
	}
	switch near := (events.Span{retention.Instant(t.at).Widened(delay)}); {
	case near.Covers(t.others):
	case e.Untimed && t.at.Equal(f.rules.Arrived):
		c.Untimed = 1
	case e.Assumed == events.YearOfArrival:
		c.Yearless = 1
	case f.stream.Zone == "" && t.equals(timing{t.at, events.Span{retention.Instant(t.at).Widened(events.MaxOffset)}}):
		c.Zoneless = 1
	default:
		c.Unsure = 1
	}
	f.Counts.Add(c)
}

// read sets the event and the next lead. A local time is read again if the previous one had another offset.
func (f *Filer) read(line []byte) {
	e, lead := &f.event, f.lead
	f.lead = f.rules.Read(e, line, lead)
	if !e.Local {
		return
	}
	offset, repeated := f.chooser.clock.offsetOf(e.Time.Add(f.rules.Offset), f.rules.Arrived)
	if offset != f.rules.Offset || repeated != f.rules.Repeated {
		f.rules.Offset, f.rules.Repeated = offset, repeated
		f.lead = f.rules.Read(e, line, lead)
	}
}

// fits reports whether a batch has space for the event, and whether a verifier, which sees only that batch, would read it alike.
func (f *Filer) fits(d *draft, lead events.Lead) bool {
	e := &f.event
	switch {
	case len(d.lines)+len(e.Line) >= batchSize:
		return false
	case d.next == lead, e.IsJSON():
		return true
	}
	f.rules.Read(&f.probe, e.Line, d.next)
	return !usesLead(e) && !usesLead(&f.probe) && f.probe.Untimed == e.Untimed
}

func usesLead(e *events.Event) bool { return e.Continued || e.Assumed == events.OneOfTwo }

// Finish returns the batches, and then their pointers. Without a Tag, they have new keys in each call.
func (f *Filer) Finish() []Batch {
	drafts := f.shared()
	batches, tag := make([]Batch, len(drafts)), cmp.Or(f.Tag, rand.Text()[:10])
	pointed := map[int64]events.Span{}
	for i, d := range drafts {
		b, value := f.rules, d.lines
		b.Hour, b.Offset, b.Repeated, b.Lead = time.Unix(d.hour*3600, 0), d.offset, d.repeated, d.first
		if d.storesTimes {
			value = d.withTimes(&b)
		} else {
			d.label(&b)
		}
		if b.Compress {
			value, b.Compress = compress(value)
		}
		if f.stream.Pointers && b.Doubtful() {
			pointed[d.hour] = append(pointed[d.hour], b.Span()...).Rounded(time.Hour)
		}
		key := b.Key(fmt.Sprintf("%s%05d%s", tag, i, b.Notes()))
		batches[i] = Batch{Key: key, Value: value, Type: b.MediaType(b.Settings), Subject: cmp.Or(d.subject, f.stream.Unattributed)}
	}
	for _, hour := range slices.Sorted(maps.Keys(pointed)) {
		p := events.Pointer{Stream: f.stream.Name, Hour: time.Unix(hour*3600, 0), Arrived: f.rules.Arrived, Span: pointed[hour]}
		batches = append(batches, Batch{Key: p.Key(tag), Value: []byte{}, Type: events.PointerType, Subject: f.stream.Unattributed})
	}
	return batches
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}
