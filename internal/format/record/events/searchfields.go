package events

// A search reads more fields than the rules of §54.2, which date and file events (docs/format.md §54.4). It takes every member of a
// repeated name, JSON with NaN or Infinity, and the pairs of logfmt in a line of text.

import (
	"bytes"
	"iter"
	"slices"
)

// visitAll is [Event.visit] by the rules of a search.
func (e *Event) visitAll(field string, stop func(value []byte) bool) bool {
	if !e.IsJSON() {
		e = &e.converted().Event
	}
	if e.wide {
		_, stopped := visitEvery(e.Line, skipSpace(e.Line, 0), "."+field, stop)
		return stopped
	}
	for i := range e.members {
		if m := &e.members[i]; leadsTo(m.name, field) {
			if _, stopped := visitEvery(m.value, 0, field[len(m.name):], stop); stopped {
				return true
			}
		}
	}
	return false
}

// visitEvery is [visitValue] for all members of a name.
func visitEvery(b []byte, i int, rest string, stop func([]byte) bool) (end int, stopped bool) {
	isArray := b[i] == '['
	if !isArray && (b[i] != '{' || rest == "") {
		end = endOfValue(b, i, 0)
		return end, rest == "" && stop(b[i:end])
	}
	for i = skipSpace(b, i+1); b[i] != ']' && b[i] != '}'; i = skipComma(b, end) {
		if isArray {
			end, stopped = visitEvery(b, i, rest, stop)
		} else if name, start := readName(b, i, true); leadsTo(name, rest[1:]) {
			end, stopped = visitEvery(b, start, rest[1+len(name):], stop)
		} else {
			end = endOfValue(b, start, 0)
		}
		if stopped {
			return 0, true
		}
	}
	return i + 1, false
}

// textObject has the fields of a line of text as a JSON object.
type textObject struct {
	Event
	complete bool // the line is JSON but for its numbers, so it has nothing else
}

func (e *Event) converted() *textObject {
	if e.asObject != nil {
		return e.asObject
	}
	e.asObject = &textObject{Event: Event{Line: quoteNonFinite(e.Line)}}
	if e.asObject.complete = e.asObject.IsJSON(); e.asObject.complete {
		return e.asObject
	}
	var object []byte
	for p := range pairsOf(e.Line) {
		object = append(append(append(object, `,"`...), p.name...), `":`...)
		if bytes.HasPrefix(p.value, []byte(`"`)) {
			object = append(object, p.value...)
		} else {
			object = append(append(append(object, '"'), bytes.ReplaceAll(p.value, []byte(`\`), []byte(`\\`))...), '"')
		}
	}
	e.asObject.Event = Event{Line: slices.Concat([]byte("{"), object[min(1, len(object)):], []byte("}"))}
	e.asObject.IsJSON() // it indexes the members
	return e.asObject
}

// quoteNonFinite turns NaN and the infinities, as Python and JSON5 write them, into strings. It returns nil for a line that cannot
// become an object that way.
func quoteNonFinite(line []byte) (quoted []byte) {
	if byteAt(line, skipSpace(line, 0)) != '{' {
		return nil
	}
	for i := 0; i < len(line); {
		end := max(endOfWord(line, i, "NaN"), endOfWord(line, i, "Infinity"), endOfWord(line, i, "-Infinity"))
		if end > 0 {
			quoted, i = append(append(append(quoted, '"'), line[i:end]...), '"'), end
			continue
		}
		if end = i + 1; line[i] == '"' {
			if end, _ = endOfString(line, i); end < 0 {
				return nil
			}
		}
		quoted, i = append(quoted, line[i:end]...), end
	}
	return quoted
}

// pair is NAME=VALUE between blanks. Its value is a JSON string, or has no blank, control or quotation mark.
type pair struct {
	start, end  int
	name, value []byte
}

func isNameByte(c byte) bool {
	return c|0x20-'a' < 26 || c-'0' < 10 || c >= 0x80 || isOneOf(c, "_.@/-")
}

func pairsOf(line []byte) iter.Seq[pair] {
	return func(yield func(pair) bool) {
		for start := 0; start < len(line); start++ {
			if start > 0 && !isOneOf(line[start-1], " \t") {
				continue
			}
			equals := start
			for isNameByte(byteAt(line, equals)) {
				equals++
			}
			if equals == start || byteAt(line, equals) != '=' {
				continue
			}
			end := equals + 1
			if byteAt(line, end) == '"' {
				end, _ = endOfString(line, end)
			} else {
				for byteAt(line, end) > ' ' && line[end] != '"' {
					end++
				}
			}
			if end < 0 || end < len(line) && !isOneOf(line[end], " \t\r") {
				continue
			}
			if !yield(pair{start, end, line[start:equals], line[equals+1 : end]}) {
				return
			}
			start = end
		}
	}
}

// isPlain reports whether a value is certainly one of logfmt. Others, as in user=ann, or user='ann', may have punctuation around the
// true value.
func (p *pair) isPlain() bool {
	if len(p.value) == 0 || p.value[0] == '"' {
		return true
	}
	isPunctuation := func(c byte) bool { return !isNameByte(c) && !isOneOf(c, ":+") }
	return !slices.ContainsFunc(p.value, isPunctuation) && !isOneOf(p.value[len(p.value)-1], ".:")
}

// mayHide reports whether a line of text has a value outside its plain pairs, and no pair says what the field is instead.
func mayHide(line []byte, field string, value []byte) bool {
	unread, outside, settled := 0, false, false
	for p := range pairsOf(line) {
		if !p.isPlain() {
			continue
		}
		if hasText(line[p.start:p.end], value) {
			unread, outside = p.end, outside || hasText(line[unread:p.start], value)
		}
		settled = settled || string(p.name) == field && !bytes.HasPrefix(line[p.end-len(p.value):], value)
	}
	return (outside || hasText(line[unread:], value)) && (!settled || bytes.Count(line, []byte(field)) > 1)
}

// hasText reports whether some bytes have a text, as they are written or with the escapes of JSON replaced.
func hasText(b, text []byte) bool {
	return bytes.Contains(b, text) || bytes.IndexByte(b, '\\') >= 0 && bytes.Contains(unescape(b), text)
}
