package builtin

import (
	"database/sql/driver"

	"graven/internal/sql/packed"
	"graven/internal/sql/sqlstate"
)

// pack makes one value of all rows.
type pack struct{ all []byte }

func (p *pack) Add(args []driver.Value) error {
	p.all = packed.Append(p.all, args)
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
		for len(all) > 0 {
			var row []any
			row, all = packed.Read(nil, all)
			if !yield(row) {
				return
			}
		}
	}
}
