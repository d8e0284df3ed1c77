package otlp

import (
	"bytes"
	"encoding/base64"
	"math"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// maxNumber bounds the text of a number. The exact decimal form of any double is shorter.
const maxNumber = 2048

// scalar writes a field that is not a message, and reports whether the value suits it.
func (t *transcoder) scalar(f protoreflect.FieldDescriptor, value []byte) bool {
	switch kind, quoted := f.Kind(), value[0] == '"'; {
	case kind == protoreflect.StringKind, kind == protoreflect.BytesKind:
		return quoted && t.text(f, value)
	case kind == protoreflect.BoolKind:
		t.number(f, protowire.EncodeBool(value[0] == 't'))
		return value[0] == 't' || value[0] == 'f'
	case kind == protoreflect.EnumKind && quoted:
		if known := f.Enum().Values().ByName(protoreflect.Name(unquote(value))); known != nil {
			t.number(f, uint64(known.Number()))
		}
		return true
	case len(value) > maxNumber:
		return false
	}
	bits, ok := parseNumber(f.Kind(), value)
	t.number(f, bits)
	return ok
}

func (t *transcoder) text(f protoreflect.FieldDescriptor, quoted []byte) bool {
	var err error
	start := t.begin(f)
	if f.Kind() == protoreflect.StringKind {
		t.out, _ = jsontext.AppendUnquote(t.out, quoted) // broken Unicode becomes U+FFFD
	} else {
		text := unquote(quoted)
		t.out, err = encodingOf(text).AppendDecode(t.out, text)
	}
	setLength(t.out[start:])
	return err == nil
}

func encodingOf(text []byte) *base64.Encoding {
	switch forURL, padded := bytes.ContainsAny(text, "-_"), len(text)%4 == 0; {
	case forURL && padded:
		return base64.URLEncoding
	case forURL:
		return base64.RawURLEncoding
	case padded:
		return base64.StdEncoding
	}
	return base64.RawStdEncoding
}

func (t *transcoder) number(f protoreflect.FieldDescriptor, bits uint64) {
	switch f.Kind() {
	case protoreflect.Fixed64Kind, protoreflect.DoubleKind:
		t.out = protowire.AppendFixed64(protowire.AppendTag(t.out, f.Number(), protowire.Fixed64Type), bits)
	case protoreflect.Fixed32Kind:
		t.out = protowire.AppendFixed32(protowire.AppendTag(t.out, f.Number(), protowire.Fixed32Type), uint32(bits))
	default:
		t.out = protowire.AppendVarint(protowire.AppendTag(t.out, f.Number(), protowire.VarintType), bits)
	}
}

// parseNumber returns the bits of a number on the wire. It leaves rare spellings, such as "1e3" for an integer, to protojson.
func parseNumber(kind protoreflect.Kind, value []byte) (bits uint64, ok bool) {
	switch kind {
	case protoreflect.DoubleKind:
		f, ok := parseDouble(value)
		return math.Float64bits(f), ok
	case protoreflect.Fixed64Kind:
		if n, plain := plainInteger(value); plain {
			return uint64(n), n >= 0
		}
		var v wrapperspb.UInt64Value
		err := protojson.Unmarshal(value, &v)
		return v.GetValue(), err == nil
	case protoreflect.Int64Kind:
		return parseInteger(value, math.MinInt64, math.MaxInt64)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return parseInteger(value, 0, math.MaxUint32)
	}
	return parseInteger(value, math.MinInt32, math.MaxInt32)
}

func parseDouble(value []byte) (float64, bool) {
	if value[0] != '"' {
		f, err := strconv.ParseFloat(string(value), 64)
		return f, err == nil
	}
	var v wrapperspb.DoubleValue
	err := protojson.Unmarshal(value, &v)
	return v.GetValue(), err == nil
}

func parseInteger(value []byte, least, most int64) (bits uint64, ok bool) {
	n, ok := plainInteger(value)
	if !ok {
		var v wrapperspb.Int64Value
		ok = protojson.Unmarshal(value, &v) == nil
		n = v.GetValue()
	}
	return uint64(n), ok && n >= least && n <= most
}

// plainInteger reads an integer in its shortest spelling, with or without quotes.
func plainInteger(value []byte) (int64, bool) {
	var shortest [20]byte
	digits := bytes.Trim(value, `"`)
	n, err := strconv.ParseInt(string(digits), 10, 64)
	return n, err == nil && bytes.Equal(strconv.AppendInt(shortest[:0], n, 10), digits)
}
