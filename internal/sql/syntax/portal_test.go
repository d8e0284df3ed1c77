package syntax

import (
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

// TestPrepareOfPrepare: only the first of many is read.
func TestPrepareOfPrepare(t *testing.T) {
	_, err := Parse(strings.Repeat("PREPARE a AS ", 100_000) + "SELECT 1")
	if sqlstate.Of(err) != sqlstate.Syntax || !strings.Contains(err.Error(), `"PREPARE"`) {
		t.Error(err)
	}
}
