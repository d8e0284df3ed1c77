package builtin

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/sql/engine"
)

// Moving is the prefix of an aggregate's variant for window frames whose start moves. An aggregate without such a
// variant can remove a row exactly.
const Moving = "moving_"

// withMoving adds the variants of the aggregates that cannot remove a row exactly.
func withMoving(all map[string]func() engine.Aggregate) map[string]func() engine.Aggregate {
	for _, name := range []string{
		"sum_real", "sum_float", "avg_float", "sum_interval", "avg_interval", "collect", "join_strings",
		"json_agg", "jsonb_agg", "json_object_agg", "jsonb_object_agg",
	} {
		start := all[name]
		all[Moving+name] = func() engine.Aggregate { return &moving{start: start} }
	}
	return all
}

// moving keeps the rows of a frame, and starts over when one leaves that the aggregate cannot remove. Subtracting a
// floating-point number from a sum would leave its rounding error behind. Rows are added only when the value is asked
// for, since the engine may add the next row before it removes the oldest, and the two together might overflow.
type moving struct {
	start func() engine.Aggregate
	rows  [][]driver.Value
	size  int
	state engine.Aggregate // nil: it must start over
	added int              // rows that state has
}

func rowSize(row []driver.Value) (n int) {
	for _, v := range row {
		switch x := v.(type) {
		case string:
			n += len(x)
		case []byte:
			n += len(x)
		}
	}
	return n + 32*len(row) + 24
}

func (m *moving) Add(args []driver.Value) error {
	row := slices.Clone(args)
	for i, v := range row {
		switch x := v.(type) {
		case string:
			row[i] = strings.Clone(x)
		case []byte:
			row[i] = slices.Clone(x)
		}
	}
	m.rows, m.size = append(m.rows, row), m.size+rowSize(row)
	return nil
}

func (m *moving) Remove([]driver.Value) error {
	if len(m.rows) == 0 {
		return nil
	}
	if m.added > 0 && m.state.Remove(m.rows[0]) == nil {
		m.added--
	} else {
		m.state, m.added = nil, 0
	}
	m.size -= rowSize(m.rows[0])
	m.rows[0], m.rows = nil, m.rows[1:]
	return nil
}

func (m *moving) Kept() int { return m.size }

func (m *moving) Value() (driver.Value, error) {
	if m.state == nil {
		m.state, m.added = m.start(), 0
	}
	for ; m.added < len(m.rows); m.added++ {
		if err := m.state.Add(m.rows[m.added]); err != nil {
			return nil, err
		}
	}
	return m.state.Value()
}
