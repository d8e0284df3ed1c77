package changes

import (
	"errors"
	"iter"
	"regexp"
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/sql/proven"
	"graven/internal/sql/tables"
)

// publicSchema matches the only schema that a table's name can be qualified with.
var publicSchema = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^((?i:public)|"public")\.`) })

// FindTable returns the name of the table that text means, among all tables that existed at any time
// up to record at. An exact name comes first. Otherwise text is read as SQL reads it: "public." is
// dropped, double quotes are removed, and an unquoted name is folded to lower case. If no table ever
// had the name, found is false and name is what SQL would read.
func (d *Decoder) FindTable(at uint64, text string) (name string, found bool, err error) {
	names := readings(text)
	best := len(names)
	for at > 0 && best > 0 {
		c, err := d.catalogAt(at)
		if err != nil {
			return "", false, err
		}
		for _, def := range c.byNumber {
			if i := slices.Index(names[:best], def.Name); i >= 0 && def.object == Table {
				best = i
			}
		}
		at = max(c.first, 1) - 1
	}
	return names[min(best, len(names)-1)], best < len(names), nil
}

// OtherNames finds the last table that had a name up to record at, and returns the other names that it had in the
// records from first to last, newest first.
func (d *Decoder) OtherNames(at uint64, name string, first, last uint64) (names []string, err error) {
	table, err := d.lastNamed(at, name)
	if table == nil {
		return nil, err
	}
	for last >= max(first, 1) {
		c, err := d.catalogAt(last)
		if err != nil {
			return nil, err
		}
		switch def := c.table(table.identity()); {
		case def != nil:
			if def.Name != name && !slices.Contains(names, def.Name) {
				names = append(names, def.Name)
			}
			last = max(def.entry.Seq, 1) - 1
		case c.first > table.entry.Seq: // it had been dropped
			last = c.first - 1
		default:
			return names, nil
		}
	}
	return names, nil
}

// SelectTable adds to a query of the space of SQL every transaction with a change that [Change.Concerns] a table's name.
// history yields the versions of a key in that space.
func (d *Decoder) SelectTable(q *ledger.RecordQuery, name string, history func(key []byte) iter.Seq2[ledger.Entry, error]) error {
	key := tables.DocKey(tables.TablePrefix, name)
	q.Keys = append(q.Keys, key)
	numbers := map[int64]bool{}
	for e, err := range history(key) {
		var def *definition
		if err == nil && e.Live {
			def, err = d.readDefinition(e)
		}
		if err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
		if def != nil && !numbers[def.number] {
			numbers[def.number] = true
			q.Prefixes = append(q.Prefixes, proven.RowPrefix(def.number))
		}
	}
	return nil
}

// lastNamed returns the newest definition of a table with this name up to record at, or nil.
func (d *Decoder) lastNamed(at uint64, name string) (*definition, error) {
	for at > 0 {
		c, err := d.catalogAt(at)
		if err != nil {
			return nil, err
		}
		for _, def := range c.tables {
			if def.Name == name {
				return def, nil
			}
		}
		at = max(c.first, 1) - 1
	}
	return nil, nil
}

// readings returns the names that text can mean, from the literal one to that of SQL.
func readings(text string) []string {
	bare := publicSchema().ReplaceAllString(text, "")
	switch {
	case bare == "":
		return []string{text}
	case len(bare) > 2 && bare[0] == '"' && bare[len(bare)-1] == '"':
		return []string{text, strings.ReplaceAll(bare[1:len(bare)-1], `""`, `"`)}
	}
	return []string{text, bare, strings.ToLower(bare)}
}
