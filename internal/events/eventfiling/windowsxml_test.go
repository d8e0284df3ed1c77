package eventfiling

import (
	"encoding/xml"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/record/events"
)

// windowsEvent has a "|" wherever it may be indented.
func writeLineTo(lines *strings.Builder) func([]byte) error {
	return func(line []byte) error {
		lines.Write(line)
		return lines.WriteByte('\n')
	}
}

func eventsIn(from io.Reader) (string, error) {
	var lines strings.Builder
	err := SplitterFor(streamWithList("")).Split(from, writeLineTo(&lines))
	return lines.String(), err
}

func windowsEvent(data string) string {
	return `<Event xmlns='urn:e'>|<System>|<EventID>4</EventID>|<TimeCreated SystemTime='2026-03-02T09:58:00.1234567Z'/>|</System>|` +
		`<EventData>|<Data Name="a>b">` + data + `</Data>|</EventData>|</Event>`
}

func TestWindowsEventsEqualThoseOfAParser(t *testing.T) {
	type parsed struct {
		Data string `xml:"EventData>Data"`
	}
	r, stream := rand.New(rand.NewPCG(3, 1)), streamWithList("")
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	for range 200 {
		list := ""
		for range 1 + r.IntN(4) {
			list += windowsEvent(pick("it's", "a\r\n\tb\n\n", "\n", "<![CDATA[</Event>\n]]>\n", "<!--</Event>\n-->", "<Event>x</Event><Event/>")) + "|"
		}
		list = strings.ReplaceAll(list, "|", pick("", "\n", "\r\n  "))
		document := pick("", `<?xml version="1.0"?>`, "<?xml version=\"1.0\"?>\r\n") + "<Events>" + pick("", "\n ") + list + "</Events>"
		var expected struct{ Event []parsed }
		if err := xml.Unmarshal([]byte(document), &expected); err != nil {
			t.Fatal(err)
		}
		input := pick(list, document, byteOrderMark+document+"\r\n")
		var got []parsed
		for line := range strings.Lines(splitBothWays(t, stream, input)) {
			var e parsed
			if err := xml.Unmarshal([]byte(line), &e); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			got = append(got, e)
		}
		if f := fileInput(t, stream, input); !slices.Equal(got, expected.Event) || f.Untimed > 0 {
			t.Fatalf("%q gives %q: %+v", input, got, f.Counts)
		}
	}
}

func TestWindowsEventsAmongOtherText(t *testing.T) {
	e, stream := strings.ReplaceAll(windowsEvent("x"), "|", ""), streamWithList("")
	for input, expected := range map[string]string{
		"text\n" + e + e + "\n<38>more":              "text\n" + e + "\n" + e + "\n<38>more",
		e[:60] + "\n" + e + e[:40] + "\ntext":        e[:60] + "\n" + e + "\n" + e[:40] + "\ntext",
		`<Events by="ann">` + e + "</Events>":        `<Events by="ann">` + "\n" + e,
		"<?xml ?>\n<Events>\n<Event a>\n</Events>\n": "<?xml ?>\n<Events>\n<Event a>\n</Events>",
	} {
		if got := splitBothWays(t, stream, input); got != expected {
			t.Errorf("%q gives %q", input, got)
		}
	}
	saved := "<Events>" + e + e + "</Events>"
	if got := splitBothWays(t, &events.Stream{}, saved); got != saved {
		t.Errorf("version 1 gives %q", got)
	}
	var followed strings.Builder
	if err := SplitterFor(stream).Lines([]byte(saved+"\r\n"), writeLineTo(&followed)); err != nil || followed.String() != e+"\n"+e+"\n" {
		t.Errorf("a followed line gives %q: %v", followed.String(), err)
	}
	long := strings.Replace(e, ">x<", ">"+strings.Repeat("x", 1<<20)+"<", 1)
	if got, err := eventsIn(strings.NewReader("<Events>" + strings.Repeat(long, 17) + "</Events>")); err != nil || got != strings.Repeat(long+"\n", 17) {
		t.Errorf("a long line gives %d events: %v", strings.Count(got, "\n"), err)
	}
}
