package scratch

import (
	"bufio"
	"cmp"
	"hash/maphash"
	"io"
	"iter"
	"slices"
	"strings"
)

// Pair is a write to a key.
type Pair struct {
	Key     string
	Deleted bool
	Value   []byte
	Note    []byte // stored after the value
}

// Add returns a snapshot that has some writes on top of another one. They are sorted by key, each key occurs once, and
// there are at most count. After an error, all earlier snapshots are intact, and Add may be called again.
func (s *Store) Add(to Snapshot, count int, sorted iter.Seq[Pair]) (Snapshot, error) {
	w := s.newWriter(0, count)
	for p := range sorted {
		value := w.write(p.Value)
		value.Size += w.write(p.Note).Size
		w.add(Item{Key: p.Key, Deleted: p.Deleted, Value: value, Note: len(p.Note)})
	}
	if err := w.finish(); err != nil || w.run.keys == 0 {
		return to, err
	}
	next := append(slices.Clip(to), w.run)
	for n := len(next) - fanOut; n >= 0 && next[n].level == next[len(next)-1].level; n = len(next) - fanOut {
		merged, err := s.merge(next[n:])
		if err != nil {
			return to, err
		}
		next = append(next[:n], merged)
	}
	return next, nil
}

func (s *Store) merge(runs Snapshot) (*run, error) {
	count := 0
	for _, r := range runs {
		count += r.keys
	}
	w, all := s.newWriter(runs[0].level+1, count), s.Scan(runs, "", "", false)
	for it, more := all.Next(); more; it, more = all.Next() {
		w.add(it)
	}
	return w.run, cmp.Or(w.finish(), all.Err())
}

// writer appends a run to the file.
type writer struct {
	store   *Store
	out     *bufio.Writer // it keeps its first error for finish
	run     *run
	block   block
	encoded []byte // the items of block
}

func (s *Store) newWriter(level, count int) *writer {
	const keysPerWord = 4
	return &writer{
		store: s, out: bufio.NewWriterSize(io.NewOffsetWriter(s.file, s.end), 16*pageSize),
		run: &run{level: level, filter: make([]uint64, count/keysPerWord+1)},
	}
}

func (w *writer) write(b []byte) Extent {
	_, _ = w.out.Write(b)
	e := Extent{w.store.end, int64(len(b))}
	w.store.end += e.Size
	return e
}

func (w *writer) add(it Item) {
	if w.block.keys == 0 {
		w.block.first = strings.Clone(it.Key) // the key may be a part of a whole block
	}
	word, mask := w.run.bits(maphash.String(w.store.seed, it.Key))
	*word |= mask
	w.run.last, w.run.keys, w.block.keys = it.Key, w.run.keys+1, w.block.keys+1
	if w.encoded = appendItem(w.encoded, it); len(w.encoded) >= pageSize {
		w.endBlock()
	}
}

func (w *writer) endBlock() {
	if w.block.keys > 0 {
		w.block.Extent = w.write(w.encoded)
		w.run.blocks, w.block, w.encoded = append(w.run.blocks, w.block), block{}, w.encoded[:0]
	}
}

// finish fills the last page. So no page is ever written twice, and a failed write cannot damage an earlier run.
func (w *writer) finish() error {
	w.endBlock()
	w.write(make([]byte, -w.store.end&(pageSize-1)))
	return w.out.Flush()
}
