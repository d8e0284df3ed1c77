package builtin

import (
	"database/sql/driver"
	"encoding/binary"
	"math"

	"graven/sql/sqlstate"
)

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
	if len(p.all) > MaxValue {
		return sqlstate.New(sqlstate.LimitExceeded, "a LATERAL query returns more than %d bytes for one row", MaxValue)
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

// Unpacked are the rows that were packed, with values as the engine has them.
func Unpacked(all []byte) Rows {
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
