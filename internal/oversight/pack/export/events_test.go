package export

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

var march = time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)

func eventAt(hour int, user string) string {
	return fmt.Sprintf(`{"time":%q,"user":%q}`+"\n", march.Add(time.Duration(hour)*time.Hour+time.Minute).Format(time.RFC3339), user)
}

func batchKey(hour int, suffix string) []byte {
	return (&events.Batch{Stream: "app", Hour: march.Add(time.Duration(hour) * time.Hour), Arrived: march}).Key(suffix)
}

// putBatch writes to a stream that is not declared, so the vault checks nothing.
func (f *fixture) putBatch(hour int, suffix, subject, lines string) {
	f.commit(func(tx *vault.Tx) {
		if tx.DataSubject = subject; subject != "" {
			tx.Class = "people"
		}
		tx.Put(batchKey(hour, suffix), vault.Bytes([]byte(lines)), vault.PutOptions{Type: events.MediaType})
	})
}

func withEvents(t *testing.T) (*fixture, pack.Selection) {
	f := newFixture(t)
	f.page.off = false
	f.Class("people", "none", retention.Governance, true)
	for hour := range 4 {
		f.putBatch(hour, "A", "", eventAt(hour, "ann")+eventAt(hour, "bob"))
	}
	f.putBatch(1, "B", "ann", eventAt(1, "ann"))
	f.putBatch(2, "C", "cy", eventAt(2, "cy"))
	f.shred("cy")
	return f, pack.Selection{Events: &events.Query{Stream: "app", From: march.Add(time.Hour), Before: march.Add(3 * time.Hour), Where: []string{"user=ann"}, Text: []string{"2027"}}}
}

func TestASearchIsProven(t *testing.T) {
	tally.FromCI(t)
	f, selection := withEvents(t)
	m, report := f.export(selection, 0)
	expect(t, "the result", m.text(layout.Matches), eventAt(1, "ann")+eventAt(2, "ann")+eventAt(1, "ann"))
	result, err := f.verify(m, verify.Options{})
	f.Must(err)
	if *result.Events != (events.Tally{Matches: 3, Events: 9, Batches: 5, Erased: 1}) || report.Version != layout.Current || !strings.Contains(strings.Join(result.Says, " "), "ERASED") {
		t.Errorf("version %d has %+v, and says %q", report.Version, result.Events, result.Says)
	}
}

func TestNoEventCanBeRemovedAddedOrChanged(t *testing.T) {
	tally.FromCI(t)
	f, selection := withEvents(t)
	good, _ := f.export(selection, 0)
	files := []string{layout.Matches, good.trail()[0]["file"], good.trail()[2]["file"]} // the last is encrypted
	for name, change := range map[string]func(string) string{
		"removed": func(text string) string { return text[strings.IndexByte(text, '\n')+1:] },
		"added":   func(text string) string { return text + eventAt(1, "ann") },
		"changed": func(text string) string { return strings.Replace(text, "ann", "eve", 1) },
	} {
		for _, file := range files {
			m, _ := f.export(selection, 0)
			m.set(file, change(m.text(file)))
			f.reseal(m, nil)
			_, err := f.verify(m, verify.Options{})
			refused(t, name+" in "+file, err, file)
		}
	}
	for name, edit := range map[string]func(*events.Query){
		"another condition": func(q *events.Query) { q.Where = []string{"user=bob"} },
		"more hours":        func(q *events.Query) { q.Before = q.Before.Add(time.Hour) },
	} {
		m, _ := f.export(selection, 0)
		f.reseal(m, func(r *pack.Report) { edit(r.Selection.Events) })
		_, err := f.verify(m, verify.Options{})
		refused(t, name, err, "")
	}
	for _, e := range good.trail() {
		err := f.forge(selection, func(*writer) {}, func(wanted *seqSet) {
			rest := seqSet{stretches: map[uint64]*[stretch / 64]uint64{}}
			for seq := range wanted.upTo(f.Vault.View().Seq()) {
				if fmt.Sprint(seq) != e["record"] {
					rest.add(seq)
				}
			}
			*wanted = rest
		})
		refused(t, "without the batch of record "+e["record"], err, "incomplete")
	}
}

