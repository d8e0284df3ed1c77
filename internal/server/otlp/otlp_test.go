package otlp

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/logs/v1"
	logs "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/base"
)

const (
	request = `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},
	"scopeLogs":[{"scope":{"name":"audit","version":"1"},"logRecords":[
	{"timeUnixNano":"1803910953500000000","severityNumber":9,"severityText":"INFO","body":{"stringValue":"line\nBODY"},"future":1,
	 "traceId":"TRACE","attributes":[{"key":"KEY","value":{"intValue":"9007199254740993"}},
	 {"key":"list","value":{"arrayValue":{"values":[{"boolValue":true},{"doubleValue":0.5},{"doubleValue":"NaN"},{"bytesValue":"AQI="},{}]}}},
	 {"key":"user","value":{"kvlistValue":{"values":[{"key":"id","value":{"stringValue":"u-17"}}]}}}]},
	{"observedTimeUnixNano":1803910953000000000}]}]}]}`
	origin = `"resource":{"service.name":"shop"},"scope":{"name":"audit","version":"1"}}` + "\n"
	trace  = "5b8efff798038103d269b633813fc60c"
	lines  = `{"time":"2027-03-01T14:22:33.5Z","severityText":"INFO","severityNumber":9,"body":"line\u000aBODY","attributes":{"KEY":9007199254740993,` +
		`"list":[true,0.5,"NaN","AQI=",null],"user":{"id":"u-17"}},"traceId":"` + trace + `",` + origin +
		`{"time":"2027-03-01T14:22:33Z","observedTime":"2027-03-01T14:22:33Z","@borrowed":"observedTime","body":null,` + origin
)

func convert(request []byte, isJSON bool, limit int) (string, error) {
	text, err := Lines(request, Options{JSON: isJSON, Limit: limit, Reserve: func(int) error { return nil }})
	return string(text), err
}

func inProtobuf(t testing.TB) []byte {
	var data logs.LogsData
	err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal([]byte(strings.Replace(request, "TRACE", "W47/95gDgQPSabYzgT/GDA==", 1)), &data)
	encoded, failed := proto.Marshal(&data)
	if err = errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	return encoded
}

func TestBothEncodingsGiveTheSameLines(t *testing.T) {
	for isJSON, encoded := range map[bool][]byte{true: []byte(strings.Replace(request, "TRACE", strings.ToUpper(trace), 1)), false: inProtobuf(t)} {
		if got, err := convert(encoded, isJSON, 1<<20); got != lines || err != nil {
			t.Errorf("JSON %v gives\n%s%v, expected\n%s", isJSON, got, err, lines)
		}
	}
}

func TestBrokenUnicodeCostsNoRecord(t *testing.T) {
	broken := bytes.Replace(bytes.Replace(inProtobuf(t), []byte("BODY"), []byte("BO\xffY"), 1), []byte("KEY"), []byte("K\xffY"), 1)
	expected := strings.NewReplacer("BODY", "BO\ufffdY", "KEY", "K?Y").Replace(lines)
	if got, err := convert(broken, false, 1<<20); got != expected || err != nil {
		t.Errorf("protobuf gives\n%s%v", got, err)
	}
	got, err := convert([]byte(strings.NewReplacer("BODY", `\ud83d`, "TRACE", trace).Replace(request)), true, 1<<20)
	if got != strings.Replace(lines, "BODY", "\ufffd", 1) || err != nil {
		t.Errorf("JSON gives\n%s%v", got, err)
	}
}

func TestRefusals(t *testing.T) {
	const limit = 1 << 16
	many := func(records int, name string) string {
		return `{"resourceLogs":[{"scopeLogs":[{"scope":{"name":"` + name + `"},"logRecords":[{}` + strings.Repeat(",{}", records) + `]}]}]}`
	}
	for input, expected := range map[string]error{
		`{}`: nil, `{"resourceLogs":[]}`: nil, `{"user":"u-17"}`: base.ErrInvalid, `{"resourceSpans":[{}]}`: base.ErrInvalid, `{"resourceLogs":`: base.ErrInvalid,
		many(2000, ""): base.ErrLimit, many(100, strings.Repeat("x", 1000)): base.ErrLimit,
	} {
		if _, err := convert([]byte(input), true, limit); !errors.Is(err, expected) {
			t.Errorf("%.60s gives %v, expected %v", input, err, expected)
		}
	}
}

func TestAWarningIsAPartialSuccess(t *testing.T) {
	for inJSON, unmarshal := range map[bool]func([]byte, proto.Message) error{true: protojson.Unmarshal, false: proto.Unmarshal} {
		for warning, rejected := range map[string]int{"": 0, `no subject in "usér"`: 0, "refused": 300} {
			var response collector.ExportLogsServiceResponse
			err := unmarshal(Response(rejected, warning, inJSON), &response)
			partial := response.GetPartialSuccess()
			if err != nil || partial.GetErrorMessage() != warning || partial.GetRejectedLogRecords() != int64(rejected) || (partial == nil) != (warning == "") {
				t.Errorf("%q in JSON %v gives %v, %v", warning, inJSON, partial, err)
			}
		}
	}
}

// Lines returns the records of a request, and may change its bytes. Its errors are those of [Parse].
func Lines(request []byte, o Options) ([]byte, error) {
	ctx := context.Background()
	r, err := Parse(ctx, request, o)
	if err != nil || r.Size == 0 {
		return nil, err
	}
	if err := o.Reserve(r.Size); err != nil {
		return nil, err
	}
	text := make([]byte, 0, r.Size)
	err = r.Each(ctx, func(line []byte) error {
		text = append(text, line...)
		return nil
	})
	return text, err
}
