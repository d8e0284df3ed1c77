package events

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"graven/internal/testkit/tally"
)

type vector struct {
	Line, TimeField, Field string
	Time                   *time.Time
	Values                 []string
}

func vectors(t testing.TB, name string) []vector { return vectorsOf[vector](t, name) }

func vectorsOf[V any](t testing.TB, name string) (list []V) {
	text, err := os.ReadFile("../../../../testdata/format/events/" + name + ".jsonl")
	for line := range bytes.Lines(text) {
		list = append(list, *new(V))
		err = errors.Join(err, json.Unmarshal(line, &list[len(list)-1]))
	}
	if err != nil || len(list) == 0 {
		t.Fatal(len(list), err)
	}
	return list
}

func texts(values [][]byte) (list []string) {
	for _, value := range values {
		list = append(list, string(value))
	}
	return list
}

// filingValues returns the values by which events are dated and filed, and which a saved proof compares.
func filingValues(e *Event, field string) (values [][]byte) {
	e.visit(field, func(value []byte) bool {
		values = append(values, textOf(value))
		return false
	})
	return values
}

func TestVectors(t *testing.T) {
	var e Event
	for _, v := range vectors(t, "times") {
		if e.Set([]byte(v.Line), v.TimeField, time.Time{}); e.Untimed != (v.Time == nil) || v.Time != nil && !e.Time.Equal(*v.Time) {
			t.Errorf("%s has the time %v, expected %v", v.Line, e.Time, v.Time)
		}
	}
	for _, v := range vectors(t, "fields") {
		if got := texts(filingValues(&Event{Line: []byte(v.Line)}, v.Field)); !slices.Equal(got, v.Values) {
			t.Errorf("%.80s has %q in %s, expected %q", v.Line, got, v.Field, v.Values)
		}
	}
}

func FuzzJSON(f *testing.F) {
	for _, v := range vectors(f, "fields") {
		f.Add([]byte(v.Line))
	}
	f.Fuzz(agreesWithEncodingJSON)
}

func agreesWithEncodingJSON(t *testing.T, line []byte) {
	var e Event
	e.Set(line, "", time.Time{})
	var object map[string]json.RawMessage
	isObject := json.Unmarshal(line, &object) == nil && object != nil
	if isObject != e.IsJSON() && bytes.Count(line, []byte("["))+bytes.Count(line, []byte("{")) <= maxDepth {
		t.Fatalf("%q: IsJSON is %v", line, e.IsJSON())
	}
	for name, raw := range object {
		var text string
		if e.IsJSON() && utf8.Valid(line) && raw[0] == '"' && json.Unmarshal(raw, &text) == nil && !slices.Contains(texts(e.Values(name)), text) {
			t.Fatalf("%q: %q has %q, expected %q", line, name, e.Values(name), text)
		}
	}
}

// mutants are the lines of the vectors, and seeded changes of them.
func mutants(t *testing.T) (list []vector) {
	seeds := slices.Concat(vectors(t, "times"), vectors(t, "fields"))
	pieces := strings.Split(`0 1 9 60 e E . , : - + Z T " \ \u \ud83d \ude00 { } [ ] "a" "time": null <1> é`+" \t \r \x00 \xff \x7f", " ")
	random := rand.New(rand.NewPCG(60, 1))
	for range 20_000 {
		v := seeds[random.IntN(len(seeds))]
		for range 1 + random.IntN(2) {
			at := random.IntN(len(v.Line) + 1)
			v.Line = v.Line[:at] + append(pieces, " ", "")[random.IntN(len(pieces)+2)] + v.Line[min(len(v.Line), at+random.IntN(3)):]
		}
		list = append(list, v)
	}
	for range 500 {
		list = append(list, vector{Line: randomObject(random, 3), Field: randomField(random)})
	}
	return append(list, seeds...)
}

func TestAgainstEncodingJSON(t *testing.T) {
	for _, v := range mutants(t) {
		agreesWithEncodingJSON(t, []byte(v.Line))
	}
}

func TestJavaScriptAgrees(t *testing.T) {
	tally.FromCI(t)
	var input bytes.Buffer
	for _, v := range mutants(t) {
		var e Event
		e.Set([]byte(v.Line), v.TimeField, time.Unix(0, -1))
		line, err := json.Marshal([]any{e.Line, v.TimeField, v.Field, fmt.Sprint(e.Time.UnixNano()), append([][]byte{}, filingValues(&e, v.Field)...), e.contains([]byte("é"))})
		if err != nil {
			t.Fatal(err)
		}
		input.Write(append(line, '\n'))
	}
	runNode(t, "testdata/compare.mjs", &input)
}

func runNode(t *testing.T, script string, input *bytes.Buffer) {
	t.Helper()
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("the JavaScript verifier needs node")
	}
	cmd := exec.CommandContext(t.Context(), "node", script)
	cmd.Stdin = input
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%.3000s", err, out)
	}
}

func TestBatchesAreChecked(t *testing.T) {
	const key, event = "events/app/2027-03-01T14/20270301T150000.000000000Z-A", `{"time":"2027-03-01T14:00:00Z","at":"2027-03-01T13:59:59Z"}` + "\n"
	search, err := NewSearch(Query{Stream: "app"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		key, mediaType, value string
		expected              error
	}{
		{key, MediaType, event, nil},
		{key, Settings{SubjectField: "user"}.Type(), event, nil},
		{strings.Replace(key, "T15", "T14", 1), MediaType, "text\n", nil},
		{key, MediaType, "text\n", ErrMisfiled}, // it arrived in the next hour
		{key, Settings{TimeField: "at"}.Type(), event, ErrMisfiled},
		{key, MediaType, event + `{"time":"2027-03-01T15:00:00Z"}` + "\n", ErrMisfiled},
		{key, MediaType, event + "\n", ErrMisfiled},
		{key, MediaType, strings.TrimSpace(event), ErrMisfiled},
		{key, MediaType, "", ErrMisfiled},
		{key, "application/json", event, ErrMisfiled},
		{key, typePrefix + "5", event, ErrVersion},
		{"events/app/2027-03-01T14/x", MediaType, event, ErrMisfiled},
		{strings.Replace(key, "T14", "T4", 1), MediaType, event, ErrMisfiled},
	} {
		if err := search.Scan([]byte(c.key), c.mediaType, []byte(c.value), &Tally{}, func(*Event) error { return nil }); !errors.Is(err, c.expected) {
			t.Errorf("%s of type %s with %q: %v, expected %v", c.key, c.mediaType, c.value, err, c.expected)
		}
	}
}

func TestAQueryCoversExactlyItsHours(t *testing.T) {
	hour := time.Date(2027, 3, 1, 14, 0, 0, 0, time.UTC)
	for before, expected := range map[time.Duration]int{1: 1, time.Hour: 1, time.Hour + 1: 2} {
		from, to := (&Query{Stream: "app", From: hour.In(time.FixedZone("", 3600)), Before: hour.Add(before)}).Keys()
		inside := 0
		for _, stream := range []string{"app", "app-2", "app0", "ap"} {
			for h := range 4 {
				key := (&Batch{Stream: stream, Hour: hour.Add(time.Duration(h-1) * time.Hour), Arrived: hour}).Key("A")
				if bytes.Compare(from, key) <= 0 && bytes.Compare(key, to) < 0 {
					inside++
				}
			}
		}
		if inside != expected {
			t.Errorf("%v covers %d hours, expected %d", before, inside, expected)
		}
	}
}
