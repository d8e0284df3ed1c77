package sql

import (
	"context"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/speed"
	"graven/sql/sqlstate"
)

// TestMemoryOfStatement: what functions and aggregates make is counted, and given back.
func TestMemoryOfStatement(t *testing.T) {
	k := newKit(t)
	many := func(n int, text, between string) string {
		var list []string
		for i := range n {
			list = append(list, strings.ReplaceAll(text, "#", itoa(i)))
		}
		return strings.Join(list, between)
	}
	for _, text := range []string{
		"SELECT array_length(ARRAY[" + many(100, "repeat('x', 60000000)", ",") + "], 1)",
		"SELECT array_length(" + many(100, "a", "||") + ", 1) FROM (SELECT ARRAY[repeat('x', 30000000)] AS a) q",
		"SELECT " + many(20, "array_length(array_agg(repeat('1', 1000000) || #), 1)", ",") + " FROM generate_series(1, 60) AS g",
		"SELECT " + many(20, "length(json_agg(repeat('1', 1000000) || #)::text)", ",") + " FROM generate_series(1, 60) AS g",
		"SELECT " + many(20, "(SELECT max(repeat('x', 60000000) || #) FROM generate_series(1, 1))", ","),
		"SELECT array_length(('{' || repeat('1e100000,', 100000) || '1}')::numeric[], 1)",
	} {
		if testing.Short() && strings.Contains(text, "numeric") {
			continue
		}
		if _, _, err := run(k.Session, text); sqlstate.Of(err) != sqlstate.OutOfMemory && sqlstate.Of(err) != sqlstate.LimitExceeded {
			t.Errorf("%.100s… ends with %v", text, err)
		}
		const half = 256 << 20
		if !k.db.engine.Memory.Change(0, half) {
			t.Fatalf("%.100s… keeps memory", text)
		}
		k.db.engine.Memory.Change(half, 0)
	}
	k.wants("300", "SELECT count(length(repeat('x', 1000000) || g::text)) FROM generate_series(1, 300) AS g")
}

// TestEndOfLongSteps: what compares everything with everything else ends when its statement is to.
func TestEndOfLongSteps(t *testing.T) { cancelLongSteps(t) }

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
