package eventfiling

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"graven/record/encryption"
	"graven/record/events"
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

	stream       *events.Stream
	rules        events.Batch // what all batches have in common, and the offset of the last local time
	clock        localClock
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
	// needsRules is set if version 1 would read the batch differently. Otherwise it gets that version, which 0.3.0 can search.
	needsRules bool
	// revised is set if a rule of version 3 took part. The batch is then read again to find its version.
	revised bool
}

// NewFiler returns an empty filer for events that arrive at a time. The stream must have passed [CheckZone].
func NewFiler(s *events.Stream, arrived time.Time) *Filer {
	if arrived.Unix() < 0 { // a clock that was never set
		arrived = time.Unix(0, 0)
	}
	zone, _ := LoadZone(s.Zone)
	rules := readingRules(s)
	rules.Arrived = arrived.UTC()
	return &Filer{stream: s, rules: rules, clock: localClock{zone: zone}, open: map[place]*draft{}}
}

// Next returns an empty filer for the rest of the same input.
func (f *Filer) Next(arrived time.Time) *Filer {
	next := NewFiler(f.stream, arrived)
	next.lead, next.clock = f.lead, f.clock
	return next
}

// Lead returns what the time of the input's next line can depend on, for [Filer.Continue].
func (f *Filer) Lead() string {
	if f.clock.last == 0 {
		return f.lead.String()
	}
	return fmt.Sprintf("%s@%d", f.lead, f.clock.last)
}

// Continue resumes the input whose filer has returned lead. With an empty lead, the next line begins a new input.
func (f *Filer) Continue(lead string) error {
	lead, last, _ := strings.Cut(lead, "@")
	var badLead, badTime error
	f.lead, badLead = events.ParseLead(lead)
	f.clock.last, badTime = strconv.ParseInt(cmp.Or(last, "0"), 10, 64)
	return errors.Join(badLead, badTime)
}

// Len returns the number of batches.
func (f *Filer) Len() int { return len(f.drafts) }

// Add copies an event, which must come from a [Splitter].
func (f *Filer) Add(line []byte) {
	e, lead := &f.event, f.lead
	f.read(line)
	at := place{e.Time.Unix() / 3600, e.Subject(f.stream.SubjectField), f.rules.Offset, f.rules.Repeated}
	list := doubtfulList(f.stream, e)
	var rivals [2]string
	if e.Assumed == events.TwoFields {
		rivals[0], rivals[1] = e.Rivals()
	}
	f.Counts.Add(Counts{
		Events: 1, Text: one(!e.IsJSON()), Untimed: one(e.Untimed), Zoneless: one(e.Zoneless && f.stream.Zone == ""),
		Continued: one(e.Continued), Repeated: one(e.Zoneless && f.stream.Zone != ""),
		Yearless: one(e.Assumed == events.YearOfArrival), YearSet: one(e.Assumed == events.YearOfStream),
		MonthFirst: one(e.Assumed == events.MonthFirst), TwoTimes: one(e.Assumed == events.OneOfTwo),
		Unattributed: one(at.subject == "" && f.stream.SubjectField != ""),
		Cut:          one(len(line) == events.MaxEvent),
		Lists:        one(list != ""), ListField: list, Wrappers: one(isRemainder(line)),
		Replaced:   one(bytes.Contains(line, []byte(string(utf8.RuneError)))),
		OtherZone:  one(e.Local && namesOtherZone(line, f.stream.Zone)),
		UnreadZone: one(e.Assumed == events.UnreadZone), UnreadHalf: one(e.Assumed == events.UnreadHalf),
		TwoFields: one(e.Assumed == events.TwoFields), rivals: rivals, Borrowed: one(e.Assumed == events.Borrowed),
		Outdated: one(e.Assumed == events.Outdated), candidates: f.timeFields(),
	})
	d := f.open[at]
	if d == nil || !f.fits(d, lead) {
		d = &draft{place: at, needsRules: f.rules.Compress || !f.rules.Automatic()}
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
	d.next, d.needsRules = f.lead, d.needsRules || !e.SameInVersion1(f.rules.TimeField)
	d.revised = d.revised || e.Revised()
	d.guesses.Count(e)
}

// read sets the event and the next lead. A local time is read again if the previous one had another offset.
func (f *Filer) read(line []byte) {
	e, lead := &f.event, f.lead
	f.lead = f.rules.Read(e, line, lead)
	if !e.Local {
		return
	}
	offset, repeated := f.clock.offsetOf(e.Time.Add(f.rules.Offset), f.rules.Arrived)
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

// Finish returns the batches. Without a Tag, they have new keys in each call.
func (f *Filer) Finish() []Batch {
	batches, tag := make([]Batch, len(f.drafts)), cmp.Or(f.Tag, rand.Text()[:10])
	for i, d := range f.drafts {
		b, value := f.rules, d.lines
		b.Hour, b.Offset, b.Repeated, b.Lead = time.Unix(d.hour*3600, 0), d.offset, d.repeated, d.first
		d.label(&b)
		if b.Compress {
			value, b.Compress = compress(d.lines)
		}
		key := b.Key(fmt.Sprintf("%s%05d%s", tag, i, b.Notes()))
		batches[i] = Batch{Key: key, Value: value, Type: b.MediaType(b.Settings), Subject: cmp.Or(d.subject, f.stream.Unattributed)}
	}
	return batches
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}
