package otlp

// Protobuf allows a field to occur more than once. Of scalars the last one counts, and messages are merged.

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"graven/internal/format/record/events"
)

// lineWriter writes the lines of a well-formed request in protobuf. Its output is a stack: the members of the current resource,
// those of the current scope, and the current line, which ends with a copy of the other two.
type lineWriter struct {
	pass
	output
	fromJSON bool
	emit     func(start, end int) error // takes a line, with its line feed
}

func (w *lineWriter) request(data []byte) error {
	for group := range w.all(data, listItems) {
		w.size = 0
		w.object("resource", func() { w.originAttributes(group, listItems) })
		resource, schema := w.size, w.last(group, groupSchema, nil)
		for scope := range w.all(group, groupItems) {
			w.size = resource
			w.scopeLogs(scope, schema)
		}
	}
	return w.err
}

func (w *lineWriter) scopeLogs(group, schema []byte) {
	origin := -1
	for r := range w.all(group, groupItems) {
		if origin < 0 { // a scope without records must not cost the length of its resource's schema
			w.scope(group, schema)
			origin = w.size
		}
		w.size = origin
		w.record(r)
		copy(w.extend(origin), w.buffer)
		w.enclose(origin, "{}\n")
		if w.err == nil {
			w.err = w.emit(origin, w.size)
		}
	}
}

func (w *lineWriter) scope(group, schema []byte) {
	if own := w.last(group, groupSchema, nil); len(own) > 0 {
		schema = own
	}
	w.string("schemaUrl", schema)
	var name, version []byte
	for scope := range w.all(group, groupOrigin) {
		name, version = w.last(scope, scopeName, name), w.last(scope, scopeVersion, version)
	}
	w.object("scope", func() {
		w.string("name", name)
		w.string("version", version)
		w.object("attributes", func() { w.originAttributes(group, scopeAttributes) })
	})
}

// originAttributes writes those of a group's resource or scope.
func (w *lineWriter) originAttributes(group []byte, attributes tag) {
	for origin := range w.all(group, groupOrigin) {
		w.pairs(origin, attributes)
	}
}

func (w *lineWriter) record(r []byte) {
	var last [recordEventName + 1]field
	for f := range w.fields(r) {
		if f.tag < tag(len(last)) {
			last[f.tag] = f
		}
	}
	w.time("time", cmp.Or(last[recordTime].number, last[recordObserved].number))
	w.time("observedTime", last[recordObserved].number)
	if last[recordTime].number == 0 && last[recordObserved].number != 0 {
		w.string(events.BorrowedMember, []byte(events.FromObserver))
	}
	w.string("severityText", last[recordSeverityText].bytes)
	w.number("severityNumber", int64(int32(last[recordSeverity].number)))
	w.string("eventName", last[recordEventName].bytes)
	w.name("body")
	w.valueIn(r, recordBody)
	w.object("attributes", func() { w.pairs(r, recordAttributes) })
	w.id("traceId", last[recordTrace].bytes, 16)
	w.id("spanId", last[recordSpan].bytes, 8)
	w.number("flags", int64(last[recordFlags].number))
	w.number("droppedAttributesCount", int64(uint32(last[recordDropped].number)))
}

// id writes a trace's or a span's. OTLP's JSON has them in hexadecimal, which was read as base64 like all bytes.
func (w *lineWriter) id(name string, id []byte, size int) {
	if len(id) == 0 {
		return
	}
	w.name(name)
	w.put(`"`)
	if w.fromJSON && len(id) == size*3/2 {
		text := w.base64(id)
		copy(text, bytes.ToLower(text))
	} else {
		w.hex(id)
	}
	w.put(`"`)
}

// pairs writes a list of KeyValue as members.
func (w *lineWriter) pairs(message []byte, list tag) {
	for pair := range w.all(message, list) {
		w.put(",")
		w.quote(w.last(pair, pairKey, nil))
		w.put(":")
		w.valueIn(pair, pairValue)
	}
}

// openValue is an AnyValue that a later field may replace, or extend if it is a list.
type openValue struct {
	start int // in the output
	kind  tag
}

// valueIn writes the AnyValue in a field of a message.
func (w *lineWriter) valueIn(message []byte, at tag) {
	v := openValue{start: w.size}
	for part := range w.all(message, at) {
		v = w.merge(v, part)
	}
	w.finish(v)
}

func (w *lineWriter) merge(v openValue, part []byte) openValue {
	for f := range w.fields(part) {
		switch f.tag {
		case valueString, valueBool, valueInt, valueDouble, valueBytes, valueIndex:
			w.size = v.start
		case valueArray, valuePairs:
			if v.kind != f.tag {
				w.size = v.start
			}
		default:
			continue
		}
		v.kind = f.tag
		w.content(f)
	}
	return v
}

func (w *lineWriter) content(f field) {
	switch f.tag {
	case valueString:
		w.quote(f.bytes)
	case valueBool:
		w.put(strconv.FormatBool(f.number != 0))
	case valueInt:
		w.integer(int64(f.number))
	case valueDouble:
		w.double(math.Float64frombits(f.number))
	case valueBytes:
		w.put(`"`)
		w.base64(f.bytes)
		w.put(`"`)
	case valuePairs:
		w.pairs(f.bytes, listItems)
	case valueArray:
		for element := range w.all(f.bytes, listItems) {
			w.put(",")
			w.finish(w.merge(openValue{start: w.size}, element))
		}
	}
}

func (w *lineWriter) finish(v openValue) {
	switch {
	case v.kind == valueArray:
		w.enclose(v.start, "[]")
	case v.kind == valuePairs:
		w.enclose(v.start, "{}")
	case w.size == v.start:
		w.put("null")
	}
}
