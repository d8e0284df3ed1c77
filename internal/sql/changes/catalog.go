package changes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/tables"
)

// A Source reads the space of SQL in one vault. Keys have no space byte, and at is the newest record
// that counts. Errors are those of [ledger.View].
type Source interface {
	Get(at uint64, key []byte) (ledger.Entry, error)
	List(at uint64, prefix []byte) iter.Seq2[ledger.Entry, error]
	Bytes(e ledger.Entry) ([]byte, error)
	// Diff yields what [ledger.Diff] yields for the two lists of a prefix, without listing all their keys.
	Diff(from, to uint64, prefix []byte) iter.Seq2[ledger.Change, error]
}

// A Decoder describes changes. It caches definitions and is not safe for concurrent use.
type Decoder struct {
	source Source
	recent []*catalog // the most recently loaded one first
}

// NewDecoder returns a decoder that reads from source.
func NewDecoder(source Source) *Decoder { return &Decoder{source: source} }

// catalogKey is written by every transaction that changes a definition.
const catalogKey = "/catalog"

// catalog holds the definitions that were in force in the records from first to last.
type catalog struct {
	first, last uint64                // first is 0 if the vault had no tables yet
	byNumber    map[int64]*definition // all objects share one series of numbers; a table is under its first number
	tables      map[int64]*definition // by the number that their rows have now
	reserved    int64                 // the greatest number that has been given out
	unknown     []ledger.Entry        // documents that could not be decoded
}

// HasTables reports whether SQL had defined anything in the vault up to record at.
func (d *Decoder) HasTables(at uint64) (bool, error) {
	c, err := d.catalogAt(at)
	return err == nil && c.first > 0, err
}

// catalogAt returns the definitions right after record at.
func (d *Decoder) catalogAt(at uint64) (*catalog, error) {
	for _, c := range d.recent {
		if c.first <= at && at <= c.last {
			return c, nil
		}
	}
	var first uint64
	if e, err := d.source.Get(at, []byte(catalogKey)); err == nil {
		first = e.Seq
	} else if !errors.Is(err, base.ErrNotFound) {
		return nil, err
	}
	for _, c := range d.recent {
		if c.first == first {
			c.last = max(c.last, at)
			return c, nil
		}
	}
	c := &catalog{first: first, last: at, byNumber: map[int64]*definition{}, tables: map[int64]*definition{}}
	if first > 0 {
		if err := d.load(c); err != nil {
			return nil, err
		}
	}
	const kept = 3 // the catalogues before and after a transaction, and a neighbour
	d.recent = slices.Insert(d.recent[:min(len(d.recent), kept-1)], 0, c)
	return c, nil
}

// load reads the definitions of c, and shares those that a recent catalogue has too.
func (d *Decoder) load(c *catalog) error {
	known := map[record.ID]*definition{}
	for _, other := range d.recent {
		for _, def := range other.byNumber {
			known[def.entry.Value] = def
		}
	}
	for e, err := range d.source.List(c.last, []byte("/")) {
		if err != nil {
			return err
		}
		if string(e.Key) == catalogKey {
			if c.reserved, err = d.readReserved(e); err != nil {
				return err
			}
		}
		if isBookkeeping(e.Key) {
			continue
		}
		e.Key = bytes.Clone(e.Key)
		def := known[e.Value]
		if def == nil || def.entry.Seq != e.Seq || !bytes.Equal(def.entry.Key, e.Key) {
			if def, err = d.readDefinition(e); err != nil {
				return err
			}
		}
		if def == nil || c.byNumber[def.identity()] != nil || c.tables[def.number] != nil {
			c.unknown = append(c.unknown, e)
			continue
		}
		if c.byNumber[def.identity()] = def; def.object == Table {
			c.tables[def.number] = def
		}
	}
	c.findSchemas()
	return nil
}

// readReserved returns the member "last" of the catalogue's own document, or 0 if it cannot be decoded.
func (d *Decoder) readReserved(e ledger.Entry) (int64, error) {
	if e.Size > MaxDocument {
		return 0, nil
	}
	text, err := d.source.Bytes(e)
	var doc struct{ Last int64 }
	if err != nil || json.Unmarshal(text, &doc) != nil {
		return 0, err
	}
	return doc.Last, nil
}

// findSchemas tells each definition whether its name begins with that of a schema.
func (c *catalog) findSchemas() {
	schemas := map[string]bool{}
	for _, def := range c.byNumber {
		schemas[def.Name] = schemas[def.Name] || def.object == Schema
	}
	for _, def := range c.byNumber {
		schema, _, dotted := strings.Cut(def.Name, ".")
		def.qualified = dotted && schemas[schema]
	}
}

// isBookkeeping reports whether a key is the catalogue's version or the counter of a sequence.
func isBookkeeping(key []byte) bool {
	return string(key) == catalogKey || bytes.HasPrefix(key, []byte("/counter "))
}

// table returns the definition of the table with this first number, or nil.
func (c *catalog) table(number int64) *definition {
	if def := c.byNumber[number]; def != nil && def.object == Table {
		return def
	}
	return nil
}

// numbers returns the numbers of all objects in either catalogue, in the order of their names.
func numbers(before, after *catalog) []int64 {
	all := maps.Clone(before.byNumber)
	maps.Copy(all, after.byNumber)
	return slices.SortedFunc(maps.Keys(all), func(x, y int64) int {
		return cmp.Or(cmp.Compare(all[x].Name, all[y].Name), cmp.Compare(x, y))
	})
}

// compare returns the change between two versions of a definition, either of which may be nil.
func compare(was, now *definition) (c Change, changed bool) {
	named := cmp.Or(now, was)
	c = Change{Object: named.object, Action: Alter, Name: named.Name, Key: named.entry.Key, was: was, now: now}
	if was != nil {
		c.Before = &was.entry
	}
	if now != nil {
		c.After = &now.entry
	}
	switch {
	case was == nil:
		c.Action = Create
	case now == nil:
		c.Action = Drop
	case was.Name != now.Name:
		c.Action, c.OldName = Rename, was.Name
	case was.entry.Value == now.entry.Value, tables.OnlyReserves(was.table, now.table):
		return c, false
	}
	return c, true
}
