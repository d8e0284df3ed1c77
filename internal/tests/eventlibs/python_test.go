//go:build unix

package eventlibs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/events/eventcalls"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
	"graven/internal/testkit/inputs"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/tests/conformance"
)

const pythonClient = repository + "/clients/python"

type timeVector struct {
	Type, Notes, Line string
	Lines             []string
}

func timeVectors(t *testing.T) (list []timeVector) {
	for _, name := range []string{"times", "times2", "times3", "fields"} {
		text, err := os.ReadFile(filepath.Join(repository, "testdata/format/events", name+".jsonl"))
		must(t, err)
		for line := range bytes.Lines(text) {
			var v timeVector
			must(t, json.Unmarshal(line, &v))
			if v.Line != "" {
				v.Lines = []string{v.Line}
			}
			list = append(list, v)
		}
	}
	return list
}

var pieces = strings.Split("0~1~8~12~30~60~.~,~:~:120~-~+~/~=~e2~\u2212~\\u2212~Z~T~PM~ PM~ pm~ a.m.~p~ P~ UTC~ GMT~utc~ CST~+05~-8~+05:30~ -0800~ 2026~"+
	"Sept~\"~'~\\~[~]~{~}~(~ at~ at ~é~\\u00e9~\\ud83d~\\ud83d\\ude00~\u202f~\u00a0~\u200e~\\u202f~ 下午~ em~ fm~?~_~\t~\r~\x00~\xff~ ~  ", "~")

func mutate(random *rand.Rand, line string, edits int) string {
	for range edits {
		at := random.IntN(len(line) + 1)
		if clock := strings.Index(line, ":14:05"); clock >= 0 && random.IntN(2) > 0 {
			at = min(len(line), clock+len(":14:05")+random.IntN(2)*random.IntN(12))
		}
		line = line[:at] + pieces[random.IntN(len(pieces))] + line[min(len(line), at+random.IntN(2)*random.IntN(3)):]
	}
	return line
}

// searchCase is what the plain scan says about a batch.
func searchCase(t *testing.T, q events.Query, key []byte, mediaType string, value []byte) object {
	q.Stream = "app"
	s, err := events.NewSearch(q)
	must(t, err)
	var read events.Tally
	var want []string
	numbers := eventNumbers(mediaType, value)
	err = s.Scan(key, mediaType, value, &read, func(e *events.Event) error {
		number := read.Events - 1
		if numbers != nil {
			number = numbers[number]
		}
		want = append(want, fmt.Sprint(number, e.Time.UnixNano(), e.Untimed, e.Unsure, e.Zoneless, e.Continued, e.Possible))
		return nil
	})
	if want = append(want, s.Verdict(&read, 9, events.Extent{})...); errors.Is(err, events.ErrMisfiled) {
		want = []string{"misfiled"}
	} else if errors.Is(err, events.ErrUndecided) {
		want = []string{"undecided"}
	} else {
		must(t, err)
	}
	return object{"query": q, "key": string(key), "type": mediaType, "value": value, "want": want}
}

// eventNumbers returns the numbers of the lines of a shared batch that are not erased, from 0.
func eventNumbers(mediaType string, value []byte) (numbers []uint64) {
	for i, line := range bytes.Split(value, []byte("\n")) {
		if len(line) > 0 && events.IsShared(mediaType) {
			numbers = append(numbers, uint64(i))
		}
	}
	return numbers
}

// erasedCase is a search of a shared batch that has lost some of its lines.
func erasedCase(t *testing.T, random *rand.Rand, b eventfiling.Batch) object {
	var value []byte
	for line := range bytes.Lines(b.Value) {
		if random.IntN(3) == 0 {
			line = []byte("\n")
		}
		value = append(value, line...)
	}
	return searchCase(t, events.Query{Where: []string{"b=1"}}, b.Key, b.Type, value)
}

// sharingCases are calls about many people, with numbers and sizes of events around the limits of sharing.
func sharingCases(t *testing.T, random *rand.Rand, count int) (cases []object) {
	at := time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC)
	times := []string{"", `"time":"2026-10-25T00:10:00Z",`, `"time":"2026-10-25 02:10:00",`, `"time":"2026-10-24 17:10:00 CDT",`, `"logged":"2026-03-02",`}
	for round := range count {
		s := &events.Stream{Name: "app", Settings: events.Settings{SubjectField: "a"}, Takes: events.StoredTimes, Shares: true, Pointers: random.IntN(2) == 0}
		s.Rules = events.Rules{Version: events.Version, Compress: random.IntN(2) == 0, Zone: []string{"", "Europe/Berlin"}[random.IntN(2)]}
		s.Unattributed = []string{"", "events/app/"}[random.IntN(2)]
		shape := []struct{ events, people, times, padding, list int }{
			{1500, 1000, 1, 1, 0}, {200, 30, 1, 1, 0}, {60, 30, 1, 12_000, 0}, {300, 100, 5, 200, 0}, {12, 6, 2, 1, 0}, {5, 5, 1, 1, 0}, {20, 20, 1, 1, 170 + round%40},
		}[round%7]
		s.List = strings.Repeat("l", shape.list) // the media type may have no space for another parameter
		lines := []string{"about nobody"}
		for range shape.events {
			lines = append(lines, fmt.Sprintf(`{%s"a":"p%d","b":%d,"c":"%s"}`,
				times[random.IntN(shape.times)], random.IntN(shape.people), random.IntN(2), strings.Repeat("x", random.IntN(shape.padding))))
		}
		if s.Validate(s.Settings) == nil {
			cases = append(cases, filingCases(t, random, s, lines, at)...)
		}
	}
	if !slices.ContainsFunc(cases, func(c object) bool { return events.IsShared(fmt.Sprint(c["type"])) }) {
		t.Fatal("no batch was shared")
	}
	return cases
}

