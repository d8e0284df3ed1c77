package events

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

type timeVector struct {
	Type, Notes  string
	Lines, Times []string
	Version      int // 0 stands for that of the file
	Doubts       bool
}

type batchVector struct {
	Name, Key, Type string
	Value           []byte
	Correct         bool
}

func (v timeVector) batch(t testing.TB) Batch {
	key := "events/app/2026-03-02T09/20270102T120000.000000000Z-A"
	if v.Doubts {
		key += "_d1"
	}
	b, err := ParseBatch([]byte(key+noGuesses+v.Notes), fmt.Sprint(typePrefix, cmp.Or(v.Version, Version), v.Type))
	declared := b.Rules
	declared.Version = min(declared.Version, Version)
	if err = errors.Join(err, declared.Validate(b.Settings)); err != nil {
		t.Fatal(err)
	}
	return b
}

func spellEvent(e *Event) string {
	if e.Untimed {
		return "untimed"
	}
	text := e.Time.Format(time.RFC3339Nano)
	for i, is := range []bool{e.Unsure, e.Zoneless, e.Continued} {
		if is {
			text += []string{" unsure", " zoneless", " continued"}[i]
		}
	}
	return text
}

// times returns nil for a misfiled batch.
func (v batchVector) times(t *testing.T) (times []string) {
	b, err := ParseBatch([]byte(v.Key), v.Type)
	if err == nil {
		err = b.Each(v.Value, func(e *Event) error {
			times = append(times, fmt.Sprint(e.Time.UnixNano(), e.Untimed, e.Unsure, e.Zoneless, e.Continued))
			return nil
		})
	}
	if errors.Is(err, ErrMisfiled) || errors.Is(err, ErrVersion) {
		return nil
	} else if err != nil {
		t.Fatal(err)
	}
	return times
}

func timeVectors(t testing.TB, version int) []timeVector {
	list := vectorsOf[timeVector](t, fmt.Sprint("times", version))
	for i := range list {
		list[i].Version = cmp.Or(list[i].Version, version)
	}
	return list
}

func TestVectorsOfVersion2(t *testing.T) { checkVectors(t, Version) }
func TestVectorsOfVersion3(t *testing.T) { checkVectors(t, BatchVersion) }

func checkVectors(t *testing.T, version int) {
	var e Event
	for _, v := range timeVectors(t, version) {
		b := v.batch(t)
		for i, line := range v.Lines {
			b.Lead = b.Read(&e, []byte(line), b.Lead)
			if got := spellEvent(&e); got != v.Times[i] {
				t.Errorf("%s has %s, expected %s", line, got, v.Times[i])
			}
		}
	}
	checkBatchVectors(t, version)
}

func TestVectorsOfVersion4(t *testing.T) { checkBatchVectors(t, StoredTimes) }

func checkBatchVectors(t *testing.T, version int) {
	for _, v := range vectorsOf[batchVector](t, fmt.Sprint("batches", version)) {
		if correct := v.times(t) != nil; correct != v.Correct {
			t.Errorf("%s: correct is %v", v.Name, correct)
		}
	}
}

// batchOf files a line, and after it one that shows the next lead.
func batchOf(b *Batch, line string) batchVector {
	var e Event
	next := b.Read(&e, []byte(line), b.Lead)
	if next.set || e.Untimed {
		line += "\nmore"
	}
	b.Hour = e.Time
	v := batchVector{Key: string(b.Key(b.Notes())), Type: b.MediaType(b.Settings), Value: []byte(line + "\n")}
	b.Lead = next
	return v
}

func TestJavaScriptAgreesOnVersion2(t *testing.T) {
	tally.FromCI(t)
	batches, random := vectorsOf[batchVector](t, "batches2"), rand.New(rand.NewPCG(82, 1))
	pieces := strings.Split("0~1~9~13~60~.~,~:~-~+~/~=~Z~T~ PM~ UTC~+05~ 2026~Sept~\"~'~\\~[~ at ~é~\t~\r~\x00~\xff~ ~  ~", "~")
	for _, v := range vectorsOf[timeVector](t, "times2") {
		for round := range 150 {
			b := v.batch(t)
			for _, line := range v.Lines {
				for range min(round, 1+round%2) {
					at := random.IntN(len(line) + 1)
					line = line[:at] + pieces[random.IntN(len(pieces))] + line[min(len(line), at+random.IntN(3)):]
				}
				batches = append(batches, batchOf(&b, line))
			}
		}
	}
	compareWithJavaScript(t, batches)
}

func compareWithJavaScript(t *testing.T, batches []batchVector) {
	var input bytes.Buffer
	for _, v := range batches {
		if err := json.NewEncoder(&input).Encode([]any{v.Key, v.Type, v.Value, v.times(t)}); err != nil {
			t.Fatal(err)
		}
	}
	runNode(t, "testdata/compare2.mjs", &input)
}

func FuzzTimes(f *testing.F) {
	for _, v := range append(timeVectors(f, Version), timeVectors(f, BatchVersion)...) {
		f.Add(v.Lines[0], v.batch(f).Layout)
	}
	f.Fuzz(func(t *testing.T, line, layout string) {
		if line == "" || strings.Contains(line, "\n") || strings.Contains(layout, `"`) {
			return
		}
		for _, version := range []int{Version, BatchVersion} {
			b := timeVector{Version: version}.batch(t)
			b.Layout = layout
			if v := batchOf(&b, line); v.times(t) == nil {
				t.Fatalf("%q is misfiled under %s", line, v.Key)
			}
		}
	})
}

func TestUselessRulesAreRefused(t *testing.T) {
	for _, r := range []Rules{
		{Layout: "2006-01-02"},
		{Layout: "%T"},
		{Layout: "%F %q"},
		{Layout: "%F%"},
		{Year: "26"},
		{Zone: `"`},
		{Layout: "%T", Year: "2026-02-30"},
		{List: strings.Repeat("a", 100), Zone: strings.Repeat("a", 100), Layout: "%F"},
	} {
		r.Version = Version
		if r.Validate(Settings{}) == nil {
			t.Errorf("%+v is accepted", r)
		}
	}
}
