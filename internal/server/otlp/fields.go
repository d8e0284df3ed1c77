package otlp

import (
	"context"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

// A tag is a field's number and its wire type. A known number with another type is an unknown field.
type tag uint64

const (
	varint    = tag(protowire.VarintType)
	fixed32   = tag(protowire.Fixed32Type)
	fixed64   = tag(protowire.Fixed64Type)
	delimited = tag(protowire.BytesType)
)

// The fields of logs.proto, common.proto and resource.proto that reach a line.
const (
	listItems = 1<<3 | delimited // of LogsData, Resource, ArrayValue and KeyValueList

	// ResourceLogs and ScopeLogs have the same layout.
	groupOrigin = 1<<3 | delimited
	groupItems  = 2<<3 | delimited
	groupSchema = 3<<3 | delimited

	scopeName       = 1<<3 | delimited
	scopeVersion    = 2<<3 | delimited
	scopeAttributes = 3<<3 | delimited

	recordTime         = 1<<3 | fixed64
	recordSeverity     = 2<<3 | varint
	recordSeverityText = 3<<3 | delimited
	recordBody         = 5<<3 | delimited
	recordAttributes   = 6<<3 | delimited
	recordDropped      = 7<<3 | varint
	recordFlags        = 8<<3 | fixed32
	recordTrace        = 9<<3 | delimited
	recordSpan         = 10<<3 | delimited
	recordObserved     = 11<<3 | fixed64
	recordEventName    = 12<<3 | delimited

	pairKey   = 1<<3 | delimited
	pairValue = 2<<3 | delimited

	valueString = 1<<3 | delimited
	valueBool   = 2<<3 | varint
	valueInt    = 3<<3 | varint
	valueDouble = 4<<3 | fixed64
	valueArray  = 5<<3 | delimited
	valuePairs  = 6<<3 | delimited
	valueBytes  = 7<<3 | delimited
	valueIndex  = 8<<3 | varint // only profiles use it
)

// field is one of an encoded message. Its wire type says whether it has a number or bytes.
type field struct {
	tag    tag
	number uint64
	bytes  []byte
}

// readField returns the first field of a message, and its size, which is negative if it is malformed.
func readField(message []byte) (f field, size int) {
	number, kind, head := protowire.ConsumeTag(message)
	if head < 0 || !number.IsValid() {
		return f, -1
	}
	f.tag = tag(protowire.EncodeTag(number, kind))
	switch rest := message[head:]; kind {
	case protowire.BytesType:
		f.bytes, size = protowire.ConsumeBytes(rest)
	case protowire.VarintType:
		f.number, size = protowire.ConsumeVarint(rest)
	case protowire.Fixed64Type:
		f.number, size = protowire.ConsumeFixed64(rest)
	case protowire.Fixed32Type:
		var short uint32
		short, size = protowire.ConsumeFixed32(rest)
		f.number = uint64(short)
	default:
		size = protowire.ConsumeFieldValue(number, kind, rest)
	}
	if size < 0 {
		return f, -1
	}
	return f, head + size
}

// pass is one reading of a request. All its loops end once it has an error.
type pass struct {
	ctx   context.Context
	steps uint
	err   error
}

func (p *pass) running() bool {
	if p.steps%1024 == 0 && p.err == nil {
		p.err = p.ctx.Err()
	}
	p.steps++
	return p.err == nil
}

// fields yields those of a well-formed message.
func (p *pass) fields(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for rest := message; len(rest) > 0 && p.running(); {
			f, size := readField(rest)
			if !yield(f) {
				return
			}
			rest = rest[size:]
		}
	}
}

// all yields the bytes of the fields with a tag.
func (p *pass) all(message []byte, wanted tag) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f := range p.fields(message) {
			if f.tag == wanted && !yield(f.bytes) {
				return
			}
		}
	}
}

// last returns the bytes of the last field with a tag, or otherwise if there is none.
func (p *pass) last(message []byte, wanted tag, otherwise []byte) []byte {
	for value := range p.all(message, wanted) {
		otherwise = value
	}
	return otherwise
}
