package eventlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/events"
	"graven/internal/testkit/retentiontest"
)

func (f *fixture) setRules(rules events.Rules) {
	var err error
	f.stream, err = eventlog.Open(f.T.Context(), f.Vault, "app", func(s *events.Stream, _ bool) { s.Rules = rules }, retentiontest.By)
	f.Must(err)
}

// The generator knows each line's true time, across changes of the clocks and wherever a transaction ends.
func TestLocalTimesAreFiledAsTheyHappened(t *testing.T) {
	arrived, random := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC), rand.New(rand.NewPCG(82, 2))
	for name, start := range map[string]string{
		"Europe/Berlin": "2026-10-24 22:00:00", "America/New_York": "2026-03-08 04:00:00",
		"Australia/Lord_Howe": "2026-04-04 13:00:00", "America/Chicago": "2026-11-01 04:00:00",
	} {
		zone, _ := time.LoadLocation(name)
		at, _ := time.Parse(time.DateTime, start)
		stream := &events.Stream{Name: "app", Rules: events.Rules{Version: events.Version, Zone: name, Compress: name[0] == 'A'}}
		filer, expected := eventfiling.NewFiler(stream, arrived), map[string]time.Time{}
		var batches []eventfiling.Batch
		add := func(text string, at time.Time) {
			if random.IntN(5) == 0 {
				lead := filer.Lead()
				batches, filer = append(batches, filer.Finish()...), eventfiling.NewFiler(stream, arrived)
				if err := filer.Continue(lead); err != nil {
					t.Fatal(err)
				}
			}
			line := fmt.Sprintf("%s n%d", text, len(expected))
			expected[line] = at
			filer.Add([]byte(line))
		}
		for range 100 {
			at = at.Add(time.Duration(random.IntN(600)) * time.Second)
			add(at.In(zone).Format([]string{time.DateTime, time.Stamp, time.RFC3339}[random.IntN(3)]), at)
			for range random.IntN(3) {
				add("\tat Shop.pay", at)
			}
			if random.IntN(10) == 0 {
				add("<38>no time", arrived)
			}
		}
		search, _ := events.NewSearch(events.Query{Stream: "app"})
		var tally events.Tally
		for _, b := range append(batches, filer.Finish()...) {
			err := search.Scan(b.Key, b.Type, b.Value, &tally, func(e *events.Event) error {
				if !e.Time.Equal(expected[string(e.Line)]) {
					return fmt.Errorf("%q has %v, expected %v", e.Line, e.Time, expected[string(e.Line)])
				}
				return nil
			})
			if err != nil {
				t.Fatal(name, err)
			}
		}
		if int(tally.Events) != len(expected) {
			t.Errorf("%s: %d events, expected %d", name, tally.Events, len(expected))
		}
	}
}

// A verifier sees one batch, and must read each line as the filer did, which saw the whole input.
func TestEveryOrderOfLinesIsFiledCorrectly(t *testing.T) {
	lines := []string{
		"2026-10-25 02:30:00 a", "2026-10-25T00:10:00Z b", "Oct 25 03:10:00 c", "3/2/2026 9:14:05 AM d", "25;10;2026 02:40:00 e", "more", "7 alone",
		"\tmore", "\t25;10;2026 02:20:00", "\t2026-10-25 02:05:00", "\t01;01;1970 00:10:00", "{}", `{"time":"2026-10-25 02:15:00"}`,
		"2026-10-25 08:20:00 GMT+8 f", "2026-10-25 00:20:00 GMT+25 g", "2026-10-25T00:20:00 +15:00 h", "Oct 25, 2026, 2:20:00 a.m. i", "2026-10-25 02:20:00\u202fUTC j",
		`{"time":"2026-10-25T00:15:00Z","date":"2026-01-01T00:00:00Z"}`, `{"Time":"2026-10-25T00:15:00Z","@t":"2026-10-25T00:16:00Z"}`,
	}
	f, random := newFixture(t), rand.New(rand.NewPCG(82, 3))
	for _, rules := range []events.Rules{{}, {Zone: "Europe/Berlin", Layout: "%d;%m;%Y %T"}} {
		rules.Version = events.Version
		f.setRules(rules)
		for round := range 200 {
			stream := *f.stream
			if round%4 == 3 {
				stream.Takes = events.BatchVersion
			}
			if round%3 == 1 {
				stream.Takes = 0 // the batches then have version 2, as some of a client of 0.5.0 do
			}
			if round%6 == 2 && rules.Automatic() {
				stream.Version, stream.Takes = 0, 0
			}
			filer := eventfiling.NewFiler(&stream, time.Date(2026, 10, 25, 0, 45, 0, 0, time.UTC))
			for range 20 {
				filer.Add([]byte(lines[random.IntN(len(lines))]))
			}
			f.Must(f.commit(filer.Finish()...)) // the vault checks the hours and the counts
		}
	}
	if _, tally, err := f.search(events.Query{}); err != nil || tally.Events != 8000 {
		t.Errorf("%+v, %v", tally, err)
	}
}

