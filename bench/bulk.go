package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

const (
	createBulk    = "CREATE TABLE bulk (id integer PRIMARY KEY, x integer, name varchar(30))"
	totalBulk     = "SELECT count(*), sum(x) FROM bulk"
	rowsPerInsert = 1000
	changedRows   = 100
	repeats       = 5 // of the sum; the median counts
)

// bulkTable is the rows of the table: x has each number below the number of rows once, in random order.
type bulkTable struct {
	x       []int
	metrics []metric
}

func newBulkTable(rows uint64) *bulkTable {
	return &bulkTable{x: rand.New(rand.NewPCG(1, rows)).Perm(int(rows))}
}

// total is the answer to totalBulk after so much was added to x.
func (b *bulkTable) total(added int) string {
	n := len(b.x)
	return fmt.Sprint(n, " ", n*(n-1)/2+added)
}

// timed measures a step.
func (b *bulkTable) timed(name string, step func() error) error {
	began := time.Now()
	if err := step(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	b.metrics = append(b.metrics, less(name, "ms", float64(time.Since(began))/float64(time.Millisecond)))
	return nil
}

// peak adds the server's peak memory, if it is one process.
func (b *bulkTable) peak(p BulkLoader, name string) ([]metric, error) {
	mb, known, err := p.PeakMemory()
	if known {
		b.metrics = append(b.metrics, less("peak memory of the server, "+name, "MB", mb))
	}
	return b.metrics, err
}

// expect runs a statement and checks its answer.
func expect(ctx context.Context, p BulkLoader, text, want string) error {
	got, err := p.Answer(ctx, text)
	if err == nil && got != want {
		err = fmt.Errorf("%.80s: the answer is %q, expected %q", text, got, want)
	}
	return err
}

// bulkCopy loads a table with one COPY, sums a column and builds an index on it. No step waits for
// the background work of the step before.
func bulkCopy(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p BulkLoader) ([]metric, error) {
		b := newBulkTable(t.N)
		var rows bytes.Buffer
		for id, x := range b.x {
			fmt.Fprintf(&rows, "%d\t%d\tpart number %d\n", id, x, id)
		}
		if _, err := p.Answer(ctx, createBulk); err != nil {
			return nil, err
		}
		if err := b.timed("load by COPY", func() error { return p.Copy(ctx, "COPY bulk FROM STDIN", &rows) }); err != nil {
			return nil, err
		}
		if err := b.sums(ctx, p); err != nil {
			return nil, err
		}
		if err := b.timed("CREATE INDEX", func() error { return expect(ctx, p, "CREATE INDEX ON bulk (x)", "") }); err != nil {
			return nil, err
		}
		if err := b.checkIndex(ctx, p); err != nil {
			return nil, err
		}
		return b.peak(p, "COPY to CREATE INDEX")
	})
}

// sums measures the first sum after the load, a repeated one, and one after scattered rows have changed.
func (b *bulkTable) sums(ctx context.Context, p BulkLoader) error {
	sum := func(name string, added int) error {
		return b.timed("count and sum, "+name, func() error { return expect(ctx, p, totalBulk, b.total(added)) })
	}
	if err := sum("first run", 0); err != nil {
		return err
	}
	at := len(b.metrics)
	for range repeats {
		if err := sum("repeated", 0); err != nil {
			return err
		}
	}
	slices.SortFunc(b.metrics[at:], func(x, y metric) int { return cmp.Compare(x.Value, y.Value) })
	b.metrics = append(b.metrics[:at], b.metrics[at+repeats/2])

	ids := slices.Clone(b.x[:min(changedRows, len(b.x))])
	for _, id := range ids {
		if err := expect(ctx, p, "UPDATE bulk SET x = x + 1 WHERE id = "+strconv.Itoa(id), ""); err != nil {
			return err
		}
		b.x[id]++
	}
	return sum(fmt.Sprint("after ", changedRows, " scattered updates"), len(ids))
}

// checkIndex looks up ranges of x in all parts of the index.
func (b *bulkTable) checkIndex(ctx context.Context, p BulkLoader) error {
	const parts = 20
	for part := range parts {
		from := part * len(b.x) / parts
		count, sum := 0, 0
		for id, x := range b.x {
			if x >= from && x < from+rangeLength {
				count, sum = count+1, sum+id
			}
		}
		text := fmt.Sprintf("SELECT count(*), sum(id) FROM bulk WHERE x >= %d AND x < %d", from, from+rangeLength)
		if err := expect(ctx, p, text, fmt.Sprint(count, " ", sum)); err != nil {
			return err
		}
	}
	return nil
}

// bulkInsert loads the same table with INSERT statements, each of which commits.
func bulkInsert(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p BulkLoader) ([]metric, error) {
		b := newBulkTable(t.N)
		var statements []string
		for from := 0; from < len(b.x); from += rowsPerInsert {
			text := []byte("INSERT INTO bulk VALUES")
			for id := from; id < min(from+rowsPerInsert, len(b.x)); id++ {
				text = fmt.Appendf(text, " (%d, %d, 'part number %d'),", id, b.x[id], id)
			}
			statements = append(statements, string(text[:len(text)-1]))
		}
		if _, err := p.Answer(ctx, createBulk); err != nil {
			return nil, err
		}
		err := b.timed(fmt.Sprint("load by INSERT, ", rowsPerInsert, " rows each"), func() error {
			for _, text := range statements {
				if _, err := p.Answer(ctx, text); err != nil {
					return err
				}
			}
			return nil
		})
		if err == nil {
			err = expect(ctx, p, totalBulk, b.total(0))
		}
		if err != nil {
			return nil, err
		}
		return b.peak(p, "INSERT")
	})
}