// notebook is a vault that only notes the batches of a call.
type notebook struct {
	eventcalls.Vault
	stream  *events.Stream
	batches []eventfiling.Batch
}

func (n *notebook) Open(context.Context, string, bool) (*events.Stream, error) { return n.stream, nil }

func (n *notebook) Commit(_ context.Context, _, _ string, batches []eventfiling.Batch) (*events.Appended, error) {
	n.batches = batches
	return &events.Appended{}, nil
}

// filingCases are the batches of a call, and a search of each that stores its times.
func filingCases(t *testing.T, random *rand.Rand, s *events.Stream, lines []string, at time.Time) (cases []object) {
	call := eventcalls.Call{Stream: "app", ID: "é-1", Time: at}
	for i, line := range lines {
		e := eventcalls.Event{Text: []byte(line)}
		if json.Valid(e.Text) && line[0] == '{' && line[1] == '"' && strings.HasSuffix(line, "}") { // as an encoder writes it
			e.Kind = eventcalls.Kind(i % 3)
		}
		call.Events = append(call.Events, e)
	}
	n := &notebook{stream: s}
	if _, f := call.Append(t.Context(), n); f != nil {
		t.Fatal(f.Err)
	}
	var want []string
	for _, b := range n.batches {
		var text []byte
		if b.Type != events.PointerType {
			batch, err := events.ParseBatch(b.Key, b.Type)
			must(t, err)
			text, err = batch.Lines(b.Value)
			must(t, err)
			if batch.Version == events.StoredTimes {
				cases = append(cases, searchCase(t, datesNear(random, batch.Hour), b.Key, b.Type, b.Value))
			}
			if batch.Shared {
				cases = append(cases, erasedCase(t, random, b))
			}
		}
		want = append(want, fmt.Sprintf("%s %s %s %x", b.Key, b.Type, b.Subject, bytes.ReplaceAll(text, []byte("\n"), nil)))
	}
	return append(cases, object{"stream": s, "events": call.Events, "id": call.ID, "nanos": at.UnixNano(), "want": want})
}

// datesNear returns a query whose dates are about as far from a time as the zones are.
func datesNear(random *rand.Rand, at time.Time) events.Query {
	from := at.Add(time.Duration(random.IntN(60)-40) * time.Hour).UTC()
	if from.Unix() < 0 || from.Year() > 2260 {
		return events.Query{}
	}
	return events.Query{From: from, Before: from.Add(time.Duration(1+random.IntN(60)) * time.Hour)}
}

// fieldCases search lines with escapes, repeated names, arrays and bytes that are not UTF-8.
func fieldCases(t *testing.T, random *rand.Rand, count int) (cases []object) {
	lines := []string{
		`{"a":{"b":"é","b.c":[1,[2.50,"x"]]},"a.b":null}`, `{"\u0061":"\u00e9","Records":[{"a":"x"}],"a":[{"b":true},{"b":"\ud83d\ude00"}]}`,
		` {"a" : { "b" : { "c" : -1e5 } } , "x":"\ud83d"} `, `{"a":{},"b":"x\/y\n"}`, `{"a":NaN}`, "é x", `a=x a.b="\u00e9" x=true`, "b=\xe9 a=2.50,",
		`{"a":` + strings.Repeat("[", 255) + `"x"` + strings.Repeat("]", 255) + "}", `{"a":` + strings.Repeat("[", 256) + `"x"` + strings.Repeat("]", 256) + "}",
	}
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	text := func() string {
		return pick("é", "x", "😀", "\ufffd", "x/y", `\u00e9`, "2.50", "true", "null", "{}", "-1e5")
	}
	condition := func() string {
		return pick("a", "a.b", "a.b.c", "b", "x", "Records.a", "Records.a.b") + pick("=", "=", "!=") + text()
	}
	for range count {
		var value []byte
		for range 3 {
			value = append(value, mutate(random, pick(lines...), random.IntN(2))+"\n"...)
		}
		q := []events.Query{
			{Where: []string{condition()}},
			{Text: []string{text()}},
			{Any: [][]string{{condition(), condition()}}, AnyText: [][]string{{text(), text()}}},
		}[random.IntN(3)]
		cases = append(cases, searchCase(t, q, []byte("events/app/2027-01-02T12/20270102T120000.000000000Z-A"), events.MediaType, value))
	}
	return cases
}

