// Package eventgen makes events that are hard to search: with escapes, mixed case, both spellings of accents and invalid UTF-8.
//
// It knows the values of each event because it has chosen them, so it is an oracle that parses nothing.
package eventgen

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// Words are the values of fields. Several contain each other, or differ only in case or spelling.
var Words = []string{
	"mira", "Mira", "MIRA", "miranda", "Zo\u00eb", "Zoe\u0308", "ZO\u00cb", "Zo\xeb", "Zo\ufffd", "a/b", `a\b`, `a\nb`, "a\nb", `a"b`, "a\tb", `\u0041`, "A",
	"😀", "\u212aelvin", "kelvin", "50%", "a_b", "nfoo", "\nfoo", "\x1ffoo", "{x}", "true", "12345", "1.5", "",
}

// Numbers are values of fields as they are written. Some spell the same number.
var Numbers = []string{"12345", "1.2345e4", "123450E-1", "1.50", "15e-1", "0", "-0", "100", "1e2", "1e400", "1e999999", "true", "null"}

// Fields are those that events may have.
var Fields = []string{"user", "User", "näme", "tags", "req.id", "Records.user"}

// Event is a line and what it means.
type Event struct {
	Line    string
	Time    time.Time
	Values  map[string][]string // by field; nil if the line is not a JSON object
	Decoded string              // the line with its escapes replaced, if it is an object
}

// Has reports whether the event meets a condition of a query.
func (e *Event) Has(condition string) bool {
	field, value, _ := strings.Cut(condition, "=")
	field, negated := strings.CutSuffix(field, "!")
	values := e.Values[field]
	if values == nil && field == "Records.user" {
		values = e.Values["user"]
	}
	return slices.Contains(values, value) != negated
}

// Contains reports whether the event has a text of a query.
func (e *Event) Contains(text string) bool {
	return strings.Contains(e.Line, text) || e.Values != nil && strings.Contains(e.Decoded, text)
}

// Generator is for one goroutine.
type Generator struct{ *rand.Rand }

// New returns the generator of a seed.
func New(seed uint64) Generator { return Generator{rand.New(rand.NewPCG(seed, 0))} }

// Pick returns an element of a list.
func (g Generator) Pick(list ...string) string { return list[g.IntN(len(list))] }

// Term returns one of [Words] or [Numbers] that a query can have.
func (g Generator) Term() string {
	return strings.ToValidUTF8(g.Pick(slices.Concat(Words, Numbers)...), "\ufffd")
}

// Event returns an event of an hour. About one in textEvery is not a JSON object, and none if that is 0.
func (g Generator) Event(hour time.Time, textEvery int) Event {
	at := hour.Add(time.Duration(g.IntN(6)) * 11 * time.Minute).Add(time.Duration(g.IntN(3)) * time.Microsecond)
	b := &builder{Generator: g, values: map[string][]string{}}
	b.syntax(g.Pick("{", "{", " { ") + `"time":"` + at.Format(time.RFC3339Nano) + `"`)
	for range g.IntN(4) {
		b.member()
	}
	b.syntax(g.Pick("}", "}", " } "))
	e := Event{b.line.String(), at, b.values, b.decoded.String()}
	if textEvery > 0 && g.IntN(textEvery) == 0 {
		plain := at.Format(time.RFC3339Nano) + " user=" + strings.ReplaceAll(g.Pick(Words...), "\n", " ") + g.Pick("", `\`, `\u00`)
		e = Event{Line: g.Pick(plain, strings.TrimRight(e.Line, " }")+",", strings.TrimRight(e.Line, " }")+",}"), Time: at}
	}
	return e
}

type builder struct {
	Generator
	line, decoded strings.Builder
	values        map[string][]string
}

func (b *builder) syntax(text string) {
	b.line.WriteString(text)
	b.decoded.WriteString(text)
}

// member writes one that may replace an earlier one of its name.
func (b *builder) member() {
	name := b.Pick("user", "User", "näme", "tags", "req", "Records")
	b.syntax(",")
	b.quote(name)
	b.syntax(b.Pick(":", " : "))
	switch name {
	case "tags":
		b.syntax("[")
		first := b.value()
		b.syntax(",")
		b.values[name] = []string{first, b.value()}
		b.syntax("]")
	case "req", "Records":
		inner := map[string]string{"req": "id", "Records": "user"}[name]
		b.syntax("{")
		b.quote(inner)
		b.syntax(":")
		b.values[name+"."+inner] = []string{b.value()}
		b.syntax("}")
	default:
		b.values[name] = []string{b.value()}
	}
}

func (b *builder) value() string {
	if b.IntN(4) == 0 {
		number := b.Pick(Numbers...)
		b.syntax(number)
		return number
	}
	word := b.Pick(Words...)
	b.quote(word)
	return word
}

// quote writes a string, and in one of three strings escapes more than it must.
func (b *builder) quote(text string) {
	short := map[rune]string{'"': `\"`, '\\': `\\`, '/': `\/`, '\n': `\n`, '\t': `\t`}
	eager := b.IntN(3) == 0
	b.syntax(`"`)
	b.decoded.WriteString(text)
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		invalid, must := r == utf8.RuneError && size == 1, r < ' ' || r == '"' || r == '\\'
		switch {
		case invalid, !must && (!eager || b.IntN(2) == 0):
			b.line.WriteString(text[:size])
		case short[r] != "" && b.IntN(2) == 0:
			b.line.WriteString(short[r])
		case r == utf8.RuneError && b.IntN(2) == 0:
			b.line.WriteString(`\ud83d`) // half of a pair
		default:
			for _, unit := range utf16.Encode([]rune{r}) {
				fmt.Fprintf(&b.line, b.Pick(`\u%04x`, `\u%04X`), unit)
			}
		}
		text = text[size:]
	}
	b.syntax(`"`)
}
