package proven

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/format/record"
)

// Documents have one spelling (docs/format.md, sections 2 and 19.3), and here nothing else is read. encoding/json would
// take "COLUMNS" for "columns", and of two members the last: whoever wrote both could show one table to a program in Go
// and another one to all others.

// object is a JSON object, whose names are all different.
type object map[string]any // string, uint64, bool, nil, object, []any

var errDocument = errors.New("it does not follow the format in Graven's specification")

// parser reads a document.
type parser struct {
	text string
	deep int
}

// parse reads an object.
func parse(text []byte) (object, error) {
	p := parser{text: string(text)}
	v, err := p.value()
	o, is := v.(object)
	if err == nil && (!is || p.text != "" || !utf8.Valid(text)) {
		err = errDocument
	}
	return o, err
}

func (p *parser) takes(word string) (is bool) {
	p.text, is = strings.CutPrefix(p.text, word)
	return is
}

func (p *parser) value() (v any, err error) {
	const deepest = 8
	if p.deep++; p.deep > deepest {
		return nil, errDocument
	}
	defer func() { p.deep-- }()
	switch {
	case p.takes("{"):
		return p.object()
	case p.takes("["):
		list := []any{}
		for !p.takes("]") {
			if len(list) > 0 && !p.takes(",") {
				return nil, errDocument
			}
			if v, err = p.value(); err != nil {
				return nil, err
			}
			list = append(list, v)
		}
		return list, nil
	case p.takes("null"):
		return nil, nil
	case p.takes("true"):
		return true, nil
	case strings.HasPrefix(p.text, `"`):
		return p.string()
	}
	rest := strings.TrimLeft(p.text, "0123456789")
	digits := p.text[:len(p.text)-len(rest)]
	n, err := strconv.ParseUint(digits, 10, 53)
	if err != nil || strconv.FormatUint(n, 10) != digits {
		return nil, errDocument
	}
	p.text = rest
	return n, nil
}

func (p *parser) object() (any, error) {
	o := object{}
	for !p.takes("}") {
		if len(o) > 0 && !p.takes(",") {
			return nil, errDocument
		}
		name, err := p.string()
		if err != nil || !p.takes(":") {
			return nil, errDocument
		}
		if _, twice := o[name]; twice {
			return nil, fmt.Errorf("%w: it has two members %q", errDocument, name)
		}
		if o[name], err = p.value(); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// string reads one. A quotation mark within it is \u0022, so the next one ends it.
func (p *parser) string() (string, error) {
	if !p.takes(`"`) {
		return "", errDocument
	}
	raw, rest, ended := strings.Cut(p.text, `"`)
	if !ended {
		return "", errDocument
	}
	p.text = rest
	if !strings.ContainsFunc(raw, mayBeEscaped) {
		return raw, nil
	}
	parts := strings.Split(raw, `\u00`)
	s := strings.Builder{}
	s.WriteString(parts[0])
	for _, part := range parts[1:] {
		if len(part) < 2 {
			return "", errDocument
		}
		code, err := strconv.ParseUint(part[:2], 16, 8)
		if err != nil {
			return "", errDocument
		}
		s.WriteRune(rune(code))
		s.WriteString(part[2:])
	}
	if string(record.AppendString(nil, s.String())) != `"`+raw+`"` {
		return "", errDocument
	}
	return s.String(), nil
}

// mayBeEscaped is false for characters that are their own canonical spelling. Most strings have no others.
func mayBeEscaped(r rune) bool { return r < ' ' || r > '~' || r == '\\' }

// known are all names that definitions have, of tables and what is in them, views and sequences.
var known = strings.Fields(`v last table name columns primary primaryName indexes checks foreign members column member type notNull default deferrable match notValid shown
	identity computed missing index unique rule building check references refs onDelete onUpdate view query sequence start increment min max`)

// CheckDefinition refuses the document of a table, a view or a sequence, or that of the catalogue, if another reader
// could find another thing in it: with two members or columns of one name, or a member such as "COLUMNS".
func CheckDefinition(text []byte) error {
	v, err := parse(text)
	if err != nil {
		return err
	}
	return checkNames(v)
}

func checkNames(v any) error {
	switch v := v.(type) {
	case []any:
		taken := map[any]bool{} // names and numbers of columns
		for _, x := range v {
			if err := checkNames(x); err != nil {
				return err
			}
			c, _ := x.(object)
			number, is := c["column"].(uint64)
			name, _ := c["name"].(string)
			if !is {
				continue
			}
			if taken[number] || taken[name] {
				return fmt.Errorf("%w: there are two columns %q or with number %d", errDocument, name, number)
			}
			taken[number], taken[name] = true, true
		}
	case object:
		for name, x := range v {
			if !slices.Contains(known, name) && slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) }) {
				return fmt.Errorf("%w: %q is not an allowed member", errDocument, name)
			}
			if err := checkNames(x); err != nil {
				return err
			}
		}
	}
	return nil
}

// document is what is needed of a table's document.
type document struct {
	number  int64
	name    string
	class   string // empty: it is not encrypted
	columns []column
	primary []int // where its columns stand; none: rows have ids of their own
}

type column struct {
	name, member, kind string
	missing            *string
}

func readTable(text []byte) (*document, error) {
	o, err := parse(text)
	if err == nil {
		err = checkNames(o)
	}
	if err != nil {
		return nil, err
	}
	number, ok1 := o["table"].(uint64)
	name, ok2 := o["name"].(string)
	columns, ok3 := o["columns"].([]any)
	if !ok1 || !ok2 || !ok3 {
		return nil, fmt.Errorf("%w: it requires the members table, name and columns", errDocument)
	}
	d := &document{number: int64(number), name: name}
	d.class, _ = o["class"].(string)
	places := map[any]int{}
	for i, x := range columns {
		c, _ := x.(object)
		_, numbered := c["column"].(uint64)
		name, ok1 := c["name"].(string)
		member, ok2 := c["member"].(string)
		kind, ok3 := c["type"].(string)
		missing, ok4 := c["missing"].(string)
		_, said := c["missing"]
		if !numbered || !ok1 || !ok2 || !ok3 || said != ok4 {
			return nil, fmt.Errorf("%w: column %d requires the members column, name, member and type", errDocument, i+1)
		}
		one := column{name: name, member: member, kind: kind}
		if said {
			one.missing = &missing
		}
		d.columns = append(d.columns, one)
		places[c["column"]] = i
	}
	primary, _ := o["primary"].([]any)
	for _, n := range primary {
		number, is := n.(uint64) // an array or an object cannot be looked up
		i, there := places[number]
		if !is || !there {
			return nil, fmt.Errorf("%w: there is no column %v for the primary key", errDocument, n)
		}
		d.primary = append(d.primary, i)
	}
	return d, nil
}

// row puts the members of a row in the order of the columns.
func (d *document) row(text []byte) ([]*string, error) {
	members, err := parse(text)
	if err != nil {
		return nil, err
	}
	for name, v := range members {
		if _, is := v.(string); !is && v != nil {
			return nil, fmt.Errorf("%w: member %q is not a string", errDocument, name)
		}
	}
	row := make([]*string, len(d.columns))
	for i, c := range d.columns {
		v, there := members[c.member]
		if text, is := v.(string); is {
			row[i] = &text
		} else if !there {
			row[i] = c.missing
		}
	}
	return row, nil
}
