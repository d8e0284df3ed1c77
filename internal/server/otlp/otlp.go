// Package otlp turns the logs of the OpenTelemetry protocol into JSON Lines, one line for each record.
//
// A line has the members time, observedTime, severityText, severityNumber, eventName, body, attributes, traceId, spanId, flags,
// droppedAttributesCount, resource and scope, where the record has them. Attributes are plain JSON objects:
//
//	{"time":"2027-03-01T14:22:33.5Z","body":"login","attributes":{"user.id":"u-17"},"resource":{"service.name":"shop"}}
//
// A record with only an observed time has that as its time too, and the member "@borrowed", by which package events prefers
// a time in its body or its attributes.
//
// No message is built. A request is read in place, once to measure its lines and once to write them, and each pass encodes a
// resource or a scope once. So the memory is that of the longest line, and for JSON that of a copy of the request.
//
// An export request has the same encoding as the message LogsData, which needs no gRPC.
// See https://opentelemetry.io/docs/specs/otlp/.
package otlp

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	logs "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/internal/engine/base"
)

// Options are the settings of [Parse].
type Options struct {
	JSON  bool // the request is in JSON, and not in protobuf
	Limit int  // of all lines together, in bytes
	// Reserve is called with the bytes of memory that the next step takes. Its error ends the work.
	Reserve func(bytes int) error
}

func (o *Options) checkMessages(n int) error {
	if most := o.Limit / 64; n > most {
		return &base.LimitError{Field: "records and attributes in the request", Value: uint64(n), Limit: uint64(most)}
	}
	return nil
}

func requestType() protoreflect.MessageDescriptor {
	return (*logs.LogsData)(nil).ProtoReflect().Descriptor()
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: the body is not an OTLP request with logs: %s", base.ErrInvalid, fmt.Sprintf(format, args...))
}

// Request is a request that is well formed and within its limit.
type Request struct {
	Size int // of all its lines, in bytes

	data     []byte // in protobuf
	fromJSON bool
	buffer   int // the bytes that a lineWriter needs
}

// Parse checks a request, and reserves the memory for [Request.Each]. It keeps the request's bytes, and may change them. A
// malformed request gives an error that matches [base.ErrInvalid], and one with too many lines a [*base.LimitError].
func Parse(ctx context.Context, request []byte, o Options) (_ *Request, err error) {
	r := &Request{data: request, fromJSON: o.JSON}
	if o.JSON {
		r.data, err = transcode(ctx, request, &o)
	} else {
		repair := repairer{pass: pass{ctx: ctx}, options: &o}
		repair.message(request, requestType(), 1)
		err = repair.err
	}
	if err != nil {
		return nil, err
	}
	measure := lineWriter{pass: pass{ctx: ctx}, fromJSON: o.JSON, emit: func(start, end int) error {
		r.Size += end - start
		if r.Size > o.Limit {
			return &base.LimitError{Field: "events of the request, each with its resource", Value: uint64(r.Size), Limit: uint64(o.Limit)}
		}
		return nil
	}}
	if err := measure.request(r.data); err != nil {
		return nil, err
	}
	if r.Size == 0 {
		return &Request{}, nil
	}
	r.buffer = measure.peak
	return r, o.Reserve(r.buffer)
}

// Each calls add with the line of each record, including its line feed, until add fails or ctx ends. add must not keep the line.
func (r *Request) Each(ctx context.Context, add func(line []byte) error) error {
	buffer := make([]byte, r.buffer)
	w := lineWriter{pass: pass{ctx: ctx}, output: output{buffer: buffer}, fromJSON: r.fromJSON}
	w.emit = func(start, end int) error { return add(buffer[start:end]) }
	return w.request(r.data)
}

// Response returns the answer to a request, in JSON or in protobuf. A warning that is not empty becomes a partial success, which a
// sender does not repeat. Rejected records require a warning.
func Response(rejected int, warning string, inJSON bool) []byte {
	switch {
	case warning == "" && inJSON:
		return []byte("{}")
	case warning == "":
		return nil
	case inJSON:
		quoted, _ := json.Marshal(warning) // a string cannot fail
		if rejected > 0 {
			return fmt.Appendf(nil, `{"partialSuccess":{"rejectedLogRecords":"%d","errorMessage":%s}}`, rejected, quoted)
		}
		return fmt.Appendf(nil, `{"partialSuccess":{"errorMessage":%s}}`, quoted)
	}
	var partial []byte
	if rejected > 0 {
		partial = protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(rejected))
	}
	partial = protowire.AppendBytes(protowire.AppendTag(partial, 2, protowire.BytesType), bytes.ToValidUTF8([]byte(warning), []byte("?")))
	return protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), partial)
}

// Status returns the protobuf encoding of a google.rpc.Status, which is the body of an error.
func Status(code int, message string) []byte {
	status := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(code))
	return protowire.AppendBytes(protowire.AppendTag(status, 2, protowire.BytesType), bytes.ToValidUTF8([]byte(message), []byte("?")))
}
