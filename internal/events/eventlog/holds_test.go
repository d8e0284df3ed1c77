package eventlog_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/format/errreason"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// lineForms write the time of an event. A shipper reads the line at another time. Only the first form leaves no doubt.
var lineForms = []func(at, read time.Time) string{
	func(at, _ time.Time) string { return fmt.Sprintf(`{"time":%q}`, at.Format(time.RFC3339)) },
	func(at, _ time.Time) string { return at.Format(time.DateTime) + ",000 INFO local time" },
	func(at, _ time.Time) string { return at.Format("02/01/2006 03:04:05 PM") + " day first" },
	func(at, _ time.Time) string { return at.Format(time.Stamp) + " web1 sshd[7]: no year" },
	func(at, _ time.Time) string { return fmt.Sprintf(`{"logged_on":%q}`, at.Format(time.RFC3339)) },
	func(at, read time.Time) string {
		return fmt.Sprintf(`{"date":%d.25,"log":"%s user=ann"}`, read.Unix(), at.Format(time.RFC3339))
	},
	func(at, read time.Time) string {
		return fmt.Sprintf(`{"@timestamp":%q,"message":"%s INFO local time"}`, read.Format(time.RFC3339), at.Format(time.DateTime))
	},
}

func (f *fixture) isHeld(key []byte, matter string) bool {
	versions, err := retentionadmin.New(f.Vault).Show(f.T.Context(), key)
	f.Must(err)
	return slices.ContainsFunc(versions[0].Rules, func(r retention.Rule) bool { return r.Matter == matter })
}

func (f *fixture) holdOn(matter, prefix string, dates retention.Dates) error {
	_, err := retentionadmin.New(f.Vault).PlaceHold(f.T.Context(), matter, retention.Scope{Kind: retention.OfPrefix, Value: prefix}.During(dates), retention.Change{Actor: "root", Reason: "a subpoena"})
	return err
}

func TestAHoldKeepsEveryEventOfItsDates(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(11, 4))
	f.Class("main", "1y", retention.Governance, false)
	f.open(nil)
	march := retention.Dates{From: time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC), Before: time.Date(2027, 4, 1, 0, 0, 0, 0, time.UTC)}
	type written struct {
		line  string
		at    time.Time
		key   []byte
		exact bool
	}
	var all []written
	for i := range 40 * len(lineForms) {
		edge, reach := []time.Time{march.From, march.Before}[random.IntN(2)], []int64{3600, 20 * 3600, 30 * 86400}[random.IntN(3)]
		at := edge.Add(time.Duration(random.Int64N(2*reach)-reach) * time.Second).In(time.FixedZone("", (random.IntN(27)-12)*3600))
		line := lineForms[i%len(lineForms)](at, at.AddDate(0, 3, 0))
		filer := eventfiling.NewFiler(f.stream, march.From.AddDate(0, 6, 0))
		filer.Add([]byte(line))
		batches := filer.Finish()
		f.Must(f.commit(batches...))
		all = append(all, written{line, at, batches[0].Key, i%len(lineForms) == 0})
	}
	f.Must(f.holdOn("dates", "events/app/", march))
	f.Must(f.holdOn("prefix", "events/app/2027-03", retention.Dates{}))
	f.Must(f.holdOn("both", "events/app/2027", march))
	for range 2 { // with the holds that were added in memory, and with those that a start reads
		for _, w := range all {
			for _, matter := range []string{"dates", "prefix", "both"} {
				if held, due := f.isHeld(w.key, matter), march.Contains(w.at); due && !held || w.exact && held != due {
					t.Errorf("the hold %q on March keeps %s of %v: %v", matter, w.line, w.at.UTC(), held)
				}
			}
		}
		f.Reopen()
	}
}

func TestTheEdgesOfAHoldOnEvents(t *testing.T) {
	arrived := time.Date(2027, 6, 10, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		line, prefix string
		rules        events.Rules
		uncounted    bool
		held         bool
	}{
		"within 14 hours":            {line: "2027-04-01 13:59:59 x", prefix: "2027-03", held: true},
		"beyond 14 hours":            {line: "2027-04-01 14:00:00 x", prefix: "2027-03"},
		"the arrival":                {line: "2027-04-05T00:00:00Z x", prefix: "2027-06", held: true},
		"a local month":              {line: "2027-03-01 00:30:00 x", prefix: "2027-03", rules: events.Rules{Zone: "+02:00"}, held: true},
		"an hour has no zone":        {line: "2027-03-01 00:30:00 x", prefix: "2027-03-01T00", rules: events.Rules{Zone: "+02:00"}},
		"no counts, and no time":     {line: "x", prefix: "2027-03", uncounted: true, held: true},
		"no counts, and a sure time": {line: "2027-04-05T00:00:00Z x", prefix: "2027-03", uncounted: true},
		"live syslog in a wrapper":   {line: `{"time":"2027-06-10T00:00:00Z","log":"Jun  9 17:00:00 web1 x"}`, prefix: "2027-03"},
		"old syslog in a wrapper":    {line: `{"time":"2027-06-10T00:00:00Z","log":"May  9 17:00:00 web1 x"}`, prefix: "2027-03", held: true},
	} {
		f := newFixture(t)
		f.Class("main", "1y", retention.Governance, false)
		c.rules.Version = events.Version
		filer := eventfiling.NewFiler(&events.Stream{Name: "app", Rules: c.rules}, arrived)
		filer.Add([]byte(c.line))
		batch := filer.Finish()[0]
		if c.uncounted {
			b, err := events.ParseBatch(batch.Key, batch.Type)
			f.Must(err)
			batch.Key, batch.Type = b.Key("A"), events.MediaType
		}
		f.Must(f.commit(batch))
		switch err := f.holdOn("m", "events/app/"+c.prefix, retention.Dates{}); {
		case c.held && (err != nil || !f.isHeld(batch.Key, "m")):
			t.Errorf("%s: the event is not kept: %v", name, err)
		case !c.held && (!errors.Is(err, errreason.EmptyDates) || !errors.Is(err, base.ErrNotFound)):
			t.Errorf("%s: a hold that keeps nothing gives %v", name, err)
		}
	}
}

func TestAHoldThatNoEventCanMeetIsRefused(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "1y", retention.Governance, false)
	f.open(nil)
	for prefix, possible := range map[string]bool{
		"app/": true, "app/2027-03": true, "app/2027-03-01T14/": true, "app/2027-03-01T14/2027": true, "other/2027-03/": true,
		"app/2027-03/": false, "app/2027/03": false, "app/2027-3": false, "app/2027-02-30": false, "app/march": false,
	} {
		scope := retention.Scope{Kind: retention.OfPrefix, Value: "events/" + prefix}
		_, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "m", scope, retention.Change{Actor: "root", Reason: "a subpoena", Future: true})
		if possible && err != nil || !possible && (!errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "no event can have")) {
			t.Errorf("%s: %v", prefix, err)
		}
	}
}
