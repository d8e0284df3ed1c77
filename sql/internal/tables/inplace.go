package tables

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven"
	"graven/record"
	"graven/sql/types"
)

// Release 0.1.0 refuses all tables of a vault that has version 2 of the format. A table's new number and a sparse index
// need that version, but they only save writes. So a transaction runs with them, and when it commits to a vault of
// version 1, it makes the writes that they saved, if those fit into its record.

// ErrNeedsVersion2 means that a transaction cannot be stored in version 1 of the format.
var ErrNeedsVersion2 = errors.New("the transaction needs version 2 of the format")

// Replacements counts how often all rows of a table were replaced under the same number. Each time, an empty name was
// added to its members.
func Replacements(members []string) (n int) {
	for _, name := range members {
		if name == "" {
			n++
		}
	}
	return n
}

// Replaces reports whether all rows were replaced between another definition of the table and t.
func (t *Table) Replaces(o *Table) bool {
	return t.Number != o.Number || Replacements(t.Members) != Replacements(o.Members)
}

// WritesVersion2 reports whether the transaction has changed the catalogue, and left it at version 2.
func (r *Reader) WritesVersion2() bool {
	own, err := r.counters()
	return err == nil && own.V == 2
}

// Widens reports whether the values of one type have the same spelling as those of another, in rows and in keys.
type Widens func(from, to types.Type) bool

// InPlace adds to tx the conditions for committing r in version 1 of the format, and returns a reader that has the
// writes. It is only good for [Reader.AddTo], and r does not change. before is the catalogue at the position newest.
func (r *Reader) InPlace(tx *graven.Tx, newest View, before *Catalog, widens Widens) (*Reader, error) {
	own, err := r.counters()
	if err != nil || before.V > 1 || r.early != nil || own.NoPublic || own.PublicComment != nil {
		return nil, errors.Join(err, ErrNeedsVersion2)
	}
	conditions := *r.notes
	conditions.Points, conditions.present = maps.Clone(r.Points), maps.Clone(r.present)
	conditions.dated = slices.Clip(r.dated)
	p := &inPlace{
		from: &Reader{View: newest, Writes: r.Writes, order: r.order}, tx: tx, widens: widens,
		to: &Reader{View: r.View, Writes: maps.Clone(r.Writes), notes: &conditions},
	}
	var defined []*Table
	for _, key := range p.from.Own(CatalogKeys()) {
		prefix, w := key[:strings.IndexByte(key, ' ')+1], r.Writes[key]
		if namespaces[prefix] == "" || w.Deleted || IsTemporary(key) {
			continue
		}
		doc, _, _, err := readDefinition(prefix, w.Text)
		if t, is := doc.(*Table); is {
			defined = append(defined, t)
		} else if err == nil && VersionOf(doc, w.Text) > 1 {
			err = ErrNeedsVersion2
		}
		if err != nil {
			return nil, err
		}
	}
	p.dropReplaced(defined)
	for _, t := range defined {
		if err := p.table(before.TableNumbered(t.Identity()), t); err != nil {
			return nil, err
		}
	}
	for _, w := range p.to.Writes {
		if w.secret != nil { // of an encrypted table that was dropped again
			return nil, ErrNeedsVersion2
		}
	}
	own.V = 1
	text, err := json.Marshal(own)
	p.to.Writes[CatalogKey] = &Write{Text: text}
	return p.to, err
}

// inPlace is one call of [Reader.InPlace].
type inPlace struct {
	from, to *Reader
	tx       *graven.Tx
	widens   Widens
}

func (p *inPlace) put(key []byte, w *Write) error {
	if p.to.Writes[string(key)] = w; len(p.to.Writes) > record.MaxOps {
		return ErrNeedsVersion2
	}
	return nil
}

