package tables

import (
	"encoding/json"
	"math"
	"slices"

	"graven/internal/sql/types"
)

// specialVersion is the version of the format that adds NaN, infinities and the years outside 1 to 9999. A reader of an
// older version would compare some of them as text, so the record that first stores one also raises the version.
const specialVersion = 3

// isSpecial reports whether storing a value needs specialVersion.
func isSpecial(t types.Type, v any) bool {
	const firstDay, lastDay = -730_119, 2_921_939 // 0001-01-01 and 9999-12-31
	switch x := v.(type) {
	case []any:
		return slices.ContainsFunc(x, func(v any) bool { return isSpecial(t.Elem(), v) })
	case float64:
		return math.IsNaN(x) // every version has infinite floats
	case int64:
		if t.Kind == types.Timestamp || t.Kind == types.TimestampTZ {
			x = types.DateOf(x)
		} else if t.Kind != types.Date {
			return false
		}
		return x < firstDay || x > lastDay
	}
	return !types.IsFinite(t, v)
}

// hasSpecial reports whether storing a row needs specialVersion.
func (t *Table) hasSpecial(row []any) bool {
	for i := range t.Columns {
		if isSpecial(t.Columns[i].Typ, row[i]) {
			return !t.Temporary()
		}
	}
	return false
}

// missingIsSpecial reports whether the value that older rows have in the column needs specialVersion.
func (c Column) missingIsSpecial() bool {
	if c.Missing == nil {
		return false
	}
	v, err := types.Parse(c.Typ, *c.Missing)
	return err == nil && isSpecial(c.Typ, v)
}

// RaiseVersion makes the commit raise the version in the catalogue if the transaction's rows need that. It also keeps a
// changed definition from undoing such a raise, which takes no lock. newest is the present state of the SQL key space.
//
// If only the raise makes the transaction depend on the catalogue, undo is not nil and removes the raise again.
func (r *Reader) RaiseVersion(newest View) (undo func(), err error) {
	own := r.Writes[CatalogKey]
	if !r.special && own == nil {
		return nil, nil
	}
	var c Counters
	present := &Reader{View: newest}
	it, there, err := present.Peek([]byte(CatalogKey))
	if there {
		var text []byte
		if text, err = present.Text(it); err == nil {
			err = json.Unmarshal(text, &c)
		}
	}
	raised := c.V >= specialVersion
	if err != nil || raised && own == nil || !raised && !r.special {
		return nil, err
	}
	if own != nil {
		if c, err = r.counters(); err != nil {
			return nil, err
		}
	} else if _, read := r.Points[CatalogKey]; !read {
		r.Points[CatalogKey] = it.Entry.Seq
		undo = func() {
			delete(r.Points, CatalogKey)
			r.set(CatalogKey, nil)
		}
	}
	c.V = max(c.V, specialVersion)
	text, err := json.Marshal(c)
	r.set(CatalogKey, &Write{Text: text})
	return undo, err
}
