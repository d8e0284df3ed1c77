package otlp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/internal/engine/base"
	"graven/internal/testkit/hostile"
)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// wrap puts content into fields with these numbers, the outermost first.
func wrap(content string, numbers ...protowire.Number) string {
	for _, number := range slices.Backward(numbers) {
		content = string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
	}
	return content
}

// randomProtobuf has fields in any order, more than once, and with any wire type.
func randomProtobuf(r *rand.Rand, of protoreflect.MessageDescriptor, depth int) (b []byte) {
	for range r.IntN(min(depth, of.Fields().Len()+3)) {
		f := of.Fields().Get(r.IntN(of.Fields().Len()))
		n := pick(r, 0, 1, r.Uint64(), math.Float64bits(0.5), math.Float64bits(math.Inf(-1)))
		switch kind := r.IntN(5); {
		case f.Message() != nil && kind > 0:
			b = append(b, wrap(string(randomProtobuf(r, f.Message(), depth-1)), f.Number())...)
		case kind == 0:
			b = protowire.AppendVarint(protowire.AppendTag(b, f.Number(), protowire.VarintType), n)
		case kind == 1:
			b = protowire.AppendFixed64(protowire.AppendTag(b, f.Number(), protowire.Fixed64Type), n)
		case kind == 2:
			b = protowire.AppendFixed32(protowire.AppendTag(b, f.Number(), protowire.Fixed32Type), uint32(n))
		default:
			b = append(b, wrap(pick(r, "", "a", "{", "\"\\\n\x7f\u0085\u00a0Ā😀", "a\xff", "twelve bytes"), f.Number())...)
		}
	}
	return b
}

func randomJSON(r *rand.Rand, of protoreflect.MessageDescriptor, depth int) string {
	var members []string
	snake, count := r.IntN(4) == 0, r.IntN(min(depth, of.Fields().Len()+3))
	if of.Oneofs().Len() > 0 && r.IntN(20) > 0 {
		count = min(count, 1)
	}
	for range count {
		f := of.Fields().Get(r.IntN(of.Fields().Len()))
		name, value := f.JSONName(), randomJSONValue(r, f, depth-1)
		if snake {
			name = f.TextName()
		}
		if r.IntN(20) == 0 {
			name = pick(r, "future", f.TextName(), fmt.Sprintf(`\u%04x%s`, name[0], name[1:]))
		}
		if f.IsList() && r.IntN(100) > 0 {
			value = "[" + pick(r, "", value, value, value+" , "+value) + "]"
		}
		members = append(members, `"`+name+pick(r, `":`, "\" :\n")+value)
	}
	return "{" + strings.Join(members, ",") + pick(r, "}", " }")
}

func randomJSONValue(r *rand.Rand, f protoreflect.FieldDescriptor, depth int) string {
	if r.IntN(40) == 0 {
		return pick(r, strings.Fields(`null null {} [[]] true -1 "+1" "01" 1.5 "NaN" 1e999 4294967296 2147483648 "18446744073709551615" "SEVERITY_NUMBER_WARN"`)...)
	}
	switch f.Kind() {
	case protoreflect.MessageKind:
		return randomJSON(r, f.Message(), depth)
	case protoreflect.StringKind:
		return pick(r, `""`, `"a"`, `"]}\\"`, `"\ud83d\ud83d\ude00\n\/\u0085"`, "\"\xff\xc2\"")
	case protoreflect.BytesKind:
		return pick(r, `""`, `"AQI="`, `"-_8"`, `"\/w"`, `"`+trace+`"`, `"EEE19B7EC3C1B174"`)
	case protoreflect.BoolKind:
		return pick(r, "true", "false")
	}
	return pick(r, "0", "-0", "17", `"17"`, "1e3", `"1.0"`)
}

// agreesWithTheLibrary returns the lines of a request, once they are those of the oracle.
func agreesWithTheLibrary(t *testing.T, request []byte, isJSON bool) string {
	repaired := bytes.Clone(request)
	got, err := convert(repaired, isJSON, 1<<24)
	if errors.Is(err, base.ErrLimit) {
		return ""
	}
	expected, refusal := plainLines(request, isJSON)
	if refusal != nil && !isJSON {
		expected, refusal = plainLines(withValidStrings(repaired, requestType()), false)
	}
	if isJSON && !json.Valid(request) { // protojson overlooks a few errors of syntax
		expected, refusal = "", base.ErrInvalid
	}
	if got != expected || errors.Is(err, base.ErrInvalid) != (refusal != nil) {
		t.Fatalf("%q gives\n%s%v, expected\n%s%v", request, got, err, expected, refusal)
	}
	for line := range strings.Lines(got) {
		if !json.Valid([]byte(line)) || !utf8.ValidString(line) {
			t.Fatalf("%q is not JSON", line)
		}
	}
	return got
}

// withValidStrings encodes a message again, with U+FFFD for the bytes of its strings that are not UTF-8.
func withValidStrings(message []byte, of protoreflect.MessageDescriptor) (out []byte) {
	for {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return append(out, message...)
		}
		encoded := message[:size]
		if known := of.Fields().ByNumber(number); known != nil && kind == protowire.BytesType {
			_, _, head := protowire.ConsumeTag(encoded)
			content, _ := protowire.ConsumeBytes(encoded[head:])
			if known.Message() != nil {
				content = withValidStrings(content, known.Message())
			} else if known.Kind() == protoreflect.StringKind {
				content = []byte(string(bytes.Runes(content)))
			}
			encoded = protowire.AppendBytes(bytes.Clone(encoded[:head]), content)
		}
		out, message = append(out, encoded...), message[size:]
	}
}

func TestGeneratedRequestsAgreeWithTheLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(81, 3))
	for _, isJSON := range []bool{false, true} {
		records := 0
		for range 2000 {
			request := randomProtobuf(r, requestType(), 11)
			if isJSON {
				request = []byte(randomJSON(r, requestType(), 11))
			}
			if len(request) > 0 && r.IntN(8) == 0 {
				request[r.IntN(len(request))] = byte(r.Uint32())
			}
			records += strings.Count(agreesWithTheLibrary(t, request, isJSON), "\n")
		}
		if records < 200 {
			t.Errorf("JSON %v: only %d records were compared", isJSON, records)
		}
	}
}

func FuzzProtobuf(f *testing.F) {
	f.Add(inProtobuf(f))
	f.Fuzz(func(t *testing.T, request []byte) { agreesWithTheLibrary(t, request, false) })
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte(strings.Replace(request, "TRACE", trace, 1)))
	f.Fuzz(func(t *testing.T, request []byte) {
		agreesWithTheLibrary(t, request[:min(len(request), maxNumber)], true)
	})
}

// The transcoder relies on these properties of the messages, which a later version of OTLP could change.
func TestTheSchemaSuitsTheTranscoder(t *testing.T) {
	kinds := strings.Fields("message string bytes bool enum double fixed64 fixed32 int64 int32 uint32")
	messages := []protoreflect.MessageDescriptor{requestType()}
	for n := 0; n < len(messages); n++ {
		of := messages[n]
		for i := range of.Fields().Len() {
			f := of.Fields().Get(i)
			otherList := f.IsList() && f.Message() == nil && of.Name() != "EntityRef"
			if f.Number() >= unusedField || of.Oneofs().Len() > 1 || f.IsMap() || otherList || !slices.Contains(kinds, f.Kind().String()) {
				t.Errorf("%s cannot be transcoded", f.FullName())
			}
			if f.Message() != nil && !slices.Contains(messages, f.Message()) {
				messages = append(messages, f.Message())
			}
		}
	}
}

func TestMemoryIsReservedBeforeItIsTaken(t *testing.T) {
	const size = 128 << 10
	many := func(part string) string { return strings.Repeat(part, size/len(part)) }
	inJSON := func(records string) string {
		return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + records + `]}]}]}`
	}
	resource := wrap(many("a"), 1, 1, 2, 1)
	for name, c := range map[string]struct {
		request  string
		expected error
	}{
		"empty scopes":             {wrap(resource+wrap(many("a"), 3)+many(wrap("", 2)), 1), nil},
		"a resource, some records": {wrap(resource+strings.Repeat(wrap("", 2, 2), 100), 1), nil},
		"a resource, many records": {wrap(resource+many(wrap("", 2, 2)), 1), base.ErrLimit},
		"empty records":            {wrap(many(wrap("", 2)), 1, 2), nil},
		"empty attributes":         {wrap(many(wrap("", 6)), 1, 2, 2), nil},
		"merged arrays":            {wrap(many(wrap("", 5, 5, 1)), 1, 2, 2), nil},
		"keys of entities":         {wrap(many(wrap("", 3)), 1, 1, 3), nil},
		"escapes":                  {wrap(many("\x00"), 1, 2, 2, 5, 1), nil},
		"JSON numbers":             {inJSON(many("0,") + "0"), base.ErrInvalid},
		"JSON records":             {inJSON(many("{},") + "{}"), nil},
		"JSON repeats":             {inJSON("{" + many(`"body":{},"flags":1e1,`) + `"a":0}`), nil},
		"JSON broken Unicode":      {inJSON(`{"eventName":"` + many("\xff") + `","a":[` + many("0,") + `0]}`), nil},
		"JSON of another kind":     {"{" + many(`"a":0,`) + `"a":0}`, base.ErrInvalid},
	} {
		request, reserved := []byte(c.request), 0
		var err error
		taken := hostile.Allocated(func() {
			var r *Request
			r, err = Parse(t.Context(), request, Options{JSON: request[0] == '{', Limit: 64 << 20, Reserve: func(n int) error {
				reserved += n
				return nil
			}})
			if err == nil {
				err = r.Each(t.Context(), func([]byte) error { return nil })
			}
		})
		if !errors.Is(err, c.expected) || int(taken) > reserved+size || reserved > 7*len(request) {
			t.Errorf("%s: %d bytes reserve %d and take %d: %v", name, len(request), reserved, taken, err)
		}
	}
}

func TestWorkEndsWithTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := Options{Limit: 64 << 20, Reserve: func(int) error { return nil }}
	r, err := Parse(ctx, []byte(wrap(strings.Repeat(wrap("\x18\x01", 2, 5), 10_000), 1, 2)), o)
	if err != nil {
		t.Fatal(err)
	}
	added := 0
	err = r.Each(ctx, func(line []byte) error {
		cancel()
		added++
		if string(line) != `{"body":1}`+"\n" {
			t.Errorf("a line is %q", line)
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) || added > 1024 {
		t.Errorf("%d lines, %v", added, err)
	}
	for isJSON, encoded := range map[bool][]byte{true: []byte(request), false: inProtobuf(t)} {
		o.JSON = isJSON
		if _, err := Parse(ctx, encoded, o); !errors.Is(err, context.Canceled) {
			t.Errorf("JSON %v: %v", isJSON, err)
		}
	}
}
