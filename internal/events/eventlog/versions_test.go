package eventlog_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
)

const twoTimes = `{"time":"2026-03-02T09:14:05Z","eventTime":"2026-02-01T00:00:00Z"}`

func filed(stream *events.Stream, lines ...string) *eventfiling.Filer {
	filer := eventfiling.NewFiler(stream, time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC))
	for _, line := range lines {
		filer.Add([]byte(line))
	}
	return filer
}

func TestABatchHasTheVersionOfItsRules(t *testing.T) {
	f := newFixture(t)
	f.setRules(events.Rules{Version: events.Version})
	of5, ofVersion1 := *f.stream, events.Stream{Name: "app"}
	of5.Takes = events.BatchVersion // as a server of 0.5.0 describes it
	for _, c := range []struct {
		stream                     *events.Stream
		line, version, hour, notes string
	}{
		{f.stream, `{"@t":"2026-03-02T09:14:05Z","msg":"a"}`, "3", "03-02T09", "0_u0y0z0"},
		{f.stream, `{"@t":"2026-03-02T09:14:05Z","Time":"2026-03-02T09:14:05Z"}`, "3", "03-02T09", "0_u0y0z0"},
		{f.stream, `{"@t":"2026-03-02T09:14:05Z","Time":"2026-09-01T00:00:00Z"}`, "3", "03-02T09", "0_u0y0z0"},
		{f.stream, "2026-03-02 09:14:05 GMT+0 a", "3", "03-02T09", "0_u0y0z0"},
		{f.stream, "2026-03-02 09:14:05 a", "3", "03-02T09", "0_u0y0z1"},
		{f.stream, "2026-03-02 17:14:05 GMT+8 a", "3", "03-02T09", "0_u0y0z0"},
		{f.stream, twoTimes, "4", "03-02T09", "0_s-705~-705,0~0"},
		{f.stream, "2026-03-02 09:14:05 GMT+25 a", "4", "03-02T09", "0_s-28~28"},
		{f.stream, "no time", "4", "01-02T12", "0_s0~0"},
		{&of5, twoTimes, "3", "03-02T09", "0_u0y1z0"},
		{&of5, "2026-03-02 9:14:05?PM a", "3", "03-02T09", "0_u0y1z1"},
		{&ofVersion1, `{"@t":"2026-03-02T09:14:05Z","Time":"2026-09-01T00:00:00Z"}`, "1", "09-01T00", "_d1_u0y0z0"},
	} {
		b := filed(c.stream, c.line).Finish()[0]
		if !strings.HasSuffix(b.Type, ".v"+c.version) || !strings.Contains(string(b.Key), c.hour+"/") || !strings.HasSuffix(string(b.Key), c.notes) {
			t.Errorf("%s has the key %s and the type %s, expected version %s, %s and %s", c.line, b.Key, b.Type, c.version, c.hour, c.notes)
		}
		f.Must(f.commit(b))
	}
}

func TestTheVaultChecksTheNoteOfDoubts(t *testing.T) {
	f := newFixture(t)
	f.setRules(events.Rules{Version: events.Version})
	for _, c := range []struct{ version, notes string }{{"v1", "_d3_u0y0z0"}, {"v1", "_d1_u0y0z0"}, {"v2", "_d1_u0y1z0"}, {"v3", "_d2_u0y0z0"}, {"v3", "_u0y0z0"}} {
		b := filed(&events.Stream{Name: "app"}, twoTimes, twoTimes).Finish()[0]
		b.Key, b.Type = bytes.Replace(b.Key, []byte("_d2_u0y0z0"), []byte(c.notes), 1), strings.Replace(b.Type, "v1", c.version, 1)
		if err := f.commit(b); !errors.Is(err, base.ErrDenied) {
			t.Errorf("%s with %s: %v", c.version, c.notes, err)
		}
	}
}

// The settings are those that the warnings name.
func TestTheAdviceAboutDoubtsWorks(t *testing.T) {
	for _, c := range []struct {
		line, advice, hour string
		stream             events.Stream
	}{
		{twoTimes, "--time-field", "03-02T09", events.Stream{Settings: events.Settings{TimeField: "time"}}},
		{
			`{"time":"2026-03-02 14:44:05 UTC+5.5"}`, "--time-layout or --zone", "03-02T09",
			events.Stream{Rules: events.Rules{Layout: "%F %T UTC+5.5", Zone: "+05:30"}},
		},
		{`{"time":"2026-03-02 9:14:05?PM Z"}`, "--time-layout", "03-02T21", events.Stream{Rules: events.Rules{Layout: "%F %T?%p"}}},
	} {
		plain := &events.Stream{Name: "app", Rules: events.Rules{Version: events.Version}, Takes: events.StoredTimes}
		if said := strings.Join(notice.Texts(filed(plain, c.line).Warnings(plain)), "\n"); !strings.Contains(said, c.advice) {
			t.Errorf("%s has the warnings %q, expected %q", c.line, said, c.advice)
		}
		c.stream.Name, c.stream.Version, c.stream.Takes = plain.Name, plain.Version, plain.Takes
		filer := filed(&c.stream, c.line)
		if key := filer.Finish()[0].Key; !strings.Contains(string(key), c.hour) || filer.Warnings(&c.stream) != nil {
			t.Errorf("%s has the key %s and the warnings %q after %s", c.line, key, filer.Warnings(&c.stream), c.advice)
		}
	}
}

func TestTheWarningNamesTheFieldWithATime(t *testing.T) {
	const at = `"2026-03-02T09:14:05Z"`
	stream := &events.Stream{Name: "app", Rules: events.Rules{Version: events.Version}, Takes: events.BatchVersion}
	for lines, field := range map[string]string{
		`{"id":1234567890,"meta":{"logged":` + at + `}}`:                               "meta.logged",
		`{"due":` + at + `,"at":1772442845}` + "\n" + `{"due":"no","at":1772442846}`:   "at",
		`{"ann's $time":` + at + `}`:                                                   `'ann'\''s $time'`,
		`{"\u0061t":` + at + `}`:                                                       "at",
		"level=info logged=2026-03-02T09:14:05Z\nlogged=\"2026-03-02 09:14:06\" a=123": "logged",
		`{"a":` + at + `}` + "\n" + `{"b":` + at + `}`:                                 "",
		`{"a":` + at + `}` + "\n" + `{"a":` + at + `,"time":` + at + `}`:               "",
		`{"bytes":250000000,"phone":4155550100}`:                                       "",
	} {
		var sum eventfiling.Counts // of one request for each line
		for line := range strings.SplitSeq(lines, "\n") {
			sum.Add(filed(stream, line).Counts)
		}
		for _, counts := range []eventfiling.Counts{sum, filed(stream, strings.Split(lines, "\n")...).Counts} {
			said := strings.Join(notice.Texts(counts.Warnings(stream)), "\n")
			_, command, _ := strings.Cut(said, `run "graven events set app --time-field `)
			if named, _, _ := strings.Cut(command, `"`); named != field {
				t.Errorf("%s has the warnings %q, expected the field %q", lines, said, field)
			}
		}
	}
}
