package sql

import (
	"context"
	"strings"
	"testing"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/speed"
	"graven/internal/testkit/tally"
)

// TestMemoryOfStatement: what functions and aggregates make is counted, and given back.
func TestMemoryOfStatement(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	many := func(n int, text, between string) string {
		var list []string
		for i := range n {
			list = append(list, strings.ReplaceAll(text, "#", itoa(i)))
		}
		return strings.Join(list, between)
	}
	free := int64(512 << 20)
	exceeds := func(text string) {
		if _, _, err := run(k.Session, text); sqlstate.Of(err) != sqlstate.OutOfMemory && sqlstate.Of(err) != sqlstate.LimitExceeded {
			t.Errorf("%.100s… ends with %v", text, err)
		}
		if !k.db.engine.Memory.Change(0, free/2) {
			t.Fatalf("%.100s… keeps memory", text)
		}
		k.db.engine.Memory.Change(free/2, 0)
	}
	exceeds("SELECT " + many(20, "(SELECT max(repeat('x', 60000000) || #) FROM generate_series(1, 1))", ","))
	unit := 1_000_000
	for testing.Short() && free > 32<<20 { // less memory is exceeded by smaller values
		if free, unit = free/2, unit/2; !k.db.engine.Memory.Change(0, free) {
			t.Fatalf("%d bytes are not available", free)
		}
		defer k.db.engine.Memory.Change(free, 0)
	}
	text := func(units int) string { return "repeat('1', " + itoa(units*unit) + ")" }
	exceeds("SELECT array_length(ARRAY[" + many(100, text(60), ",") + "], 1)")
	exceeds("SELECT array_length(" + many(100, "a", "||") + ", 1) FROM (SELECT ARRAY[" + text(30) + "] AS a) q")
	exceeds("SELECT " + many(20, "array_length(array_agg("+text(1)+" || #), 1)", ",") + " FROM generate_series(1, 60) AS g")
	exceeds("SELECT " + many(20, "length(json_agg("+text(1)+" || #)::text)", ",") + " FROM generate_series(1, 60) AS g")
	if !testing.Short() {
		exceeds("SELECT array_length(('{' || repeat('1e100000,', 100000) || '1}')::numeric[], 1)")
	}
	k.wants("300", "SELECT count(length("+text(1)+" || g::text)) FROM generate_series(1, 300) AS g")
}

// TestEndOfLongSteps: what compares everything with everything else ends when its statement is to.
func TestEndOfLongSteps(t *testing.T) {
	tally.FromCI(t)
	cancelLongSteps(t)
}

func BenchmarkEndOfLongSteps(b *testing.B) { speed.Run(b, cancelLongSteps) }

func cancelLongSteps(t testing.TB) {
	k := newKit(t)
	k.must("CREATE TABLE a (n int[]); INSERT INTO a SELECT ('{' || repeat('1,', 300000) || '1}')::int[]")
	for _, text := range []string{
		"SELECT n && array_replace(n, 1, 2) FROM a",
		"SELECT (n || 2) @> array_replace(n, 1, 2) FROM a",
		"SELECT ('[' || repeat('1,', 300000) || '2]')::jsonb @> ('[' || repeat('2,', 300000) || '2]')::jsonb",
	} {
		ctx, end := context.WithTimeout(t.Context(), time.Second)
		k.ctx = ctx
		began := time.Now()
		if _, _, err := run(k.Session, text); sqlstate.Of(err) != sqlstate.Canceled {
			t.Errorf("%s ends with %v after %v", text, err, time.Since(began))
		}
		speed.AtMost(t, text, time.Since(began), 20*time.Second)
		end()
	}
	k.ctx = t.Context()
	k.fails(sqlstate.LimitExceeded, "SELECT repeat('a', 60000) SIMILAR TO repeat('a%', 8000) || 'b'")
}
