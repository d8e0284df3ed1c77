package eventlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record/events"
	"graven/internal/testkit/hostile"
)

func TestShortEventsAreFoundInOrderAndInLittleMemory(t *testing.T) {
	f := newFixture(t)
	f.open(nil)
	var lines []string
	for i := range 200_000 {
		lines = append(lines, fmt.Sprint(i%997))
	}
	lines[0], lines[1] = strings.Repeat("a", 200<<10), strings.Repeat("b", 100<<10) // the first batch has one match
	f.Must(f.commit(f.file(lines...)...))
	search, _ := events.NewSearch(events.Query{Stream: "app"})
	from, err := eventlog.Local(f.Vault.View())
	f.Must(err)
	var tally events.Tally
	found := 0
	taken := hostile.Allocated(func() {
		tally, err = eventsearch.Search(t.Context(), from, search, func(m *eventsearch.Match) error {
			if string(m.Line) != lines[found] || m.Seq == 0 {
				return fmt.Errorf("match %d is %.40q", found, m.Line)
			}
			found++
			return nil
		})
	})
	if err != nil || found != len(lines) || tally.Matches != uint64(found) || taken > 40<<20 {
		t.Errorf("%d matches take %d bytes: %+v, %v", found, taken, tally, err)
	}
}

func TestZstdTakesItsWindowOnlyForMuchData(t *testing.T) {
	for _, size := range []int{10, 300 << 10, 2 << 20, 3 << 20} {
		for name, text := range hostile.Patterns(size, "«a»", "«event #\n»") {
			var packed bytes.Buffer
			w, _ := zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
			_, _ = w.Write(text) // a buffer takes everything
			_, _ = w.Flush(), w.Close()
			packed.Bytes()[5] = (25 - 10) << 3 // a window of 2^25 bytes (RFC 8878, 3.1.1.1.2)
			var got []byte
			var err error
			taken := hostile.Allocated(func() {
				var plain io.Reader
				if plain, err = eventlog.Decompress(eventlog.Arrived{Reader: &packed}); err == nil {
					got, err = io.ReadAll(plain)
				}
			})
			if err != nil || !bytes.Equal(got, text) || taken > int64(32*size+4<<20) {
				t.Errorf("%q of %d bytes gives %d, and takes %d: %v", name, len(text), len(got), taken, err)
			}
		}
	}
}

// Whatever an input is, its events make batches that a verifier accepts, and none is lost on the way.
func FuzzInput(f *testing.F) {
	const event = `{"time":"2027-03-01T14:00:00Z","user":["ann",7]}`
	for _, text := range []string{event + "\ntext\r\n", "[" + event + ",\n{\n}]", `{"kind":"EventList","items":[` + event + `,1]}`, "\xef\xbb\xbf{}\r{}", "a\n\n\x00b", "<?xml ?><Events><Event><System a='\n'/><![CDATA[\n]]></Event></Events>", `{"kind":"EventList","user":"u","items":[{},1]}`, `{"owner":"o","logEvents":[` + event + `]}{"a":[{},{}]}`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		stream := &events.Stream{Name: "app", Settings: events.Settings{SubjectField: "user"}, Rules: events.Rules{Version: events.Version}}
		filer := eventfiling.NewFiler(stream, time.Unix(1e9, 0))
		var split, direct, stored []string
		err := eventfiling.SplitterFor(stream).Split(bytes.NewReader(text), func(line []byte) error {
			filer.Add(line)
			split = append(split, string(line))
			return nil
		})
		_ = eventfiling.SplitterFor(stream).Text(text, func(line []byte) error { // it has only the errors of this function
			direct = append(direct, string(line))
			return nil
		})
		if !slices.Equal(split, direct) {
			t.Fatalf("in memory it is %q, expected %q", direct, split)
		}
		search, _ := events.NewSearch(events.Query{Stream: "app"})
		for _, b := range filer.Finish() {
			err = errors.Join(err, search.Scan(b.Key, b.Type, b.Value, &events.Tally{}, func(e *events.Event) error {
				stored = append(stored, string(e.Line))
				return nil
			}))
		}
		slices.Sort(split)
		slices.Sort(stored)
		if err != nil || !slices.Equal(split, stored) {
			t.Fatalf("the batches have %q, expected %q: %v", stored, split, err)
		}
	})
}