func TestAStreamThatBreaksTheRulesHasNoProof(t *testing.T) {
	tally.FromCI(t)
	for words, breach := range map[string]func(*fixture){
		"":                    func(*fixture) {},
		"belongs to the hour": func(f *fixture) { f.putBatch(1, "X", "", eventAt(2, "eve")) },
		"replaced or deleted": func(f *fixture) { f.putBatch(1, "A", "", eventAt(1, "bob")) },
		"or deleted":          func(f *fixture) { f.delete(string(batchKey(1, "A"))) },
		"not a batch":         func(f *fixture) { f.put(string(batchKey(1, "X")), eventAt(1, "eve")) },
	} {
		f, _ := withEvents(t)
		breach(f)
		selection := pack.Selection{Events: &events.Query{Stream: "app", Where: []string{"user=nobody"}}}
		if _, err := Write(ctx, f.Vault, selection, memory{}, Options{}); (err == nil) != (words == "") {
			t.Errorf("the writer gives %v, expected %q", err, words)
		}
		err := f.forge(selection, func(w *writer) { // the plan of the prefix searches nothing
			plan, err := layout.NewPlan(4, prefix("events/app/"), w.basis)
			f.Must(err)
			plan.Version, plan.Ranges = w.plan.Version, w.plan.Ranges
			w.plan = plan
		}, func(*seqSet) {})
		if words == "" {
			f.Must(err)
		} else {
			refused(t, words, err, words)
		}
	}
}

func TestAMatterHasTheEventsThatItsHoldKeeps(t *testing.T) {
	day := retention.Dates{From: march.AddDate(0, 0, 1), Before: march.AddDate(0, 0, 2)}
	for _, scope := range []retention.Scope{
		{Kind: retention.OfPrefix, Value: "events/app/2027-03-02"},
		retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}.During(day),
	} {
		f := newFixture(t)
		f.Class("main", "1y", retention.Governance, false)
		f.putBatch(0, "untimed", "", "no time\n")
		f.putBatch(23, "before", "", eventAt(23, "ann"))
		f.putBatch(23, "zoneless", "", "2027-03-01T23:00:00 x\n")
		f.putBatch(24, "within", "", eventAt(24, "ann"))
		f.putBatch(48, "after", "", eventAt(48, "ann"))
		_, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "m", scope, retentiontest.By)
		f.Must(err)
		for _, selection := range []pack.Selection{{Hold: "m"}, {Hold: "m", Dates: day}, {Prefix: []byte("events/"), Dates: day, OwnDates: true}} {
			m, _ := f.export(selection, 0)
			_, err = f.verify(m, verify.Options{})
			f.Must(err)
			var suffixes []string
			for _, entry := range m.trail() {
				if _, suffix, isBatch := strings.Cut(entry["key"], "Z-"); isBatch {
					suffixes = append(suffixes, suffix)
				}
			}
			expect(t, fmt.Sprint(scope, selection), strings.Join(suffixes, " "), "untimed zoneless within")
		}
	}
}

func TestAPrefixOfHoursHasTheirEventsOrIsRefused(t *testing.T) {
	f := newFixture(t)
	f.putSpan("sure", 30, false)
	f.putSpan("zones", 60, false, hours(48, 73)) // on 3 March, and perhaps in the first hour of the next day
	f.put("events/calendar/2027-03-04/x", "no batch")
	day := func(n int) retention.Dates { return hours(24*n-24, 24*n) }
	for _, c := range []struct {
		selection pack.Selection
		values    uint64
		instead   string
	}{
		{prefix("events/app/2027-03"), 2, ""},
		{prefix("events/app/2027-03-02"), 1, ""},
		{prefix("events/app/2027-03-03"), 1, ""},
		{prefix("events/app/2027-03-04"), 0, "graven events search app --since 2027-03-04T00:00:00Z --until 2027-03-04T23:59:59.999999999Z"},
		{prefix("events/app/2027-03-04T01"), 0, ""},
		{prefix("events/calendar/2027-03-04"), 1, ""},
		{pack.Selection{Prefix: []byte("events/app/2027-03-04"), Dates: retention.Dates{From: hourOf(73)}, OwnDates: true}, 0, ""},
		{pack.Selection{Prefix: []byte("events/app/2027-03"), Dates: day(4), OwnDates: true}, 1, ""},
		{pack.Selection{Prefix: []byte("events/app/"), Dates: day(4), OwnDates: true}, 1, ""},
		{pack.Selection{Prefix: []byte("events/app/"), Dates: day(4)}, 0, "--since 2027-03-04T00:00:00Z"}, // they were written later
		{pack.Selection{Prefix: []byte("events/app/"), Dates: retention.Dates{From: march}}, 2, ""},
	} {
		report, err := Write(ctx, f.Vault, c.selection, memory{}, Options{})
		if c.instead != "" && (!errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), c.instead)) {
			t.Errorf("%v gives %v, expected a refusal with %q", c.selection, err, c.instead)
		} else if c.instead == "" && (err != nil || report.Values != c.values) {
			t.Errorf("%v gives %+v and %v, expected %d values", c.selection, report, err, c.values)
		}
	}
}
