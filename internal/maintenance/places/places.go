// Package places names the tables, streams and prefixes that values belong to, and counts what a plan destroys in each.
//
// Shreds, disposals and changes of the rules all count with a [Tally], so their reports cannot differ in what they call
// current.
package places

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/appendonly"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Place names a group of a report; see [retention.CoverageGroup].
type Place struct{ Kind, Name string }

// overflow has the group for the places of a kind beyond [retention.MaxGroups].
var overflow = map[string]string{"prefix": "other prefixes", "table": "other tables", "dropped table": "other tables", "stream": "other streams"}

// Namer gives values their places in one report.
type Namer struct {
	prefix []byte
	tables map[int64]Place
	places map[Place]bool // that the report names
	named  map[string]int // how many those are, by their overflow
}

// NewNamer returns one for a view. With a prefix, only its keys have places, by their next segment.
func NewNamer(w *ledger.View, prefix string) (*Namer, error) {
	tables, err := Tables(w)
	return &Namer{prefix: []byte(prefix), tables: tables, places: map[Place]bool{}, named: map[string]int{}}, err
}

// Of returns the place of a value, or the zero value for what is not counted.
func (n *Namer) Of(op *record.Op) Place {
	kind := retain.KindOf(op)
	rest, selected := bytes.CutPrefix(op.Key, n.prefix)
	switch number, isRow := retain.TableOf(op); {
	case kind == retain.KeyVersion && selected:
		return Place{"prefix", KeyText(op.Key[:len(n.prefix)+bytes.IndexByte(rest, '/')+1])}
	case len(n.prefix) > 0, kind == retain.Structure, number > 0 && !isRow:
		return Place{}
	case kind == retain.Appended:
		return Place{Kind: "appended"}
	case kind.IsCompanion():
		return Place{Kind: "companions"}
	default:
		return cmp.Or(n.tables[number], Place{"unknown", fmt.Sprintf("space %02x", op.Space)})
	}
}

// Bounded returns the place under which the report counts the values of another.
func (n *Namer) Bounded(at Place) Place {
	if other := overflow[at.Kind]; !n.places[at] && other != "" {
		if n.named[other] == retention.MaxGroups {
			return Place{Kind: other}
		}
		n.named[other]++
		n.places[at] = true
	}
	return at
}

// Tables returns the last name of each number that a table has had.
func Tables(w *ledger.View) (map[int64]Place, error) {
	w = w.In(record.SpaceSQL)
	places, defined := map[int64]Place{}, map[int64]uint64{}
	for newest, err := range w.List(ledger.Query{Prefix: []byte(appendonly.TablePrefix), Deleted: true}) {
		if err != nil {
			return nil, err
		}
		for e, err := range w.History(newest.Key) {
			if err != nil {
				return nil, err
			}
			if !e.Live {
				continue
			}
			d, err := Definition(w, e)
			if err != nil {
				return nil, err
			}
			at := Place{"dropped table", d.Name}
			if e.Seq == newest.Seq {
				at.Kind = "table"
			}
			for _, number := range d.Numbers() {
				if e.Seq > defined[number] {
					places[number], defined[number] = at, e.Seq
				}
			}
		}
	}
	return places, nil
}

// Definition reads a version of a table's definition.
func Definition(w *ledger.View, e ledger.Entry) (*retain.Definition, error) {
	value, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	text, err := value.Bytes()
	if err != nil {
		return nil, err
	}
	d, err := retain.ParseDefinition(e.Key, text)
	if err != nil {
		return nil, fmt.Errorf("%w: the definition %q of record %d: %w", base.ErrUnsupported, e.Key, e.Seq, err)
	}
	return d, nil
}

// KeyText returns a key as JSON can carry it.
func KeyText(key []byte) string {
	if utf8.Valid(key) {
		return string(key)
	}
	return "b64:" + base64.StdEncoding.EncodeToString(key)
}

// LiveTables returns the definitions of the tables that exist.
func LiveTables(w *ledger.View) (tables []*retain.Definition, err error) {
	w = w.In(record.SpaceSQL)
	for e, err := range w.List(ledger.Query{Prefix: []byte(appendonly.TablePrefix)}) {
		var d *retain.Definition
		if err == nil {
			d, err = Definition(w, e)
		}
		if err != nil {
			return nil, err
		}
		tables = append(tables, d)
	}
	return tables, nil
}
