package server

import (
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

// languages are those of the typed API, in the place of what connect has.
var languages = connect.WithHandlerOptions(
	connect.WithCodec(binary{}), connect.WithCodec(strictJSON{"json"}), connect.WithCodec(strictJSON{"json; charset=utf-8"}),
	connect.WithCompression("gzip", func() connect.Decompressor { return packed{} }, func() connect.Compressor { return gzip.NewWriter(io.Discard) }),
)

// packed refuses compressed requests, which would take a thousand times in memory what they are
// on the line. Answers may be compressed.
type packed struct{}

// Read implements [connect.Decompressor].
func (packed) Read([]byte) (int, error) {
	return 0, connect.NewError(connect.CodeInvalidArgument, errors.New("compressed requests are not accepted; send the request uncompressed (responses may be compressed)"))
}

// Close implements [connect.Decompressor].
func (packed) Close() error { return nil }

// Reset implements [connect.Decompressor].
func (packed) Reset(io.Reader) error { return nil }

// tooMany refuses a transaction of more ops than any may have, before they are in memory: one of
// two bytes takes a hundred there.
func tooMany(m proto.Message, b []byte, count func([]byte) int) error {
	if _, ok := m.(*ledgerpb.CommitRequest); !ok || len(b) <= record.MaxOps { // an op takes more than a byte
		return nil
	}
	if n := count(b); n > record.MaxOps {
		return &base.LimitError{Field: "ops", Value: uint64(n), Limit: record.MaxOps}
	}
	return nil
}

// binary is the protobuf of the typed API. It implements [connect.Codec], and what connect
// wants besides of its own.
type binary struct{}

// Name implements [connect.Codec].
func (binary) Name() string { return "proto" }

// IsBinary says that it is no text.
func (binary) IsBinary() bool { return true }

// Marshal implements [connect.Codec].
func (c binary) Marshal(m any) ([]byte, error) { return c.MarshalAppend(nil, m) }

// MarshalAppend is Marshal behind what is in a buffer.
func (binary) MarshalAppend(to []byte, m any) ([]byte, error) {
	message, ok := m.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("%T is not a protobuf message", m)
	}
	return proto.MarshalOptions{}.MarshalAppend(to, message)
}

// MarshalStable is Marshal with the same bytes each time.
func (binary) MarshalStable(m any) ([]byte, error) {
	message, ok := m.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("%T is not a protobuf message", m)
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(message)
}

// Unmarshal implements [connect.Codec].
func (binary) Unmarshal(b []byte, m any) error {
	message, ok := m.(proto.Message)
	if !ok {
		return fmt.Errorf("%T is not a protobuf message", m)
	}
	if err := tooMany(message, b, binaryOps); err != nil {
		return err
	}
	return protoFormat.decodeOrPostpone(b, message)
}

func (f messageFormat) decode(text []byte, m proto.Message) error {
	if f == jsonFormat {
		return cmp.Or(shortened(protojson.Unmarshal(text, m)), checkNames(m))
	}
	if err := proto.Unmarshal(text, m); err != nil {
		return err
	}
	return cmp.Or(unknownField(m.ProtoReflect()), checkNames(m))
}

// maxQuoted is far more bytes than any name, key or useful error message has.
const maxQuoted = 32 << 10

// checkNames refuses a transaction whose bulk is a name. An error that quotes it would take sixty times its size.
func checkNames(m proto.Message) error {
	r, _ := m.(*ledgerpb.CommitRequest)
	longest := len(r.GetVault())
	for _, op := range r.GetOps() {
		keys := op.GetRequireUnchanged()
		longest = max(longest, len(op.GetPut().GetUpload()), len(op.GetAppend().GetUpload()), len(keys.GetFrom64()), len(keys.GetTo64()))
	}
	if longest > maxQuoted {
		return &base.LimitError{Field: "vault, upload, from64 or to64", Value: uint64(longest), Limit: maxQuoted}
	}
	return nil
}

// shortened cuts the middle out of an error message that quotes much of a request.
func shortened(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if len(text) <= maxQuoted {
		return err
	}
	const kept = 1 << 10
	return &shortenedError{strings.ToValidUTF8(text[:kept]+"…"+text[len(text)-kept:], ""), err}
}

type shortenedError struct {
	text  string
	cause error
}

func (e *shortenedError) Error() string { return e.text }

func (e *shortenedError) Unwrap() error { return e.cause }

// unknownField refuses a message that has a field which this server does not know, at any depth.
// It may be a condition from a newer client, which must not be dropped.
func unknownField(m protoreflect.Message) (err error) {
	if raw := m.GetUnknown(); len(raw) > 0 {
		number, _, _ := protowire.ConsumeTag(raw)
		return fmt.Errorf("%s: field %d is unknown or has another type; use the ledger.proto of this server's release", m.Descriptor().Name(), number)
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || f.IsMap():
		case f.IsList():
			for i := 0; i < v.List().Len() && err == nil; i++ {
				err = unknownField(v.List().Get(i).Message())
			}
		default:
			err = unknownField(v.Message())
		}
		return err == nil
	})
	return err
}

// binaryOps counts the ops of a CommitRequest, as far as it can be read.
func binaryOps(b []byte) (n int) {
	ops := (&ledgerpb.CommitRequest{}).ProtoReflect().Descriptor().Fields().ByName("ops").Number()
	for len(b) > 0 {
		field, _, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		if field == ops {
			n++
		}
		b = b[size:]
	}
	return n
}

// strictJSON is the JSON of the typed API. It refuses a field that it does not know: a
// condition with a slip of the pen must not be none. It implements [connect.Codec].
type strictJSON struct{ name string }

// Name implements [connect.Codec].
func (c strictJSON) Name() string { return c.name }

// Marshal implements [connect.Codec].
func (strictJSON) Marshal(m any) ([]byte, error) {
	message, ok := m.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("%T is not a protobuf message", m)
	}
	return protojson.Marshal(message)
}

// Unmarshal implements [connect.Codec].
func (strictJSON) Unmarshal(b []byte, m any) error {
	message, ok := m.(proto.Message)
	if !ok {
		return fmt.Errorf("%T is not a protobuf message", m)
	}
	if len(b) == 0 {
		return errors.New("expected a JSON object")
	}
	if err := tooMany(message, b, jsonOps); err != nil {
		return err
	}
	if _, is := m.(*ledgerpb.CreateGrantRequest); is && hasEmptyPrefix(b) {
		return errors.New("grant.prefix is empty, which would allow every key; give a prefix, or leave the field out")
	}
	return jsonFormat.decodeOrPostpone(b, message)
}

// hasEmptyPrefix finds what an unset variable leaves in a request for a grant. The decoded message cannot show it.
func hasEmptyPrefix(request []byte) bool {
	var sent struct{ Grant struct{ Prefix *string } }
	return json.Unmarshal(request, &sent) == nil && sent.Grant.Prefix != nil && *sent.Grant.Prefix == ""
}

// jsonOps counts the ops of a CommitRequest: no other objects stand right within it.
func jsonOps(b []byte) (n int) {
	depth := 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			for i++; i < len(b) && b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
		case '{':
			if depth == 1 {
				n++
			}
			depth++
		case '}':
			depth--
		}
	}
	return n
}