func TestArrivalDecidesARepeatedTime(t *testing.T) {
	stream := &events.Stream{Name: "app", Rules: events.Rules{Version: events.Version, Zone: "Europe/Berlin"}}
	for arrivalHour, expected := range []string{"/2026-10-25T00/", "/2026-10-25T01/", "/2026-10-25T00/"} {
		filer := eventfiling.NewFiler(stream, time.Date(2026, 10, 25, arrivalHour, 31, 0, 0, time.UTC))
		filer.Add([]byte("2026-10-25 02:30:00 ready"))
		if key := string(filer.Finish()[0].Key); !strings.Contains(key, expected) || filer.Unsure != 1 {
			t.Errorf("the key is %s with %d unsure times, expected %s with 1", key, filer.Unsure, expected)
		}
	}
}

func TestAnotherInputContinuesNothing(t *testing.T) {
	f := newFixture(t)
	f.open(nil)
	now := time.Date(2027, 1, 2, 12, 30, 0, 0, time.UTC)
	filer := eventfiling.NewFiler(f.stream, now)
	filer.Add([]byte("2027-01-02 12:00:00 first"))
	f.Must(filer.Continue(""))
	filer.Add([]byte("second"))
	f.Must(f.commit(filer.Finish()...))
	if lines, tally, err := f.search(events.Query{From: now}); err != nil || len(lines) != 2 || tally.Possible != 1 { // the first has no zone
		t.Errorf("%q, %+v, %v", lines, tally, err)
	}
}

func TestOldBatchesKeepTheirRules(t *testing.T) {
	const access = `192.0.2.7 - - [02/Mar/2020:09:14:05 +0000] "GET /"`
	f := newFixture(t)
	_, err := eventlog.Open(t.Context(), f.Vault, "app", func(*events.Stream, bool) {}, retentiontest.By)
	f.Must(err)
	march := time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)
	early, late, refused := f.file(access), f.file(access), f.file(access)
	f.Must(f.commit(early...))
	f.setRules(events.Rules{Version: events.Version})
	f.Must(f.commit(late...)) // it has version 1, as many batches of a client of 0.5.0 do
	f.Must(f.commit(f.file(access)...))
	if _, tally, err := f.search(events.Query{From: march, Before: march.AddDate(0, 1, 0)}); err != nil || tally.Matches != 3 || tally.Possible != 2 {
		t.Errorf("%+v, %v", tally, err)
	}
	f.stream.Takes = events.BatchVersion
	hiding := f.file("text")[0]
	hiding.Key = bytes.Replace(hiding.Key, []byte("_u1"), []byte("_u0"), 1)
	if err := f.commit(hiding); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a key that hides an untimed event: %v", err)
	}
	f.setRules(events.Rules{Version: events.Version, Zone: "+05:30"})
	if err := f.commit(refused...); !errors.Is(err, base.ErrConflict) {
		t.Errorf("a batch that ignores the zone: %v", err)
	}
}

func TestGzipReadsCompressedBatches(t *testing.T) {
	if _, err := exec.LookPath("gzip"); err != nil {
		t.Skip("gzip is not installed")
	}
	f := newFixture(t)
	f.setRules(events.Rules{Version: events.Version, Compress: true})
	for _, line := range []string{"2027-03-01T01:30:00Z a", event(1, strings.Repeat("far above the ratio ", 50_000))} {
		b := f.file(line)[0]
		f.Must(f.commit(b))
		zcat := exec.CommandContext(t.Context(), "gzip", "-dc")
		zcat.Stdin = bytes.NewReader(b.Value)
		if out, err := zcat.Output(); err != nil || string(out) != line+"\n" || len(b.Value) > 64+len(line)/30 {
			t.Errorf("%d bytes are stored in %d, and give %d: %v", len(line), len(b.Value), len(out), err)
		}
	}
}
