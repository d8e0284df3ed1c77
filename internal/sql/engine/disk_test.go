package engine

import (
	"database/sql/driver"
	"errors"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTemporaryFiles: whatever a statement does with many rows, their files have a bound, and give it back.
func TestTemporaryFiles(t *testing.T) {
	tally.FromCI(t)
	e, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	e.disk.most = 32 << 20
	c, err := e.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, x := range []struct {
		text string
		rows int
		want error
	}{
		{"SELECT DISTINCT t FROM g", 200_000, ErrDisk},
		{"SELECT t FROM g ORDER BY t", 200_000, ErrDisk},
		{"SELECT t, count(*) FROM g GROUP BY t", 200_000, ErrDisk},
		{"SELECT t FROM g UNION SELECT t || 'x' FROM g", 200_000, ErrDisk},
		{"SELECT count(DISTINCT t) FROM g", 200_000, ErrDisk},
		{"SELECT t, lag(t, 100000) OVER () FROM g", 200_000, ErrDisk},
		{"SELECT DISTINCT t FROM g", 40_000, nil},
	} {
		s, err := c.Prepare("WITH RECURSIVE n(n) AS (SELECT ? UNION ALL SELECT n - 1 FROM n WHERE n > 1), g AS (SELECT printf('%0200d', n) AS t FROM n) " + x.text)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := s.Run(t.Context(), []any{int64(x.rows)})
		for there := err == nil; there; {
			var row []driver.Value
			row, err = rows.Next()
			there = row != nil
		}
		if !errors.Is(err, x.want) {
			t.Errorf("%s: %v", x.text, err)
		}
		if err := errors.Join(rows.Close(), s.Close()); err != nil {
			t.Error(err)
		}
		if n := e.disk.taken.Load(); n != 0 {
			t.Errorf("%s: %d bytes are still counted", x.text, n)
		}
	}
}
