package otlp

// This file turns a request in JSON into protobuf, without building its messages. It follows protobuf's mapping to JSON, and is
// more lenient in two ways: broken Unicode becomes U+FFFD, and of members with the same name the last one counts.

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	// lengthSize is the size of each length in the output. It is padded, so that it can be filled in after the content.
	lengthSize = 5
	// unusedField is a number that no message of a request has. All numbers in use are lower.
	unusedField = 15
)

// transcoder reads valid JSON. Its methods return the field whose value is wrong, or nil. They read past such a value, because
// a later member may replace it.
type transcoder struct {
	pass
	scanner
	out   []byte
	slots []slot // of the objects that are open, the outermost first
}

// transcode returns a request in protobuf.
func transcode(ctx context.Context, request []byte, o *Options) ([]byte, error) {
	messages := bytes.Count(request, []byte("{"))
	if err := o.checkMessages(messages); err != nil {
		return nil, err
	}
	if !jsontext.Value(request).IsValid(lenient()...) {
		return nil, malformed("%v", json.Unmarshal(request, &struct{}{}))
	}
	t := &transcoder{pass: pass{ctx: ctx}, scanner: newScanner(request)}
	if t.peek() != '{' {
		return nil, malformed("it is not an object")
	}
	// Only two things grow: a pair of braces becomes a tag and a length, and a wrong byte becomes U+FFFD.
	most := len(request) + (lengthSize-1)*messages + 2*countInvalid(request)
	if err := o.Reserve(most); err != nil {
		return nil, err
	}
	t.out = make([]byte, 0, most)
	wrong := t.message(requestType())
	switch {
	case t.err != nil:
		return nil, t.err
	case wrong != nil:
		return nil, malformed("the member %s has an invalid value, or conflicts with another", wrong.JSONName())
	case t.last(t.out, listItems, nil) == nil && t.err == nil:
		return nil, refuseOtherJSON(request)
	}
	return t.out, t.err
}

// refuseOtherJSON is for a request without resources. It must not be acknowledged if it has members that would be dropped.
func refuseOtherJSON(request []byte) error {
	s := newScanner(request)
	for s.enter(); s.more(); s.value() {
		if name := unquote(s.value()); string(name) != "resourceLogs" && string(name) != "resource_logs" {
			return malformed("it has the member %.80q, but no resourceLogs", name)
		}
	}
	return nil
}

// slot is the last member of an object that named a field.
type slot struct {
	field, wrong protoreflect.FieldDescriptor
	scalar       []byte // as it is written; it is converted at the end of the object
	start, end   int    // of messages in the output
	// camel and snake say which spellings of the name have occurred.
	camel, snake bool
}

func (t *transcoder) message(of protoreflect.MessageDescriptor) (wrong protoreflect.FieldDescriptor) {
	first := len(t.slots)
	for t.enter(); t.running() && t.more(); {
		f, camel := fieldNamed(of, unquote(t.value()))
		if f == nil {
			t.value()
			continue
		}
		i := first
		for i < len(t.slots) && t.slots[i].field != f {
			i++
		}
		if i == len(t.slots) {
			t.slots = append(t.slots, slot{field: f})
		}
		s := t.slots[i]
		s.camel, s.snake = s.camel || camel, s.snake || !camel
		t.member(&s)
		t.slots[i] = s
	}
	wrong = t.finish(t.slots[first:])
	t.slots = t.slots[:first]
	return wrong
}

func fieldNamed(of protoreflect.MessageDescriptor, name []byte) (f protoreflect.FieldDescriptor, camel bool) {
	fields := of.Fields()
	for i := range fields.Len() {
		f = fields.Get(i)
		if camel = f.JSONName() == string(name); camel || f.TextName() == string(name) {
			return f, camel
		}
	}
	return nil, false
}

// member reads a value in place of the one that the slot has.
func (t *transcoder) member(s *slot) {
	if s.end > s.start { // an unknown field hides it, so nothing has to move
		t.out[s.start] = byte(protowire.EncodeTag(unusedField, protowire.BytesType))
		setLength(t.out[s.start:s.end])
	}
	s.start, s.wrong, s.scalar = len(t.out), nil, nil
	switch {
	case t.peek() == 'n':
		t.value()
	case s.field.IsList():
		s.wrong = t.list(s.field)
	case s.field.Message() != nil:
		s.wrong = t.nested(s.field)
	default:
		s.scalar = t.value()
	}
	s.end = len(t.out)
}

func (t *transcoder) finish(slots []slot) (wrong protoreflect.FieldDescriptor) {
	choices := 0 // no message has more than one oneof
	for _, s := range slots {
		isSet := s.scalar != nil || s.end > s.start
		if isSet && s.field.ContainingOneof() != nil {
			choices++
		}
		switch {
		case s.wrong != nil:
			return s.wrong
		case choices > 1, s.camel && s.snake, s.scalar != nil && !t.scalar(s.field, s.scalar):
			return s.field
		}
	}
	return nil
}

func (t *transcoder) list(f protoreflect.FieldDescriptor) (wrong protoreflect.FieldDescriptor) {
	if t.peek() != '[' {
		t.value()
		return f
	}
	for t.enter(); t.running() && t.more(); {
		switch {
		case wrong != nil:
			t.value()
		case f.Message() != nil:
			wrong = t.nested(f)
		case t.value()[0] != '"': // the other lists have strings, which reach no line
			wrong = f
		}
	}
	return wrong
}

func (t *transcoder) nested(f protoreflect.FieldDescriptor) (wrong protoreflect.FieldDescriptor) {
	if t.peek() != '{' {
		t.value()
		return f
	}
	start := t.begin(f)
	wrong = t.message(f.Message())
	setLength(t.out[start:])
	return wrong
}

// begin writes the tag of a field and room for its length, and returns the field's offset.
func (t *transcoder) begin(f protoreflect.FieldDescriptor) (start int) {
	start = len(t.out)
	head := [1 + lengthSize]byte{byte(protowire.EncodeTag(f.Number(), protowire.BytesType))}
	t.out = append(t.out, head[:]...)
	return start
}

// setLength completes a field that [transcoder.begin] has begun.
func setLength(field []byte) {
	length := len(field) - 1 - lengthSize
	for i := range lengthSize {
		field[1+i] = byte(length>>(7*i)) | 0x80
	}
	field[lengthSize] &^= 0x80
}
