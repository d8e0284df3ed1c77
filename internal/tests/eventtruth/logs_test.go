//go:build unix

package eventtruth

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// form is a way to write an event. In its text, NAME is the event's name, <LAYOUT> its local time, and <U LAYOUT> that time in
// UTC. <O LAYOUT> is an earlier time that is not the event's. A layout is one of package time, or s or ms since 1970.
type form struct {
	text string
	traits
}

type traits uint8

const (
	// sure forms leave no doubt, so a search of other dates must not find them.
	sure traits = 1 << iota
	// untimed forms have no time. Their events happen as they are sent, or are of any earlier time in a file.
	untimed
	// bare forms do not say that they have the event's time, so a library takes a value for a new event.
	bare
	// onlyLive forms are untimed, but a file or a shipper's line with the same text would be of the time in it.
	onlyLive
)

const iso = "2006-01-02T15:04:05Z07:00"

var namedZone = form{"<2006-01-02 15:04:05 MST> NAME", 0}

var forms = []form{
	{"<" + iso + "> INFO NAME", sure},
	{"<U 2006-01-02T15:04:05.000Z> NAME", sure},
	{`10.0.0.7 - ann [<02/Jan/2006:15:04:05 -0700>] "GET /NAME HTTP/1.1" 200 512`, sure},
	{"level=info ts=<" + iso + "> msg=NAME", sure},
	{"type=LOGIN msg=audit(<s>.123:77): NAME", sure},
	{"<Mon, 02 Jan 2006 15:04:05 -0700> NAME", sure},
	{`{"time":"<` + iso + `>","what":"NAME"}`, sure},
	{`{"ts":<ms>,"what":"NAME"}`, sure},

	// No zone, or one that is hard to read.
	{"<2006-01-02 15:04:05,000> WARNING NAME", 0},
	{"<2006/01/02 15:04:05> [error] NAME", 0},
	{"[<Mon Jan 02 15:04:05.000000 2006>] [core:notice] NAME", 0},
	namedZone,
	{"<Mon Jan _2 15:04:05 MST 2006> NAME", 0},
	{"<2006-01-02 03:04:05 PM> NAME", 0},
	{"<Jan 2, 2006 3:04:05 PM> NAME", 0},
	{"CEF:0|Acme|Gate|1|7|NAME|5|rt=<Jan 02 2006 15:04:05> act=deny", 0},
	{`{"timestamp":"<2006-01-02 15:04:05>","what":"NAME"}`, 0},

	// The day or the month first.
	{"<02/01/2006 15:04:05> NAME", 0},
	{"<01/02/2006 15:04:05> NAME", 0},
	{"<02-01-2006 15:04:05 -0700> NAME", 0},
	{"<2/1/2006 3:04:05 PM> NAME", 0},
	{"<1/2/2006 3:04:05 PM> NAME", 0},
	{"<02.01.2006 15:04:05> NAME", 0},
	{"<02/01/06 15:04:05> NAME", 0},
	{"<06/01/02 15:04:05> INFO NAME", 0},
	{`{"time":"<02/01/2006 15:04:05>","what":"NAME"}`, 0},

	// No year.
	{"<Jan _2 15:04:05> web1 sshd[411]: NAME", 0},
	{"I<0102 15:04:05.000000>    7 main.go:12] NAME", 0},
	{"<01-02 15:04:05.000>  411  411 I Shop: NAME", 0},
	{`{"timestamp":"<Jan _2 15:04:05>","what":"NAME"}`, 0},

	// An unknown form, place or field.
	{"<2006-01-02 15:04> NAME", 0},
	{"<20060102150405> NAME", 0},
	{"<2006年01月02日 15時04分05秒> NAME", 0},
	{"<Monday 2 January 2006, 15h04> NAME", 0},
	{"<15:04:05> NAME", 0},
	{"INFO <2006-01-02 15:04> NAME", 0},
	{"NAME came from a machine whose long name leaves no room for an early time: <02.01.2006 15:04:05>", 0},
	{"user=ann what=NAME logged=<" + iso + ">", 0},
	{"ann,NAME,<2006-01-02>,<15:04:05>", 0},
	{"NAME was approved on <2006-01-02 15:04:05>", 0},
	{`{"logged":"<` + iso + `>","what":"NAME"}`, bare},
	{`{"meta":{"at":<s>},"what":"NAME"}`, bare},
	{`{"day":"<2006-01-02>","clock":"<15:04:05>","what":"NAME"}`, bare},

	// Another time beside the event's.
	{"<" + iso + "> NAME has had an account since <O " + iso + ">", sure},
	{`{"time":"<` + iso + `>","created_at":"<O ` + iso + `>","what":"NAME"}`, 0},
	{`{"created_at":"<O ` + iso + `>","occurred_at":"<` + iso + `>","what":"NAME"}`, 0},
	{`{"created_at":"<` + iso + `>","what":"NAME"}`, bare},
	{`{"created_at":"<O ` + iso + `>","what":"NAME"}`, untimed | onlyLive},

	{"ann has exported NAME", untimed},
	{`{"user":"ann","what":"NAME"}`, untimed},
}

func (f form) is(t traits) bool { return f.traits&t != 0 }

func (f form) isJSON() bool { return f.text[0] == '{' }

var placeholder = regexp.MustCompile(`<([UO] )?([^>]*)>`)

func (f form) line(name string, at time.Time) string {
	return placeholder.ReplaceAllStringFunc(strings.ReplaceAll(f.text, "NAME", name), func(text string) string {
		parts, at := placeholder.FindStringSubmatch(text), at
		switch parts[1] {
		case "U ":
			at = at.UTC()
		case "O ":
			at = at.AddDate(-3, -1, -5)
		}
		switch parts[2] {
		case "s":
			return fmt.Sprint(at.Unix())
		case "ms":
			return fmt.Sprint(at.UnixMilli())
		}
		return at.Format(parts[2])
	})
}

