package server

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/internal/util/jsontext"
	"graven/internal/wire/ledgerpb"
)

// A request of many tiny elements takes a hundred times its size once it is decoded. So its elements are counted first, and
// what they need beyond a small multiple of its size is charged to the caller before they are built.
const (
	jsonElementMemory  = 64
	protoElementMemory = 128
	// unchargedMultiple times the size of a request is covered by the charge for its bytes.
	unchargedMultiple = 8
)

// decodingCharge returns what to charge for decoding text, given a function that estimates the memory of its elements.
func decodingCharge(text []byte, estimate func(text []byte) int64) int64 {
	if len(text) <= maxHealth { // the public services have no interceptor that could charge
		return 0
	}
	return max(0, estimate(text)-unchargedMultiple*int64(len(text)))
}

func jsonMemory(text []byte) int64 {
	return jsonElementMemory * int64(jsontext.Count(text, math.MaxInt))
}

// protoMemory estimates the memory of the messages and list entries in a message, as far as it can be read. No message of
// the API contains its own type, which bounds the recursion.
func protoMemory(text []byte, of protoreflect.MessageDescriptor) (n int64) {
	for fields := of.Fields(); len(text) > 0; {
		number, kind, size := protowire.ConsumeField(text)
		if size < 0 {
			break
		}
		switch field := fields.ByNumber(number); {
		case field == nil:
		case field.Message() != nil && kind == protowire.BytesType:
			_, _, tag := protowire.ConsumeTag(text)
			inner, _ := protowire.ConsumeBytes(text[tag:])
			n += protoElementMemory + protoMemory(inner, field.Message())
		case field.IsList():
			n += protoElementMemory
		}
		text = text[size:]
	}
	return n
}

// readJSON is [readWhole] for a body that will be decoded as JSON, and also charges for that.
func readJSON(r *http.Request, limit int64) ([]byte, error) {
	text, err := readWhole(r, limit)
	if err != nil {
		return nil, err
	}
	return text, bodyOf(r.Context()).grow(decodingCharge(text, jsonMemory))
}

// messageFormat is an encoding of the typed API.
type messageFormat protowire.Number

const (
	protoFormat messageFormat = iota + 1
	jsonFormat
)

func (f messageFormat) charge(text []byte, m proto.Message) int64 {
	if f == jsonFormat {
		return decodingCharge(text, jsonMemory)
	}
	return decodingCharge(text, func(text []byte) int64 { return protoMemory(text, m.ProtoReflect().Descriptor()) })
}

// decodeOrPostpone decodes a message unless that must be charged. A codec does not know the caller, so it then leaves the
// text in an unknown field of the empty message, for [body.decodePostponed]. A client cannot imitate that, because decoding
// refuses unknown fields.
func (f messageFormat) decodeOrPostpone(text []byte, m proto.Message) error {
	if f.charge(text, m) == 0 {
		return f.decode(text, m)
	}
	head := protowire.AppendVarint(protowire.AppendTag(nil, protowire.Number(f), protowire.BytesType), uint64(len(text)))
	m.ProtoReflect().SetUnknown(slices.Concat(head, text))
	return nil
}

// decodePostponed charges for a message that the codec has not decoded, and decodes it. It leaves other messages as they
// are. The workers of a CommitStream may call it concurrently.
func (b *body) decodePostponed(ctx context.Context, m proto.Message) error {
	raw := m.ProtoReflect().GetUnknown()
	if len(raw) == 0 {
		return nil
	}
	m.ProtoReflect().SetUnknown(nil)
	if err := ctx.Err(); err != nil {
		return err
	}
	number, _, tag := protowire.ConsumeTag(raw)
	text, _ := protowire.ConsumeBytes(raw[tag:])
	format := messageFormat(number)
	charge := format.charge(text, m)
	if err := b.s.holdMore(b.who, int64(len(text)), charge); err != nil {
		return err
	}
	if _, isCommit := m.(*ledgerpb.CommitRequest); isCommit {
		defer b.s.charge(b.who, -charge) // the commit charges for the ops from here on
	} else {
		b.held += charge
	}
	if err := format.decode(text, m); err != nil {
		return invalid("%v", err)
	}
	return nil
}

// decodingStream is a stream with one request, which it decodes if the codec has postponed that.
type decodingStream struct {
	connect.StreamingHandlerConn
	b *body
}

// Receive implements [connect.StreamingHandlerConn].
func (s decodingStream) Receive(m any) error {
	if err := s.StreamingHandlerConn.Receive(m); err != nil {
		return err
	}
	return s.b.decodePostponed(s.b.request.Context(), m.(proto.Message))
}

// decodeKnown decodes the JSON body of a request into v, and refuses unknown fields. See prepareBody for its limits.
func decodeKnown(r *http.Request, v any) error {
	in := json.NewDecoder(r.Body)
	in.DisallowUnknownFields()
	return in.Decode(v)
}
