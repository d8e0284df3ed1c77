package otlp

// This file is the oracle: it decodes a whole request with the protobuf library, and then writes its lines.

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	logs "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"graven/internal/format/record"
)

func plainLines(request []byte, isJSON bool) (string, error) {
	data := &logs.LogsData{}
	if err := decode(request, isJSON, data); err != nil {
		return "", err
	}
	w := &plainWriter{fromJSON: isJSON}
	for _, resource := range data.GetResourceLogs() {
		for _, scope := range resource.GetScopeLogs() {
			for _, r := range scope.GetLogRecords() {
				w.record(r, originOf(resource, scope))
			}
		}
	}
	return string(w.text), nil
}

func decode(request []byte, isJSON bool, data *logs.LogsData) error {
	if !isJSON {
		return proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(request, data)
	}
	options := protojson.UnmarshalOptions{DiscardUnknown: true}
	err := options.Unmarshal(request, data)
	if err != nil && json.Valid(request) { // protojson refuses broken Unicode, which encoding/json replaces
		var document any
		d := json.NewDecoder(bytes.NewReader(request))
		d.UseNumber()
		_ = d.Decode(&document) // it is valid
		again, _ := json.Marshal(document)
		err = options.Unmarshal(again, data)
	}
	if err == nil && len(data.GetResourceLogs()) == 0 {
		return checkEmpty(request)
	}
	return err
}

// checkEmpty refuses other JSON, which would be acknowledged although all its members are unknown and dropped.
func checkEmpty(request []byte) error {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(request, &members) // it is an object
	for name := range members {
		if name != "resourceLogs" && name != "resource_logs" {
			return fmt.Errorf("it has the member %.80q, but no resourceLogs", name)
		}
	}
	return nil
}

// plainWriter appends JSON.
type plainWriter struct {
	text     []byte
	fromJSON bool
}

// name begins a member.
func (w *plainWriter) name(name string) {
	if n := len(w.text); n == 0 || w.text[n-1] != '{' {
		w.text = append(w.text, ',')
	}
	w.text = append(record.AppendString(w.text, name), ':')
}

func (w *plainWriter) string(name, value string) {
	if value != "" {
		w.name(name)
		w.text = record.AppendString(w.text, value)
	}
}

func (w *plainWriter) number(name string, value int64) {
	if value != 0 {
		w.name(name)
		w.text = strconv.AppendInt(w.text, value, 10)
	}
}

func (w *plainWriter) time(name string, nanos uint64) {
	if nanos != 0 {
		w.string(name, time.Unix(int64(nanos/1e9), int64(nanos%1e9)).UTC().Format(time.RFC3339Nano))
	}
}

// id writes a trace's or a span's. OTLP's JSON has them in hexadecimal, which protojson has read as base64.
func (w *plainWriter) id(name string, id []byte, size int) {
	if w.fromJSON && len(id) == size*3/2 {
		w.string(name, strings.ToLower(base64.StdEncoding.EncodeToString(id)))
	} else {
		w.string(name, hex.EncodeToString(id))
	}
}

func (w *plainWriter) attributes(name string, list []*common.KeyValue) {
	if len(list) > 0 {
		w.name(name)
		w.object(list)
	}
}

func (w *plainWriter) object(list []*common.KeyValue) {
	w.text = append(w.text, '{')
	for _, member := range list {
		w.name(member.GetKey())
		w.value(member.GetValue())
	}
	w.text = append(w.text, '}')
}

func (w *plainWriter) value(v *common.AnyValue) {
	switch v := v.GetValue().(type) {
	case *common.AnyValue_StringValue:
		w.text = record.AppendString(w.text, v.StringValue)
	case *common.AnyValue_BoolValue:
		w.text = strconv.AppendBool(w.text, v.BoolValue)
	case *common.AnyValue_IntValue:
		w.text = strconv.AppendInt(w.text, v.IntValue, 10)
	case *common.AnyValue_DoubleValue:
		w.double(v.DoubleValue)
	case *common.AnyValue_BytesValue:
		w.text = record.AppendString(w.text, base64.StdEncoding.EncodeToString(v.BytesValue))
	case *common.AnyValue_KvlistValue:
		w.object(v.KvlistValue.GetValues())
	case *common.AnyValue_ArrayValue:
		w.text = append(w.text, '[')
		for i, element := range v.ArrayValue.GetValues() {
			if i > 0 {
				w.text = append(w.text, ',')
			}
			w.value(element)
		}
		w.text = append(w.text, ']')
	default:
		w.text = append(w.text, "null"...)
	}
}

func (w *plainWriter) double(f float64) {
	switch size := math.Abs(f); {
	case math.IsNaN(f) || math.IsInf(f, 0):
		w.text = record.AppendString(w.text, strconv.FormatFloat(f, 'g', -1, 64))
	case size != 0 && (size < 1e-6 || size >= 1e21):
		w.text = strconv.AppendFloat(w.text, f, 'e', -1, 64)
	default:
		w.text = strconv.AppendFloat(w.text, f, 'f', -1, 64)
	}
}

// originOf returns the members that all records of a scope share, each after a comma.
func originOf(resource *logs.ResourceLogs, of *logs.ScopeLogs) []byte {
	var origin plainWriter
	origin.attributes("resource", resource.GetResource().GetAttributes())
	origin.string("schemaUrl", cmp.Or(of.GetSchemaUrl(), resource.GetSchemaUrl()))
	scope := plainWriter{text: []byte("{")}
	scope.string("name", of.GetScope().GetName())
	scope.string("version", of.GetScope().GetVersion())
	if scope.attributes("attributes", of.GetScope().GetAttributes()); len(scope.text) > 1 {
		origin.name("scope")
		origin.text = append(append(origin.text, scope.text...), '}')
	}
	return origin.text
}

func (w *plainWriter) record(r *logs.LogRecord, origin []byte) {
	w.text = append(w.text, '{')
	w.time("time", cmp.Or(r.GetTimeUnixNano(), r.GetObservedTimeUnixNano()))
	w.time("observedTime", r.GetObservedTimeUnixNano())
	if r.GetTimeUnixNano() == 0 && r.GetObservedTimeUnixNano() != 0 {
		w.string("@borrowed", "observedTime")
	}
	w.string("severityText", r.GetSeverityText())
	w.number("severityNumber", int64(r.GetSeverityNumber()))
	w.string("eventName", r.GetEventName())
	w.name("body")
	w.value(r.GetBody())
	w.attributes("attributes", r.GetAttributes())
	w.id("traceId", r.GetTraceId(), 16)
	w.id("spanId", r.GetSpanId(), 8)
	w.number("flags", int64(r.GetFlags()))
	w.number("droppedAttributesCount", int64(r.GetDroppedAttributesCount()))
	w.text = append(append(w.text, origin...), '}', '\n')
}