// continuations are lines that belong to the text before them.
var continuations = []string{"\tat shop.Cart.NAME(Cart.java:41)", `  File "NAME.py", line 7, in pay`, "Caused by: NAME"}

// zones have both extremes, odd offsets, and abbreviations with several meanings, such as IST and CST.
var zones = strings.Fields(`UTC America/Los_Angeles America/Chicago America/St_Johns Europe/Berlin Europe/Dublin Asia/Kolkata Asia/Kathmandu
	Asia/Shanghai Australia/Adelaide Pacific/Kiritimati Pacific/Pago_Pago Asia/Manila America/Havana`)

// homonyms are the zones that share a name with one of the US, and how much later that reading of their times is.
var homonyms = map[string]time.Duration{"Asia/Manila": 16 * time.Hour, "America/Havana": time.Hour}

// event is a line with its true time.
type event struct {
	name, line string
	// happened has the true time. It is one second, or for an event that happens as it is sent the duration of its route's call.
	happened retention.Dates
	log      *log
}

func (e *event) String() string {
	return fmt.Sprintf("%q, which happened at %s and came by %s", e.line, e.happened.From.UTC().Format(iso), e.log.route.name)
}

// happenedOrSent returns all that an event of a sure form may be taken for, since a shipper adds its time of reading.
func (e *event) happenedOrSent() events.Span {
	return events.Span{e.happened, e.log.sent}.Rounded(time.Second)
}

// log is the events that one machine sends at once.
type log struct {
	form    form
	route   *route
	stream  *stream
	events  []*event
	live    bool // its events happen as they are sent
	refused bool
	sent    retention.Dates
}

func (l *log) lines() (lines []string) {
	for _, e := range l.events {
		lines = append(lines, e.line)
	}
	return lines
}

// eventName matches the names of events. They have no digits, so that they cannot look like a time.
var eventName = regexp.MustCompile(`zq[a-z]{4}`)

type generator struct {
	*rand.Rand
	t     *testing.T
	now   time.Time
	named int
}

func newGenerator(t *testing.T, seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 114)), t: t, now: time.Now().Truncate(time.Second)}
}

func oneOf[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) name() string {
	g.named++
	name := []byte("zq")
	for n := g.named; len(name) < 6; n /= 26 {
		name = append(name, byte('a'+n%26))
	}
	return string(name)
}

const day = 24 * time.Hour

// within returns whole seconds below a limit.
func (g *generator) within(limit time.Duration) time.Duration {
	return time.Duration(g.Int64N(int64(limit))).Truncate(time.Second)
}

// crowd is so many entries that some hour has enough of them to share a batch. They are less than a minute apart.
const crowd = 8

// times returns past times in order. Some logs are about now, about the turn of a year, or about a change of the clocks.
func (g *generator) times(count int, zone *time.Location) []time.Time {
	last := g.now.Add(-g.within(oneOf(g, time.Minute, day, 60*day, 365*day, 3000*day))).In(zone)
	switch changed, _ := last.ZoneBounds(); g.IntN(8) {
	case 0:
		last = time.Date(last.Year()-1, 1, 1, 0, 0, 0, 0, zone).Add(g.within(time.Hour))
	case 1:
		if changed.Year() > 2000 && g.now.Sub(changed) > time.Hour {
			last = changed.Add(g.within(2*time.Hour) - time.Hour)
		}
	}
	times, gap := make([]time.Time, count), oneOf(g, time.Minute, time.Hour, 20*day)
	if count >= crowd {
		gap = time.Minute
	}
	for i := range times {
		// A writer takes such a time for one of the US if it has then just happened.
		if later, has := homonyms[zone.String()]; has && last.Add(later).Sub(g.now).Abs() < 30*time.Minute {
			last = last.Add(-time.Hour)
		}
		times[count-1-i], last = last, last.Add(-g.within(gap))
	}
	return times
}

// log returns one with so many entries, each of which may have a continuation line.
func (g *generator) log(f form, r *route, s *stream, entries int) *log {
	zoneName := s.zone
	if zoneName == "" {
		zoneName = oneOf(g, zones...)
	}
	return g.logIn(zoneName, f, r, s, entries)
}

func (g *generator) logIn(zoneName string, f form, r *route, s *stream, entries int) *log {
	zone, err := time.LoadLocation(zoneName)
	must(g.t, err)
	if s.subjects && f.isJSON() {
		f.text = strings.TrimSuffix(f.text, "}") + `,"attributes":{"user":"NAME"}}`
	}
	l := &log{form: f, route: r, stream: s, live: f.is(untimed) && !r.file || f.is(bare) && r.values}
	add := func(f form, at time.Time) {
		name := g.name()
		l.events = append(l.events, &event{name, f.line(name, at), retention.Dates{From: at, Before: at.Add(time.Second)}, l})
	}
	for _, at := range g.times(entries, zone) {
		if add(f, at); r.continues > 0 && !f.isJSON() && g.IntN(3) == 0 {
			add(form{text: oneOf(g, continuations[:r.continues]...)}, at)
		}
	}
	return l
}

// datesAround returns dates that have an event's true time.
func (g *generator) datesAround(e *event) retention.Dates {
	margin := oneOf(g, time.Second, time.Hour, 40*day)
	return retention.Dates{
		From:   e.happened.From.Truncate(time.Second).Add(-g.within(margin)).UTC(),
		Before: e.happened.Before.Add(time.Second - 1).Truncate(time.Second).Add(g.within(margin)).UTC(),
	}
}
