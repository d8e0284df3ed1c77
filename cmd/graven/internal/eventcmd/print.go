package eventcmd

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/events/eventsearch"
	"graven/internal/format/csvcell"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// errEnough ends a search that has reached its limit.
var errEnough = errors.New("the limit is reached")

// shape says what is printed of the matches.
type shape struct {
	count           bool
	countBy, unique string
	fields          []string
	limit           uint64
}

func (s *shape) namedFields() []string {
	return slices.DeleteFunc(append([]string{s.countBy, s.unique}, s.fields...), func(field string) bool { return field == "" })
}

// printer prints the matches of a search.
type printer struct {
	shape
	app     *cli.App
	listing *cli.Listing
	dated   bool // so a CSV file has the column "possible"

	matches, possible, repeats uint64
	last                       events.Cursor       // of the match that has reached the limit
	counts                     *eventsearch.Counts // see counter
	seen                       map[[16]byte]bool

	unmet []string // the fields of the shape that no match has had
}

func newPrinter(a *cli.App, s shape, dated bool) *printer {
	columns := []string{"time", "record", "event"}
	switch {
	case s.count:
		columns = []string{"count"}
	case s.countBy != "":
		columns = []string{"count", s.countBy}
	case len(s.fields) > 0:
		columns = s.fields
	}
	if dated && !s.count && s.countBy == "" {
		columns = append(slices.Clip(columns), "possible")
	}
	p := &printer{shape: s, app: a, dated: dated, listing: a.Listing(columns...), seen: map[[16]byte]bool{}}
	if s.countBy != "" {
		p.listing.Titled("COUNT", s.countBy)
	}
	p.unmet = s.namedFields()
	return p
}

// spelling returns the name under which a match has a field of the shape.
func (p *printer) spelling(m *eventsearch.Match, field string) string {
	if other := events.Unwrapped(field, ""); other != "" && !m.Has(field) {
		return other
	}
	return field
}

// counter returns the counts of --count and --count-by.
func (p *printer) counter() *eventsearch.Counts {
	if p.counts == nil {
		p.counts = eventsearch.NewCounts(p.countBy)
	}
	return p.counts
}

// counted takes the place of print for the matches that were added to the counter directly.
func (p *printer) counted() {
	c := p.counter()
	p.matches = c.Matches
	if c.Without < c.Matches {
		p.unmet = nil
	}
}

// watchFields remembers what the fields of the shape cannot show of a match.
func (p *printer) watchFields(m *eventsearch.Match) {
	p.unmet = slices.DeleteFunc(p.unmet, func(field string) bool { return m.Has(p.spelling(m, field)) })
}

// sayUnseen names what the fields of the shape could not show.
func (p *printer) sayUnseen() {
	if p.matches == 0 {
		return
	}
	for _, field := range p.unmet {
		p.app.Talk("note: no match has the field %q", field)
	}
}

// isRepeat reports whether an earlier match had the same value in the field of --unique.
func (p *printer) isRepeat(m *eventsearch.Match) bool {
	field := p.spelling(m, p.unique)
	if id := string(m.JSON(field)); id == "" || id == "null" || id == `""` {
		return false
	}
	hash, length := sha256.New(), make([]byte, 0, binary.MaxVarintLen64)
	for value := range m.ValuesSeq(field) {
		hash.Write(binary.AppendUvarint(length, uint64(len(value))))
		hash.Write(value)
	}
	sum := hash.Sum(nil)
	repeat := p.seen[[16]byte(sum[:16])]
	p.seen[[16]byte(sum[:16])] = true
	return repeat
}

func (p *printer) print(m *eventsearch.Match) (err error) {
	p.watchFields(m)
	if p.unique != "" && p.isRepeat(m) {
		p.repeats++
		return nil
	}
	if m.Possible {
		p.possible++
	}
	switch p.matches++; {
	case p.count:
	case p.countBy != "":
		p.counter().Add(&m.Event)
	case len(p.fields) > 0:
		err = p.printFields(m)
	case p.app.CSV():
		err = p.row(m, m.Time.Format(time.RFC3339Nano), m.Seq, validUTF8(string(m.Line)))
	case p.app.JSON() && !m.IsJSON():
		err = p.line(m, appendString(nil, m.Line))
	default:
		err = p.line(m, m.Line)
	}
	if err == nil && p.matches == p.limit {
		p.last = m.Cursor()
		return errEnough
	}
	return err
}

