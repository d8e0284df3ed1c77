package types

import (
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestExponentsCannotInflateAValue(t *testing.T) {
	numbers, documents := Of(Numeric), Of(JSONB)
	numbers.Array, documents.Array = true, true
	for _, c := range []struct {
		of          Type
		open, close string
	}{{numbers, "{", "0}"}, {documents, "{", "0}"}, {Of(JSONB), "[", "0]"}} {
		if _, err := Parse(c.of, c.open+strings.Repeat("1e20000,", 600)+c.close); sqlstate.Of(err) != sqlstate.LimitExceeded {
			t.Errorf("%v with large exponents: %v", c.of, err)
		}
		if _, err := Parse(c.of, c.open+strings.Repeat("1e308,", 20_000)+c.close); err != nil {
			t.Errorf("%v with the largest doubles: %v", c.of, err)
		}
	}
}
