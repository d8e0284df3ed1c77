package tables

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"graven/internal/engine/ledger"
)

// Range asks for the rows that a span of the primary key or of a plain index names, in the order of those keys.
type Range struct {
	Table   *Table
	Index   int // its number; 0 for the primary key
	Keys    Span
	Places  []int // the columns to read, which include the [KeyPlace] of the index
	Lookups bool  // without chunks, each row would be looked up
	Reverse bool
	// Unmerged lets the rows come chunk after chunk, so that the chunks need not be in memory together.
	Unmerged bool
}

// ChunkRow is one row of a chunk.
type ChunkRow struct {
	Chunk *Chunk
	At    int
}

// cost is the work of reading some rows of the range without chunks. Its unit is the work of adding a row to a chunk.
func (q *Range) cost(rows int) int {
	if q.Lookups {
		return 4 * rows
	}
	return rows + rows/4
}

func (c *Columns) spentOn(t *Table) *atomic.Int64 {
	return &c.spent[uint64(t.Number)%uint64(len(c.spent))]
}

// Missed records that some rows of a range were read without chunks.
func (c *Columns) Missed(q *Range, rows int) { c.spentOn(q.Table).Add(int64(q.cost(rows))) }

// Pays reports whether a range is worth reading from chunks. That is so if the missing chunks cost less than this range,
// or than the earlier ones together. rows and total are the sizes of the range and of its table. A scan that may end
// early should first read after rows without chunks, which bounds what it can lose.
func (c *Columns) Pays(w *ledger.View, q *Range, rows, total int) (after int, pays bool) {
	old := c.findAt(q.Table, w.Seq())
	missing, sampled, size := total, 1, 8*len(q.Places)
	for _, chunk := range old.chunks {
		if !chunk.has(q.Places) {
			continue
		}
		sampled, size = sampled+chunk.Rows, size+chunk.sizeOf(q.Places)
		changed, err := w.Changed(chunk.keys.From, chunk.keys.To, old.seq)
		if err == nil && !changed && chunk.seq <= w.Seq() {
			missing -= chunk.Rows
		}
	}
	fits := int64(size)*int64(total)/int64(sampled) <= int64(c.maxBytes())
	willBeKept := fits && old.seq <= w.Seq()
	if willBeKept && c.spentOn(q.Table).Load() >= int64(missing) {
		return missing / 64, rows > missing/64
	}
	possible := fits || q.Unmerged
	return missing / 8, possible && q.cost(rows) >= missing
}

var errRangeTooLarge = errors.New("the chunks of a range do not fit into memory")

// Rows yields the rows of a range from the chunks of the whole table, in batches whose memory it reuses. An error is the
// last that it yields. Its cause may be a row outside the range, so the caller should then use the index.
func (c *Columns) Rows(ctx context.Context, w *ledger.View, q *Range) iter.Seq2[[]ChunkRow, error] {
	return func(yield func([]ChunkRow, error) bool) {
		c.spentOn(q.Table).Store(0)
		prefix, place := q.Table.RowPrefix(0), KeyPlace(q.Table, q.Index)
		m, held := &merger{reverse: q.Reverse}, 0
		for chunk, err := range c.Chunks(w, q.Table, Span{prefix, After(prefix)}, q.Places) {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				yield(nil, err)
				return
			}
			keys := chunk.Vectors[place]
			from, to := keys.search(q.Keys.From), keys.search(q.Keys.To)
			if from >= to {
				continue
			}
			m.parts = append(m.parts, &part{chunk: chunk.only(q.Places), keys: keys, number: len(m.parts), from: from, to: to})
			if !q.Unmerged {
				held += chunk.sizeOf(q.Places)
			} else if !m.drain(yield) {
				return
			}
			if held > c.maxBytes() {
				yield(nil, errRangeTooLarge)
				return
			}
		}
		m.drain(yield)
	}
}

// only returns the chunk without its other columns, so that they can be freed.
func (c *Chunk) only(places []int) *Chunk {
	some := &Chunk{Rows: c.Rows, Vectors: make([]*Vector, len(c.Vectors))}
	for _, place := range places {
		some.Vectors[place] = c.Vectors[place]
	}
	return some
}

func (c *Chunk) sizeOf(places []int) (size int) {
	for _, place := range places {
		size += c.Vectors[place].size()
	}
	return size
}

// part is the keys of one chunk that are in a range and were not yet given.
type part struct {
	chunk    *Chunk
	keys     *Vector
	number   int // orders the chunks, and so the rows that have equal keys
	from, to int
}

// take removes the first or the last key, and appends its rows to a batch.
func (p *part) take(batch []ChunkRow, last bool) []ChunkRow {
	i := p.from
	if last {
		p.to--
		i = p.to
	} else {
		p.from++
	}
	if p.keys.rows == nil { // the keys of the rows themselves
		return append(batch, ChunkRow{p.chunk, i})
	}
	before := len(batch)
	for _, row := range p.keys.rows[p.keys.starts[i]:p.keys.starts[i+1]] {
		batch = append(batch, ChunkRow{p.chunk, int(row)})
	}
	if last {
		slices.Reverse(batch[before:])
	}
	return batch
}

// merger is a heap of parts, by their next keys.
type merger struct {
	parts   []*part
	reverse bool
	batch   []ChunkRow
}

// drain yields the rows of all parts in order, and reports whether to continue.
func (m *merger) drain(yield func([]ChunkRow, error) bool) bool {
	const batchRows = 256
	heap.Init(m)
	for len(m.parts) > 0 {
		p := m.parts[0]
		m.batch = p.take(m.batch, m.reverse)
		if p.from == p.to {
			heap.Pop(m)
		} else if len(m.parts) > 1 {
			heap.Fix(m, 0)
		}
		if len(m.batch) >= batchRows || len(m.parts) == 0 {
			if !yield(m.batch, nil) {
				return false
			}
			m.batch = m.batch[:0]
		}
	}
	return true
}

func (m *merger) Less(i, j int) bool {
	a, b := m.parts[i], m.parts[j]
	if m.reverse {
		return cmp.Or(strings.Compare(a.keys.key(a.to-1), b.keys.key(b.to-1)), a.number-b.number) > 0
	}
	return cmp.Or(strings.Compare(a.keys.key(a.from), b.keys.key(b.from)), a.number-b.number) < 0
}

func (m *merger) Len() int      { return len(m.parts) }
func (m *merger) Swap(i, j int) { m.parts[i], m.parts[j] = m.parts[j], m.parts[i] }
func (m *merger) Push(p any)    { m.parts = append(m.parts, p.(*part)) }

func (m *merger) Pop() any {
	last := m.parts[len(m.parts)-1]
	m.parts = m.parts[:len(m.parts)-1]
	return last
}