func TestPythonAgreesWithGo(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	python := conformance.Python(t)
	inputs.Tree(t, pythonClient)
	random, rounds := rand.New(rand.NewPCG(tally.Seed(101), 4)), tally.Cases(12, 48, 600)
	cases := fieldCases(t, random, 80*rounds)
	for _, v := range timeVectors(t) {
		b, err := events.ParseBatch([]byte("events/app/2026-03-02T09/20270102T120000.000000000Z-A_u0y0z0"+v.Notes), "application/vnd.graven.events.v2"+v.Type)
		must(t, err)
		var all []string
		for round := range rounds {
			b := b
			b.Version, b.Doubted = []int{3, 2, 3, 2, 0, 0}[round%6], uint64(round%6/3)
			if b.Guesses.Unsure = b.Doubted; b.Version == 0 {
				b.Rules = events.Rules{}
			} else if b.Version == 3 {
				b.Guesses.Unsure, b.Doubted = 0, 0
			}
			for _, line := range v.Lines {
				line = mutate(random, line, min(round/6, 1+round%3))
				var e events.Event
				next := b.Read(&e, []byte(line), b.Lead)
				if all = append(all, line); next != (events.Lead{}) {
					line += "\nmore" // it shows the next lead
				}
				b.Hour = e.Time
				q := []events.Query{{}, datesNear(random, e.Time)}[random.IntN(2)]
				cases = append(cases, searchCase(t, q, b.Key(b.Notes()), b.MediaType(b.Settings), []byte(line+"\n")))
				b.Lead = next
			}
		}
		s := events.Stream{Name: "app", Settings: b.Settings, Rules: b.Rules, Takes: 3 * random.IntN(2)}
		s.SubjectField, s.Compress = []string{"", "a"}[random.IntN(2)], random.IntN(3) == 0
		if s.Automatic() && random.IntN(4) == 0 {
			s.Rules, s.Takes = events.Rules{}, 0
		} else if random.IntN(4) == 0 {
			s.Zone = cmp.Or(s.Zone, "America/New_York")
		}
		lines := all[:min(len(all), 60)]
		cases = append(cases, filingCases(t, random, &s, lines, b.Arrived)...)
		newer := s
		newer.Version, newer.Takes, newer.Pointers = events.Version, events.StoredTimes, random.IntN(4) > 0
		cases = append(cases, filingCases(t, random, &newer, lines, b.Arrived)...)
	}
	berlin := &events.Stream{Name: "app", Rules: events.Rules{Version: 2, Zone: "Europe/Berlin", Compress: true}, Takes: 4, Pointers: true}
	changes := []string{"2026-03-29 02:30:00", "2026-03-29 03:00:00", "2026-10-25 02:30:00", "2026-10-25 02:50:00", "2026-10-25 03:00:00", strings.Repeat("x", 200_000), strings.Repeat("y", 100_000)}
	cases = append(cases, filingCases(t, random, berlin, changes, time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC))...)
	var numbers []string
	for n := range strings.FieldsSeq(`18 18.0 1.80e1 180E-1 "18.0" 100 1e2 100.500 -0.0 -0 -2.50 5e-3 0e5 1e99 1e100 12345678901234567890123456789012345.10`) {
		numbers = append(numbers, `{"a":`+n+`}`)
	}
	people := &events.Stream{Name: "app", Settings: events.Settings{SubjectField: "a"}, Rules: events.Rules{Version: 2}, Takes: 3}
	cases = append(cases, filingCases(t, random, people, numbers, time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC))...)
	cases = append(cases, sharingCases(t, random, rounds)...)
	zoneNames := []string{"2026-03-02 01:00:00 PST a", `{"time":"2026-06-02 04:00:00 CDT"}`, "2026-10-24 20:30:00 CDT", "Mar  2 01:00:00 PST a", "03/02/2026 01:00:00 PST"}
	zoneless := &events.Stream{Name: "app", Rules: events.Rules{Version: 2}, Takes: 4, Pointers: true}
	cases = append(cases, filingCases(t, random, zoneless, zoneNames, time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC))...)

	var in bytes.Buffer
	for _, c := range cases {
		must(t, json.NewEncoder(&in).Encode(c))
	}
	cmd := exec.CommandContext(t.Context(), python, "-B", pythonClient+"/tests/differential_events.py")
	cmd.Stdin = &in
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	must(t, err)
}

func TestPythonWithAServerOfRelease050(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	python := conformance.Python(t)
	inputs.Tree(t, pythonClient)
	program, err := proctest.BuildRelease(t.TempDir(), "0.5.0")
	if errors.Is(err, proctest.ErrNoHistory) {
		t.Skip(err)
	}
	must(t, err)
	cmd := exec.CommandContext(t.Context(), python, "-B", "-m", "unittest", "test_events")
	cmd.Dir, cmd.Env = pythonClient+"/tests", append(os.Environ(), "GRAVEN_BINARY="+program, "GRAVEN_DEPLOYMENT=server")
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.HasSuffix(out, []byte("\nOK\n")) {
		t.Fatalf("%v\n%s", err, out)
	}
}
