package sql

import (
	"database/sql/driver"
	"encoding/binary"
	"math"
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// aside is what a LATERAL query, or a function, in a FROM sees: the tables before it.
func (s *scope) aside() *scope {
	seen := &scope{outer: s.outer, with: s.with}
	for _, at := range []*scope{s.beside, s} {
		if at == nil {
			continue
		}
		seen.relations = append(seen.relations, at.relations...)
		seen.columns = append(seen.columns, at.columns...)
	}
	return seen
}

// lateral writes a query that may use the tables before it. The engine has none such, but an argument of a table may
// hold a query that does: it packs all rows into one value, and the table unpacks them.
func (b *binder) lateral(f *syntax.SubQuery, s *scope) (string, error) {
	query, columns, err := b.query(f.Query, s.aside())
	if err != nil {
		return "", err
	}
	var packed []string
	unpack := &setCall{do: func(_ *env, a []any) (any, error) { return unpacked(a[0].([]byte)), nil }}
	columns = copied(columns, func(a *attribute) string {
		packed = append(packed, a.text)
		unpack.columns = append(unpack.columns, Column{Name: a.name, Type: a.typ})
		return "c" + itoa(len(packed))
	})
	unpack.args = []*node{native(types.Of(types.Bytea), "(SELECT pack("+strings.Join(packed, ",")+") FROM ("+query+"))")}
	text, _, err := b.set([]*setCall{unpack}, false)
	if err != nil {
		return "", err
	}
	return b.named(s, text, columns, f.Alias, f.Columns, f.At)
}

// pack makes one value of all rows. Each row is how many values it has, and these: a letter for the kind, and the
// value, a text with its length before it.
type pack struct{ all []byte }

func (p *pack) Add(args []driver.Value) error {
	p.all = binary.AppendUvarint(p.all, uint64(len(args)))
	for _, a := range args {
		switch x := a.(type) {
		case nil:
			p.all = append(p.all, 'n')
		case int64:
			p.all = binary.AppendVarint(append(p.all, 'i'), x)
		case float64:
			p.all = binary.BigEndian.AppendUint64(append(p.all, 'f'), math.Float64bits(x))
		case string:
			p.all = append(binary.AppendUvarint(append(p.all, 's'), uint64(len(x))), x...)
		case []byte:
			p.all = append(binary.AppendUvarint(append(p.all, 'b'), uint64(len(x))), x...)
		}
	}
	if len(p.all) > maxValue {
		return sqlstate.New(sqlstate.LimitExceeded, "a LATERAL query returns more than %d bytes for one row", maxValue)
	}
	return nil
}

func (p *pack) Kept() int { return len(p.all) }

func (p *pack) Remove([]driver.Value) error { return nil }

func (p *pack) Value() (driver.Value, error) {
	if p.all == nil {
		return nil, nil
	}
	return p.all, nil
}

// unpacked are the rows that were packed, with values as the engine has them.
func unpacked(all []byte) rowsOf {
	return func(yield func([]any) bool) {
		size := func() uint64 {
			n, w := binary.Uvarint(all)
			all = all[w:]
			return n
		}
		for len(all) > 0 {
			row := make([]any, size())
			for i := range row {
				kind := all[0]
				all = all[1:]
				switch kind {
				case 'i':
					n, w := binary.Varint(all)
					row[i], all = n, all[w:]
				case 'f':
					row[i], all = math.Float64frombits(binary.BigEndian.Uint64(all)), all[8:]
				case 's', 'b':
					n := size()
					if kind == 's' {
						row[i] = string(all[:n])
					} else {
						row[i] = all[:n:n]
					}
					all = all[n:]
				}
			}
			if !yield(row) {
				return
			}
		}
	}
}
