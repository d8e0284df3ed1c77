package events

// This file finds times in text by the rules of version 2 (docs/format.md §54.6). It is part of the stored format: a change
// requires a new media type.

import (
	"bytes"
	"regexp"
	"strings"

	"graven/internal/util/lazy"
)

const (
	clockBytes  = 64   // a time of day within so many bytes shows that a line is an event of its own
	headerBytes = 256  // a time without a name begins within so many bytes
	textBytes   = 8192 // no rule reads further
)

// The known layouts, in the order in which they are tried.
var (
	numberLayouts = []string{
		"%FT%T", "%F %T", "%d/%b/%Y:%T", "%Y/%m/%d %T", "%Y.%m.%d %T", "%F, %T", "%F-%H.%M.%S", "%Y/%m/%d - %T",
		"%d/%b/%Y %T", "%d-%b-%Y %T", "%d %b %Y %T", "%Y %b %d %T", "%d.%m.%Y %T", american, monthFirst, dayFirst,
		"%Y%m%dT%H%M%S", "%Y%m%d %T", "%Y%m%d-%T", "%d %b %T",
	}
	nameLayouts = []string{"%b %d %Y %T", "%b %d, %Y %T", "%b %d %T %Y", "%b %d %T %z %Y", "%b %d %T"}
	// halfLayouts are what date(1) prints with a 12-hour clock. Version 3 tries them before nameLayouts.
	halfLayouts = []string{"%b %d %T %p %Y", "%b %d %T %p %z %Y"}
	// startLayouts could be other numbers anywhere else.
	startLayouts = []string{
		"%s", "[%s]", "/Date(%s", "%y%m%d %T", "%y%m%d %H%M%S", "%m-%d %T.%f", "I%m%d %T", "W%m%d %T", "E%m%d %T", "F%m%d %T",
	}
	valueLayouts = []string{"%s", "%F time=%T", "%a %b %d %T %Y"}
)

// american is also written with the day first, so a date that fits both orders is a guess.
const american = "%m/%d/%Y %T %p"

// These two count only for a date that the other would not read as another day.
const monthFirst, dayFirst = "%m/%d/%Y %T", "%d/%m/%Y %T"

var (
	// timeNames introduce a time in auditd, the XML of Windows, logfmt, and JSON after a prefix.
	timeNames = strings.Fields(`audit( SystemTime= time= ts= timestamp= @timestamp= t= eventtime= datetime= date= "timestamp": "time": "ts":`)
	cefNames  = []string{"rt=", "devTime=", "end=", "start=", "startTime=", "*eventtime=", "*utcTime="}
	// cefStart allows a host and a program before CEF or LEEF, but no message, whose words a stranger may choose.
	cefStart = lazy.Regexp(`^(?:<\d+>)? *(?:[^ ]+ +){0,2}(?:CEF|LEEF): ?\d`)
	// mention matches the text before a time that a message only mentions.
	mention = lazy.Regexp(`(?:Exception|Error): |'$| [a-z]+ [a-z]+:? | (?:at|on|since|until|from|to|before|after|is|was|of|by|than) "?$`)
	level   = regexp.MustCompile(`^(?:TRACE|DEBUG|INFO|NOTICE|WARN|ERROR|FATAL)`)
	clock   = regexp.MustCompile(`(?:\d[\d/.-]*[ T])?\d+:\d\d:\d\d`)
)

// text offers the times of a line that is not an object.
func (r *reading) text(line []byte) {
	if field := r.batch.TimeField; field != "" {
		r.named = true
		if r.byNames(line, []string{field + "="}) {
			return
		}
		r.named = false
	}
	r.unnamedText(line)
}

// unnamedText offers the times of a text without regard to the stream's time field.
func (r *reading) unnamedText(line []byte) (plausible bool) {
	if r.byLayout(line) {
		return true
	}
	end, plausible := r.header(line)
	if isCEF(line[end:]) && r.byNames(line, cefNames) { // its header has the time at which it was forwarded
		return true
	}
	return plausible || r.byNames(line, timeNames)
}

func isCEF(text []byte) bool { return bytes.Contains(text, []byte("EF:")) && cefStart().Match(text) }

// byLayout offers the times that have the stream's layout.
func (r *reading) byLayout(text []byte) (plausible bool) {
	if r.batch.Layout == "" {
		return false
	}
	text = text[:min(len(text), textBytes)]
	for at, c := range text {
		before := byteAt(text, at-1)
		inNumber, inBlanks := isDigit(c) && isDigit(before), isBlank(c) && isBlank(before)
		if !inNumber && !inBlanks && r.ownLayoutAt(text, at) {
			return true
		}
	}
	return false
}

func (r *reading) ownLayoutAt(text []byte, at int) (plausible bool) {
	w, _, ok := r.matchLayout(r.batch.Layout, text, at)
	if !ok {
		return false
	}
	m, ok := r.resolve(w)
	return ok && r.offer(m, w.epoch)
}

// header offers the times that begin a word before the first equals sign, and returns the end of a plausible one.
func (r *reading) header(text []byte) (end int, plausible bool) {
	if c, ok := r.firstOf(startLayouts, text, 0); ok && endsWord(text, c.end) && r.offer(c.moment, c.epoch) {
		return c.end, true
	}
	for at := 0; at < min(len(text), headerBytes) && text[at] != '='; at++ {
		if isWord(byteAt(text, at-1)) {
			continue
		}
		c, ok := r.calendarAt(text, at)
		if !ok {
			continue
		}
		if isMention(text[:at]) {
			break
		}
		if r.offer(c.moment, false) {
			return c.end, true
		}
		at = c.end - 1
	}
	return 0, false
}

