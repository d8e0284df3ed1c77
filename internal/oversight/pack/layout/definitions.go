package layout

// Which definitions of tables a package has. A table keeps its numbers when it is renamed, and its rows can be read only by
// the definitions under all its names (docs/format.md §31.14).

import (
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/oversight/pack"
	"graven/internal/sql/proven"
)

// definition is a put of a table's document.
type definition struct {
	*Table
	key string
	seq uint64
}

// AllDefinitions returns the keys of the definitions of all tables.
func AllDefinitions() Range { return prefixRange(record.SpaceSQL, []byte("/table ")) }

// definitionRanges returns the definitions that the lists must cover. held are those of the tables that holds name.
func (p *Plan) definitionRanges(basis Basis, held []Range) []Range {
	all, ranges := AllDefinitions(), held
	if p.selection.Narrowed() {
		ranges = nil
		for _, name := range p.selection.Tables {
			ranges = append(ranges, keyRange(record.SpaceSQL, proven.TableKey(name)))
		}
	} else if !p.isSparing() {
		return []Range{all}
	}
	for _, v := range basis {
		if p.Version >= 6 && all.Holds(v.Op.Space, v.Op.Key) {
			ranges = append(ranges, keyRange(record.SpaceSQL, v.Op.Key))
		}
	}
	return ranges
}

func readDefinitions(basis Basis) (definitions []definition, _ error) {
	for _, v := range basis {
		if v.HasValue() && v.Op.Space == record.SpaceSQL {
			t, err := readTable(v.Value)
			if err != nil {
				return nil, fmt.Errorf("the definition of a table in record %d: %w", v.Seq, err)
			}
			definitions = append(definitions, definition{t, string(v.Op.Key), v.Seq})
		}
	}
	return definitions, nil
}

// selectedTables returns whether a definition is one of a table that has, or has had, a selected name.
func selectedTables(s pack.Selection, definitions []definition) func(*Table) bool {
	keys, numbers := map[string]bool{}, map[int64]bool{}
	for _, name := range s.Tables {
		keys[string(proven.TableKey(name))] = true
	}
	for _, d := range definitions {
		if keys[d.key] {
			for _, number := range append([]int64{d.Number}, d.earlier...) {
				numbers[number] = true
			}
		}
	}
	return func(t *Table) bool {
		return !s.Narrowed() || numbers[t.Number] || slices.ContainsFunc(t.earlier, func(number int64) bool { return numbers[number] })
	}
}

// WithoutOtherTables drops the definitions under each name that no selected table has had.
func WithoutOtherTables(s pack.Selection, basis Basis) (Basis, error) {
	definitions, err := readDefinitions(basis)
	needed, isSelected := map[string]bool{}, selectedTables(s, definitions)
	for _, d := range definitions {
		needed[d.key] = needed[d.key] || isSelected(d.Table)
	}
	return slices.DeleteFunc(basis, func(v Version) bool {
		return s.Narrowed() && v.Op.Space == record.SpaceSQL && !needed[string(v.Op.Key)]
	}), err
}