// table converts a table that the transaction has defined as t. was is its committed definition, or nil.
func (p *inPlace) table(was, t *Table) error {
	stored := p.definition(was, t)
	text, err := Document(stored)
	if err != nil || VersionOf(stored, text) > 1 {
		return errors.Join(err, ErrNeedsVersion2)
	}
	sparse := slices.DeleteFunc(slices.Clone(t.Indexes), func(x Index) bool { return !x.Sparse })
	if t.Earlier == nil && len(sparse) == 0 {
		return nil
	}
	p.to.Writes[string(DocKey(TablePrefix, t.Name))] = &Write{Text: text}
	all := []byte(tablePrefix(stored.Number))
	p.tx.In(record.SpaceSQL)
	p.tx.RequireUnchanged(all, After(all), p.from.View.Seq())
	if t.Earlier != nil {
		if err := p.replaceRows(t, stored); err != nil || len(sparse) == 0 {
			return err
		}
	}
	return p.from.Each(t, nil, func(key []byte, row []any) error {
		for _, x := range sparse {
			at, text, err := stored.appendIndexKey(stored.RowPrefix(x.Number), &x, row, key[len(t.RowPrefix(0)):])
			if err != nil || p.put(at, &Write{Text: text}) != nil {
				return ErrNeedsVersion2
			}
		}
		return nil
	})
}

// definition returns t with its first number and without sparse indexes.
func (p *inPlace) definition(was, t *Table) *Table {
	stored := t.Clone()
	stored.Number, stored.Earlier = t.Identity(), nil
	for i := range stored.Indexes {
		stored.Indexes[i].Sparse = false
	}
	if was == nil || t.Earlier == nil {
		return stored
	}
	// Version 1 tells by a column's member whether older rows must be read with an older definition.
	for i := range stored.Columns {
		c := &stored.Columns[i]
		if old := was.ByNumber(c.Number); old != nil && (!p.widens(old.Typ, c.Typ) || old.Missing != nil && c.Missing == nil) {
			for n := c.Number; slices.Contains(stored.Members, c.Member); n++ {
				c.Member = c.Name + "#" + strconv.Itoa(n)
			}
			stored.Members = append(stored.Members, c.Member)
		}
	}
	stored.Members = append(stored.Members, "")
	return stored
}

// dropReplaced removes the writes and conditions under all numbers of the tables that have had several.
func (p *inPlace) dropReplaced(defined []*Table) {
	first := map[int64]int64{}
	for _, t := range defined {
		for _, n := range t.Earlier {
			first[n], first[t.Number] = t.Identity(), t.Identity()
		}
	}
	ours := func(key string) bool { return first[numberOf(key)] != 0 }
	maps.DeleteFunc(p.to.present, func(key string, _ bool) bool { return ours(key) && p.to.Writes[key] != nil })
	maps.DeleteFunc(p.to.Points, func(key string, _ uint64) bool { return ours(key) && numberOf(key) != first[numberOf(key)] })
	maps.DeleteFunc(p.to.Writes, func(key string, _ *Write) bool { return ours(key) })
}

// replaceRows deletes the committed rows and index entries of stored, and writes those of t in their place.
func (p *inPlace) replaceRows(t, stored *Table) error {
	for _, x := range append([]Index{{}}, t.Indexes...) { // index 0 is the rows
		from, to := t.RowPrefix(x.Number), stored.RowPrefix(x.Number)
		for e, err := range p.from.View.List(graven.Query{Prefix: to}) {
			if err != nil {
				return LedgerError(err)
			}
			if err := p.put(e.Key, &Write{Deleted: true}); err != nil {
				return err
			}
		}
		for _, key := range p.from.Own(from, After(from)) {
			w := p.from.Writes[key]
			if w.Deleted {
				continue
			}
			if x.Number == 0 && !slices.Equal(t.Columns, stored.Columns) {
				row, err := t.Values(w.Text)
				if err != nil {
					return err
				}
				w = &Write{Text: stored.EncodeRow(row)}
			}
			if err := p.put(append(slices.Clip(to), key[len(from):]...), w); err != nil {
				return err
			}
		}
	}
	return nil
}