func isMention(before []byte) bool {
	return len(before) > 0 && before[len(before)-1] != '[' && mention().Match(before)
}

// byNames offers the time after each name.
func (r *reading) byNames(line []byte, names []string) (plausible bool) {
	for _, name := range names {
		at := afterName(line, name)
		if at < 0 {
			continue
		}
		if isOneOf(byteAt(line, at), `"'`) {
			at++
		}
		if r.batch.Layout != "" && r.ownLayoutAt(line, at) {
			return true
		}
		c, ok := r.calendarAt(line, at)
		if !ok {
			c, ok = r.firstOf(valueLayouts, line, at)
		}
		hasUnit := c.epoch && isLetter(byteAt(line, c.end))
		if ok && !hasUnit && r.offer(c.moment, c.epoch) {
			return true
		}
	}
	return false
}

// afterName returns the offset after the first occurrence of a name that begins a word outside quotation marks, or -1.
// A star stands for a vendor's prefix.
func afterName(line []byte, name string) int {
	name, anywhere := strings.CutPrefix(name, "*")
	if !bytes.Contains(line, []byte(name)) {
		return -1
	}
	quoted := false
	for at := 0; at < len(line); at++ {
		begins := anywhere || at == 0 || isOneOf(line[at-1], " \t|,;>=^{")
		switch {
		case begins && !quoted && bytes.HasPrefix(line[at:], []byte(name)):
			return at + len(name)
		case line[at] == '\\':
			at++
		case line[at] == '"':
			quoted = !quoted
		}
	}
	return -1
}

// candidate is a valid time in a text.
type candidate struct {
	moment
	epoch bool
	end   int
}

func (r *reading) calendarAt(text []byte, at int) (candidate, bool) {
	switch c := byteAt(text, at); {
	case isDigit(c):
		return r.firstOf(numberLayouts, text, at)
	case isOneOf(c, "JFMASOND"):
		if r.version3 && mayHaveHalf(text[at:]) {
			if c, ok := r.firstOf(halfLayouts, text, at); ok {
				return c, true
			}
		}
		return r.firstOf(nameLayouts, text, at)
	}
	return candidate{}, false
}

// mayHaveHalf spares most lines of syslog the halfLayouts. It looks at what follows the first time of day.
func mayHaveHalf(text []byte) bool {
	at := bytes.IndexByte(text[:min(len(text), clockBytes)], ':')
	if at < 0 {
		return true
	}
	for at < clockBytes && (isDigit(byteAt(text, at)) || isOneOf(byteAt(text, at), ":., \t")) {
		at++
	}
	c := byteAt(text, at)
	isLatin := isOneOf(c, "AaPp") && isOneOf(byteAt(text, at+1), "Mm.")
	return at == clockBytes || isLatin || c >= 0x80 || isOneOf(c, `\vn`)
}

// firstOf returns the valid time that the first of some known layouts finds at an offset.
func (r *reading) firstOf(layouts []string, text []byte, at int) (candidate, bool) {
	for _, layout := range layouts {
		w, end, ok := r.matchLayout(layout, text, at)
		if !ok {
			continue
		}
		eitherOrder := layout == monthFirst || layout == dayFirst
		swappable := w.day <= 12 && w.day != w.month
		ambiguous := eitherOrder && swappable
		hostAsYear := strings.HasSuffix(layout, "%Y") && !endsWord(text, end)
		if m, ok := r.resolve(w); ok && !ambiguous && !hostAsYear {
			if layout == american && swappable {
				m.assumed = MonthFirst
			}
			return candidate{m, w.epoch, end}, true
		}
	}
	return candidate{}, false
}

// isIndented reports whether a line begins with a tab or with two spaces, other than to align a level.
func isIndented(line []byte) bool {
	if bytes.HasPrefix(line, []byte("  ")) {
		return !level.Match(bytes.TrimLeft(line, " "))
	}
	return byteAt(line, 0) == '\t'
}

// hasClock reports whether a line has digits of the form d:dd:dd.
func hasClock(line []byte) bool {
	for at, c := range line {
		if c == ':' && isDigit(byteAt(line, at-1)) && digitsAt(line, at+1, 2) >= 0 && byteAt(line, at+3) == ':' && digitsAt(line, at+4, 2) >= 0 {
			return true
		}
	}
	return false
}

// canContinue reports whether a line without a time may belong to the line before it. One that begins like an event, with a
// number or with a time that could not be read, does not.
func canContinue(line []byte) bool {
	if isIndented(line) {
		return true
	}
	if beginsWithNumber(line) || isCEF(line) {
		return false
	}
	found := clock.FindIndex(line[:min(len(line), clockBytes)])
	return found == nil || isMention(line[:found[0]])
}

// beginsWithNumber reports whether a line begins with a digit, also after < or [.
func beginsWithNumber(line []byte) bool {
	return isDigit(byteAt(line, 0)) || isOneOf(byteAt(line, 0), "<[") && isDigit(byteAt(line, 1))
}

// CanContinue reports whether a line of text without a time may belong to the line before it.
func CanContinue(line []byte) bool { return canContinue(line[:min(len(line), textBytes)]) }
