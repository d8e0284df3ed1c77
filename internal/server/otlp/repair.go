package otlp

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// repairer checks that a request in protobuf is well formed, and repairs its names in place. Collectors pass on strings that
// are not UTF-8, and one of them must not cost the whole request. In a name, a wrong byte becomes a question mark. In a value,
// it becomes U+FFFD when the line is written.
type repairer struct {
	pass
	options  *Options
	messages int
}

func (r *repairer) message(message []byte, of protoreflect.MessageDescriptor, depth int) {
	r.messages++
	r.err = r.options.checkMessages(r.messages)
	if depth > protowire.DefaultRecursionLimit {
		r.err = malformed("its messages nest too deeply")
	}
	for len(message) > 0 && r.running() {
		f, size := readField(message)
		if size < 0 {
			r.err = malformed("a message of the type %s is damaged or cut off", of.Name())
			return
		}
		if number, kind := protowire.DecodeTag(uint64(f.tag)); kind == protowire.BytesType {
			switch known := of.Fields().ByNumber(number); {
			case known == nil:
			case known.Kind() == protoreflect.MessageKind:
				r.message(f.bytes, known.Message(), depth+1)
			case known.Kind() != protoreflect.StringKind || utf8.Valid(f.bytes):
			case of.Name() == "AnyValue":
			default:
				eachInvalid(f.bytes, func(at int) { f.bytes[at] = '?' })
			}
		}
		message = message[size:]
	}
}

// eachInvalid calls found with the offset of each byte of a text that is not UTF-8.
func eachInvalid(text []byte, found func(at int)) {
	for at := 0; at < len(text); {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			found(at)
		}
		at += size
	}
}
