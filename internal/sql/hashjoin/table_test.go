package hashjoin

import (
	"database/sql/driver"
	"errors"
	"io"
	"testing"

	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
)

func TestOnlyErrorsThatRecurMakeAKeyUnknown(t *testing.T) {
	for failure, want := range map[error]driver.Value{
		sqlstate.New(sqlstate.BadText, "no number"):     unknown,
		sqlstate.New(sqlstate.OutOfMemory, "no memory"): nil,
		io.ErrUnexpectedEOF:                             nil,
	} {
		key := Key{Value: func(engine.Cursor) (driver.Value, error) { return nil, failure }}
		c := &sourceCursor{table: &Table{Keys: []Key{key}}, keys: make([]driver.Value, 1)}
		got, err := c.Column(0)
		if got != want || errors.Is(err, failure) != (want == nil) {
			t.Errorf("%v: got %v and %v", failure, got, err)
		}
	}
}
