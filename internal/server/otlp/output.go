package otlp

import (
	"encoding/base64"
	"encoding/hex"
	"math"
	"strconv"
	"time"
	"unicode/utf8"
)

// output writes JSON. Without a buffer it only measures, so that the buffer can be reserved before it is made.
type output struct {
	buffer []byte
	size   int // of what is written; setting it back discards text
	peak   int // the greatest size so far
}

// extend adds n bytes, and returns them to be filled. It returns nil while measuring, and beyond the buffer, which only a
// line that is abandoned can reach.
func (o *output) extend(n int) []byte {
	o.size += n
	o.peak = max(o.peak, o.size)
	if o.size > len(o.buffer) {
		return nil
	}
	return o.buffer[o.size-n : o.size]
}

func (o *output) put(text string) { copy(o.extend(len(text)), text) }

func (o *output) putBytes(text []byte) { copy(o.extend(len(text)), text) }

// enclose puts brackets around what was written since start, where each item follows a comma.
func (o *output) enclose(start int, brackets string) {
	if o.size == start {
		o.put(",")
	}
	if start < len(o.buffer) {
		o.buffer[start] = brackets[0]
	}
	o.put(brackets[1:])
}

// name begins a member whose name needs no escapes.
func (o *output) name(name string) {
	o.put(`,"`)
	o.put(name)
	o.put(`":`)
}

// object writes a member with the members that fill writes, unless there are none.
func (o *output) object(name string, fill func()) {
	before := o.size
	o.name(name)
	start := o.size
	fill()
	if o.size == start {
		o.size = before
		return
	}
	o.enclose(start, "{}")
}

// quote writes a string. A byte that is not UTF-8 becomes U+FFFD.
func (o *output) quote(text []byte) {
	o.put(`"`)
	start := 0
	if !utf8.Valid(text) {
		eachInvalid(text, func(at int) {
			o.escape(text[start:at])
			o.put(string(utf8.RuneError))
			start = at + 1
		})
	}
	o.escape(text[start:])
	o.put(`"`)
}

// escape writes valid UTF-8 with the escapes of the log's canonical JSON.
func (o *output) escape(text []byte) {
	start := 0
	for i, c := range text {
		switch {
		case c < ' ', c == '"', c == '\\', c == 0x7f:
			o.putBytes(text[start:i])
		case c >= 0x80 && c < 0xa0 && text[i-1] == 0xc2: // U+0080 to U+009F
			o.putBytes(text[start : i-1])
		default:
			continue
		}
		o.put(`\u00`)
		o.hex(text[i : i+1])
		start = i + 1
	}
	o.putBytes(text[start:])
}

func (o *output) hex(data []byte) {
	if to := o.extend(hex.EncodedLen(len(data))); to != nil {
		hex.Encode(to, data)
	}
}

func (o *output) base64(data []byte) []byte {
	to := o.extend(base64.StdEncoding.EncodedLen(len(data)))
	if to != nil {
		base64.StdEncoding.Encode(to, data)
	}
	return to
}

func (o *output) integer(n int64) {
	var text [20]byte
	o.putBytes(strconv.AppendInt(text[:0], n, 10))
}

func (o *output) double(f float64) {
	var text [32]byte
	switch size := math.Abs(f); {
	case math.IsNaN(f), math.IsInf(f, 0):
		o.quote(strconv.AppendFloat(text[:0], f, 'g', -1, 64))
	case size != 0 && size < 1e-6, size >= 1e21:
		o.putBytes(strconv.AppendFloat(text[:0], f, 'e', -1, 64))
	default:
		o.putBytes(strconv.AppendFloat(text[:0], f, 'f', -1, 64))
	}
}

// The methods below write a member unless its value is empty or zero.

func (o *output) string(name string, value []byte) {
	if len(value) > 0 {
		o.name(name)
		o.quote(value)
	}
}

func (o *output) number(name string, value int64) {
	if value != 0 {
		o.name(name)
		o.integer(value)
	}
}

func (o *output) time(name string, nanos uint64) {
	if nanos != 0 {
		var text [len(time.RFC3339Nano)]byte
		o.string(name, time.Unix(int64(nanos/1e9), int64(nanos%1e9)).UTC().AppendFormat(text[:0], time.RFC3339Nano))
	}
}
