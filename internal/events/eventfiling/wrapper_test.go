package eventfiling

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record/events"
)

// withEvents replaces <a> and <b> by events.
var withEvents = strings.NewReplacer(
	"<a>", `{"time":"2026-03-02T09:58:00Z","user":"u-17"}`, "<b>", `{"time":"2026-03-02T10:01:00Z","note":"}{[\"","n":[{}]}`,
).Replace

func streamWithList(field string) *events.Stream {
	return &events.Stream{Name: "app", Rules: events.Rules{Version: 2, List: field}}
}

// splitBothWays returns the events of an input, which must be the same in memory and from a slow reader.
func splitBothWays(t *testing.T, stream *events.Stream, input string) string {
	t.Helper()
	var whole, slow strings.Builder
	_ = SplitterFor(stream).Text([]byte(input), writeLineTo(&whole)) // neither the input nor the output can fail
	_ = SplitterFor(stream).Split(iotest.OneByteReader(strings.NewReader(input)), writeLineTo(&slow))
	if whole.String() != slow.String() {
		t.Errorf("%q gives %q in memory, and %q from a reader", input, whole.String(), slow.String())
	}
	return strings.TrimSuffix(whole.String(), "\n")
}

func indented(document string) string {
	var out bytes.Buffer
	if json.Indent(&out, []byte(document), "", "  ") != nil {
		return document
	}
	return out.String()
}

func TestWrappersAndJoinedObjects(t *testing.T) {
	const both, same = "<a>\n<b>", "same"
	for _, c := range []struct{ field, input, expected string }{
		{"", `{"Records":[<a>,<b>]}`, both},
		{"", "{\"Records\": [<a>\n,<b>]}", both},
		{"", `{"Records":[]}`, ""},
		{"", `{"records":[<a>]}{"records":[<b>]}`, both},
		{"", `{"@odata.context":"c","value":[{"id":1}],"@odata.nextLink":"n"}`, `{"id":1}`},
		{"", `{"kind":"admin#reports#activities","etag":"e","items":[<a>,<b>],"nextPageToken":"t"}`, both},
		{"", `{"kind":"EventList","apiVersion":"v1","metadata":{},"items":[<a>,<b>]}`, both},
		{"", `{"events":[<a>,<b>],"searchedLogStreams":[],"nextToken":"t"}`, both},
		{"", `{"owner":"1","logEvents":[{"id":"7"}],"logGroup":"g"}`, `{"id":"7","@wrapper":{"owner":"1","logGroup":"g"}}`},
		{"", `{"items":[{"sku":1},{"sku":2}]}`, same},
		{"", `{"items":[]}`, same},
		{"", `{"Records":[1,2]}`, same},
		{"", `{"user":"ann","Records":[<a>,<b>]}`, same},
		{"", `{"Records":[<a>,<b>],"owner":"ann"}`, same},
		{"", `{"Records":[<a>],"Records":[<b>]}`, same},
		{"", `{"Records":[<a>,<b>]} and text`, same},
		{"", `{"Records":[<a>,{"ti`, same},
		{"-", `{"Records":[<a>,<b>]}`, same},
		{"rows", `{"rows":[<a>,<b>]}`, both},
		{"rows", `{"rows":[{"n":1},{},7],"by":"ann"}`, `{"n":1,"@wrapper":{"by":"ann"}}` + "\n{}\n7\n" + `{"@wrapper":{"by":"ann"}}`},
		{"rows", `{"rows":[],"by":"ann"}`, `{"@wrapper":{"by":"ann"}}`},
		{"rows", `{"rows":7,"other":[1]}`, same},
		{"hits.hits", `{"took":1,"hits":{"total":1,"hits":[{"n":1}]}}`, `{"n":1,"@wrapper":{"took":1,"hits.total":1}}`},
		{"", "<a><b>", both},
		{"", "text\n<a>, <b>\x00", "text\n" + both},
		{"", `<a><b>{"cut`, both + "\n" + `{"cut`},
		{"", "<a>\r{cut", "<a>\n{cut"},
		{"", "<a> {text}", same},
		{"", "{\"cut\":\n<a>\n<b>", same},
		{"", "text\n{\n\"dump\": 1\n}", same},
	} {
		input, expected := withEvents(c.input), withEvents(c.expected)
		if expected == same {
			expected = input
		}
		for _, form := range []string{input, indented(input)} {
			if got := splitBothWays(t, streamWithList(c.field), form); got != expected {
				t.Errorf("%s with the field %q gives\n%s", form, c.field, got)
			}
		}
	}
}

