package eventfiling

import (
	"strings"
	"testing"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record/events"
)

func fileInput(t *testing.T, stream *events.Stream, input string) *Filer {
	t.Helper()
	f := NewFiler(stream, time.Unix(1.8e9, 0))
	if err := SplitterFor(stream).Split(strings.NewReader(input), func(line []byte) error { f.Add(line); return nil }); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestUnwrappedEventsKeepTheirSubject(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for _, c := range []struct {
		field, input string // each capital A is data of ann, and each B of bob
		events       int
	}{
		{"user", `{"user":"ann","rows":[{"n":"A"},{"n":"A"}]}`, 2},
		{"user", `{"rows":[{"n":"A","user":null},{},"A",["A"]],"user":"ann"}`, 3},
		{"user", `{"user":"ann","note":"A` + long[:500] + `","rows":[{"n":"A"}]}`, 2},
		{"user", `{"user":"ann","rows":[{"n":"A"},{"n":"B","user":"bob"}]}`, 2},
		{"user", `{"user":"ann","note":"A","rows":[]}`, 1},
		{"user", `{"user":"ann","kind":"EventList","items":[{"n":"A"}]}`, 1},
		{"by.id", `{"by":{"id":"ann"},"rows":[{"n":"A","by":{"app":1}}]}`, 1},
		{"@wrapper.user", `{"user":"ann","note":"` + long[:500] + `","rows":[{"n":"A"}]}`, 2},
		{"rows.user", `{"rows":[{"user":"ann","n":"A"},{"user":"bob","n":"B"},[{"user":"bob","n":"B"}]]}`, 3},
		{"user", `{"user":"ann","rows":[` + strings.Repeat(`{"A":"`+long+`"},`, 17) + `{"n":"A"}]}`, 18},
	} {
		stream := streamWithList("rows")
		stream.SubjectField = c.field
		f, found := fileInput(t, stream, c.input), 0
		for _, b := range f.Finish() {
			found += strings.Count(string(b.Value), strings.ToUpper((b.Subject + "?")[:1]))
		}
		all := strings.Count(c.input, "A") + strings.Count(c.input, "B")
		if found != all || f.Events != c.events || f.Unattributed > 0 {
			t.Errorf("%.90s by %s: %d of %d values are under their subject: %+v", c.input, c.field, found, all, f.Counts)
		}
	}
}

func TestUnwrappedEventsKeepTheirTime(t *testing.T) {
	times := strings.NewReplacer("<9>", `"2026-03-02T09:00:00Z"`, "<10>", `"2026-03-02T10:00:00Z"`)
	for field, input := range map[string]string{
		"":        `{"rows":[{"n":1},{"ts":<10>}],"by":1,"time":<9>}`,
		"meta.at": `{"meta":{"at":<9>},"rows":[{"n":1},{"meta":{"at":<10>}}]}`,
		"rows.at": `{"rows":[{"at":<9>},{"at":<10>}]}`,
	} {
		stream := streamWithList("rows")
		stream.TimeField = field
		var hours string
		for _, b := range fileInput(t, stream, times.Replace(input)).Finish() {
			hours += strings.Split(string(b.Key), "/")[2] + " "
		}
		if hours != "2026-03-02T09 2026-03-02T10 " {
			t.Errorf("%s is filed under %s", input, hours)
		}
	}
}

func TestVersion1KeepsWrappers(t *testing.T) {
	stream := &events.Stream{Name: "app"}
	for list, input := range map[string]string{
		"Records": `{"Records":[<a>,<b>]}`, "value": `{"@odata.context":"c","value":[{"id":1}]}`, "logEvents": `{"owner":"1","logEvents":[<a>]}`,
	} {
		input = withEvents(input)
		warnings := strings.Join(notice.Texts(fileInput(t, stream, input).Warnings(stream)), "\n")
		if got := splitBothWays(t, stream, indented(input)); got != input || !strings.Contains(warnings, "events set app --list-field "+list) {
			t.Errorf("%s gives %s, with the warnings %s", input, got, warnings)
		}
	}
	if got := splitBothWays(t, stream, withEvents(`{"kind":"EventList","by":1,"items":[<a>,<b>]}`)); got != withEvents("<a>\n<b>") {
		t.Errorf("the list of Kubernetes gives %s", got)
	}
}