func joinValues(values iter.Seq[[]byte]) string {
	var text strings.Builder
	for value := range values {
		text.WriteString(", ")
		text.Write(value)
	}
	return strings.TrimPrefix(text.String(), ", ")
}

// validUTF8 replaces the bytes for which a parser of JSON or CSV would reject the whole output.
func validUTF8(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

func appendString(dst, text []byte) []byte {
	return record.AppendString(dst, validUTF8(string(text)))
}

func (p *printer) row(m *eventsearch.Match, cells ...any) error {
	if p.dated {
		cells = append(cells, m.Possible)
	}
	return p.listing.Row(cells...)
}

// markedPossible returns a JSON object with the mark of a possible match. A string becomes its member "line".
func markedPossible(value []byte) []byte {
	const mark = `{"@possible":true`
	members, isObject := bytes.CutPrefix(bytes.TrimSpace(value), []byte("{"))
	switch members = bytes.TrimSpace(members); {
	case !isObject:
		return slices.Concat([]byte(mark+`,"line":`), value, []byte("}"))
	case members[0] == '}':
		return []byte(mark + "}")
	}
	return slices.Concat([]byte(mark+","), members)
}

// line writes bytes as they are, except that they cannot control a terminal, that JSON is valid UTF-8, and that JSON and a terminal
// mark a possible match.
func (p *printer) line(m *eventsearch.Match, text []byte) error {
	if p.app.JSON() {
		text = []byte(validUTF8(string(text)))
	}
	switch {
	case m.Possible && p.app.JSON():
		text = markedPossible(text)
	case m.Possible && p.listing.Terminal:
		text = append([]byte("? "), text...)
	}
	if p.listing.Terminal {
		text = []byte(cli.EscapeText(string(text), "\t"))
	}
	if _, err := p.app.Out.Write(text); err != nil {
		return err
	}
	_, err := io.WriteString(p.app.Out, "\n")
	return err
}

// printFields prints a CSV row, or an object with the fields that the event has.
func (p *printer) printFields(m *eventsearch.Match) error {
	if p.app.CSV() {
		cells := make([]any, len(p.fields))
		for i, field := range p.fields {
			name := p.spelling(m, field)
			text := joinValues(m.ValuesSeq(name))
			if cells[i] = validUTF8(text); text != "" && text == string(m.JSON(name)) { // neither a string nor a list
				cells[i] = cli.CSVCell{Text: validUTF8(text), Kind: csvcell.Number}
			}
		}
		return p.row(m, cells...)
	}
	var members [][]byte
	for _, field := range p.fields {
		if value := m.JSON(p.spelling(m, field)); value != nil {
			members = append(members, slices.Concat(appendString(nil, []byte(field)), []byte(":"), value))
		}
	}
	return p.line(m, slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}")))
}

// end prints the counts, the largest first.
func (p *printer) end() error {
	row := func(n uint64, value *string) error {
		if p.listing.Table != nil {
			return p.listing.Table.Add(n, *cmp.Or(value, new("(none)")))
		}
		return p.listing.Print(map[string]any{"count": n, "value": value}, func(w io.Writer) {
			fmt.Fprintf(w, "%d\t%s\n", n, cli.OneLine(*cmp.Or(value, new("(none)"))))
		}, n, value)
	}
	if p.count {
		return p.listing.Print(map[string]uint64{"count": p.matches}, func(w io.Writer) { fmt.Fprintln(w, p.matches) }, p.matches)
	}
	for value, n := range p.counter().Largest() {
		if p.app.CSV() {
			value = validUTF8(value)
		}
		if err := row(n, &value); err != nil {
			return err
		}
	}
	if without := p.counter().Without; without > 0 {
		return p.listing.End(row(without, nil))
	}
	return p.listing.End(nil)
}