func TestAStreamThatReadsFromTheWrapperKeepsIt(t *testing.T) {
	input := withEvents(`{"Records":[<a>]}`)
	stream := streamWithList("")
	stream.SubjectField = "Records.user"
	if got := splitBothWays(t, stream, input); got != input {
		t.Errorf("the event is %s", got)
	}
}

func TestGeneratedInputsGiveTheirEvents(t *testing.T) {
	r := rand.New(rand.NewPCG(82, 1))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	for range 500 {
		var input strings.Builder
		var expected []string
		for range 1 + r.IntN(4) {
			var group []string
			for range 1 + r.IntN(3) {
				group = append(group, fmt.Sprintf(`{"n":%d,"v":%s}`, r.Int(), pick(`"\\"`, `"\"}{"`, `[{"a":null},{}]`, `-1.5E+3`, `{"Records":[{}]}`, `true`)))
			}
			list := "[" + strings.Join(group, ",") + "]"
			part := pick(list, `{"Records":`+list+`}`, `{"records":`+list+`,"nextLink":"]"}`, strings.Join(group, pick("", " ", "\n")))
			input.WriteString(pick(part, indented(part)) + pick("\n", "\r\n", "\n\n"))
			expected = append(expected, group...)
		}
		if got := splitBothWays(t, streamWithList(""), input.String()); got != strings.Join(expected, "\n") {
			t.Fatalf("%s gives\n%s", input.String(), got)
		}
	}
}

func TestAListMayBeLongerThanAnEvent(t *testing.T) {
	event := `{"text":"` + strings.Repeat("x", 1<<20) + `"}`
	const count = events.MaxEvent>>20 + 2
	list := strings.Repeat(event+",", count-1) + event
	for input, last := range map[string]string{
		`{"Records":[` + list + "],\n\"by\": \"ann\"}\ntext": `{"@wrapper":{"by":"ann"}}` + "\ntext\n",
		list: "",
	} {
		got, err := eventsIn(strings.NewReader(input))
		if err != nil || got != strings.Repeat(event+"\n", count)+last {
			t.Errorf("%.20q gives %d events: %v", input, strings.Count(got, "\n"), err)
		}
	}
}

func TestADoubtfulWrapperNamesASettingThatWorks(t *testing.T) {
	warnings := func(field, line string) string {
		stream := streamWithList(field)
		f := NewFiler(stream, time.Unix(1.8e9, 0))
		f.Add([]byte(withEvents(line)))
		return strings.Join(notice.Texts(f.Warnings(stream)), "\n")
	}
	for line, field := range map[string]string{
		`{"account":"1","Records":[<a>,<b>]}`:                          "Records",
		`{"time":"2026-03-03T00:00:00Z","audit":[<a>,<b>]}`:            "audit",
		`{"took":1,"hits":{"hits":[{"_source":<a>},{"_source":<b>}]}}`: "hits.hits",
		`{"time":"2026-03-03T00:00:00Z","items":[{"n":1},{"n":2}]}`:    "",
		`{"text":"[{},{}]"}`: "",
	} {
		_, advised, _ := strings.Cut(warnings("", line), "--list-field ")
		advised, _, _ = strings.Cut(advised, `"`)
		if advised != field || strings.Contains(warnings("-", line), "--list-field") {
			t.Errorf("%s: expected the field %q in %q", line, field, warnings("", line))
		}
		if got := splitBothWays(t, streamWithList(field), withEvents(line)); field != "" && strings.Count(got, "\n") != 1 {
			t.Errorf("with the field %q, the events are %s", field, got)
		}
	}
}
