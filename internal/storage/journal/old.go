package journal

import (
	"bytes"
	"fmt"
	"sort"
	"sync"
	"sync/atomic"

	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/util/cache"
)

// Grid names, for a record that is not in the table, one at or before it whose
// place is known, the nearest if it can: the journal reads on from there. It may
// be called by any goroutine, and no lock is held meanwhile. Its errors are
// returned to who asked for the line.
type Grid func(seq uint64) (at uint64, pos Pos, err error)

// SetGrid says where old lines are found from. Without a grid, or with nil, it
// is the beginning of their file.
func (l *Log) SetGrid(g Grid) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.grid = g
}

// bundleLines is how many old lines are counted at once. Bundles begin at its
// multiples, where the grid is expected to know a place, and where files begin.
const bundleLines = 256

// bundleBytes is how much of a file is read at once to count lines: most
// bundles, and the longest line.
const bundleBytes = 128 << 10

var bundleBuffers = sync.Pool{New: func() any { return new([bundleBytes]byte) }}

// bundle is where old lines begin that follow each other in one file.
type bundle struct {
	first   uint64 // seq of the first
	offsets []uint32
	end     int64 // where the last one ends
}

// stretch is the records [first, end), old ones of one file: a bundle's, if it
// was read.
type stretch struct {
	file  uint64
	first uint64
	end   uint64
	until uint64 // the first record after them that is in the table, or in another file
	limit int64  // where the last line before it ends
	grid  Grid
}

// stretchOf returns the stretch of an old record. The caller holds mu.
func (l *Log) stretchOf(seq uint64) stretch {
	f := l.files[0]
	s := stretch{file: f.first, until: f.base, limit: f.place(f.base), grid: l.grid}
	if seq < f.first {
		i := sort.Search(len(l.old), func(i int) bool { return l.old[i].first > seq })
		if i < len(l.old) {
			s.until = l.old[i].first
		} else {
			s.until = f.first
		}
		s.file, s.limit = l.old[i-1].first, l.old[i-1].size
	}
	s.first = max(seq-seq%bundleLines, s.file)
	s.end = min(seq-seq%bundleLines+bundleLines, s.until)
	return s
}

// oldPart returns the part of the records [from, to) that is in a stretch; from
// is in it. The lines come with it if all of the stretch was read.
func (l *Log) oldPart(s stretch, from, to uint64) (part, error) {
	to = min(to, s.end)
	b, ok := l.bundles.get(s)
	var data []byte
	if !ok && from == s.first && to == from+1 && to < s.end {
		if p, found, err := l.firstLine(s); found || err != nil {
			return p, err
		}
	}
	if !ok {
		var err error
		if b, data, err = l.count(s, from == s.first && to == s.end); err != nil {
			return part{}, err
		}
		l.bundles.put(b)
	}
	i, n := from-b.first, to-b.first
	p := part{first: s.file, offsets: b.offsets[i:n:n], end: b.end, data: data}
	if n < uint64(len(b.offsets)) {
		p.end = int64(b.offsets[n])
	}
	return p, nil
}

// usualLineBytes is more than most lines have.
const usualLineBytes = 2 << 10

// firstLine returns the first line of a stretch without counting the others, if
// its place is known and it is of a usual length. A search by time asks for one
// such line in each of many stretches.
func (l *Log) firstLine(s stretch) (p part, found bool, err error) {
	at, off, err := l.known(s)
	if err != nil || at != s.first || off >= s.limit {
		return part{}, false, err
	}
	h, err := l.readers.get(s.file)
	if err != nil {
		return part{}, false, err
	}
	defer l.readers.put(h)
	data := make([]byte, min(usualLineBytes, s.limit-off))
	if err := fsx.ReadFull(h.f, data, off); err != nil {
		return part{}, false, l.readError(s.file, off, err)
	}
	n := bytes.IndexByte(data, '\n') + 1
	if n == 0 {
		return part{}, false, nil
	}
	return part{first: s.file, offsets: []uint32{uint32(off)}, end: off + int64(n), data: data[:n]}, true, nil
}

// count reads the lines of a stretch. With keep it returns them too.
func (l *Log) count(s stretch, keep bool) (b bundle, data []byte, err error) {
	at, off, err := l.known(s)
	if err != nil {
		return bundle{}, nil, err
	}
	h, err := l.readers.get(s.file)
	if err != nil {
		return bundle{}, nil, err
	}
	defer l.readers.put(h)
	buf := bundleBuffers.Get().(*[bundleBytes]byte)
	defer bundleBuffers.Put(buf)
	r := liner{f: h.f, off: off, end: s.limit, buf: buf[:min(bundleBytes, max(0, s.limit-off))]}
	b = bundle{first: s.first, offsets: make([]uint32, 0, s.end-s.first)}
	if keep {
		data = make([]byte, 0, len(r.buf))
	}
	for seq := at; seq < s.end; seq++ {
		off := r.off
		line, ok, err := r.next()
		if err != nil {
			return bundle{}, nil, l.readError(s.file, off, err)
		}
		if !ok {
			return bundle{}, nil, flaw.With(l.damage(s.file, off, fmt.Sprintf("the line of record %d, of at most %d bytes", seq, maxLine), fmt.Sprintf("%d bytes without a newline", len(r.have))), flaw.Record(seq))
		}
		if seq < s.first {
			continue
		}
		b.offsets = append(b.offsets, uint32(off))
		if keep {
			data = append(append(data, line...), '\n')
		}
	}
	b.end = r.off
	if s.end == s.until && b.end != s.limit {
		return bundle{}, nil, flaw.With(l.damage(s.file, b.end, fmt.Sprintf("no line between that of record %d and offset %d", s.end-1, s.limit), fmt.Sprintf("%d bytes", s.limit-b.end)), flaw.Record(s.end-1))
	}
	return b, data, nil
}

// known returns a record at or before the first of a stretch, in its file, and
// where its line begins.
func (l *Log) known(s stretch) (at uint64, off int64, err error) {
	if s.grid == nil || s.first == s.file {
		return s.file, 0, nil
	}
	at, pos, err := s.grid(s.first)
	if err != nil {
		return 0, 0, fmt.Errorf("the position of record %d: %w", s.first, err)
	}
	if at <= s.file {
		return s.file, 0, nil // the file begins between
	}
	wrong := at > s.first || pos.File != s.file || pos.Offset < 1 || pos.Offset > s.limit
	if !wrong {
		ends, err := l.lineEnds(pos)
		if err != nil {
			return 0, 0, err
		}
		wrong = !ends
	}
	if wrong {
		return 0, 0, fmt.Errorf("%s: offset %d: %w: the index says that record %d begins there, as the nearest indexed record at or before record %d", l.path(Name(pos.File)), pos.Offset, ErrPosition, at, s.first)
	}
	return at, pos.Offset, nil
}

// ownCacheBytes bounds the cache of a log that shares none. A bundle takes a little more than 1 KiB.
const ownCacheBytes = 3 << 20

// bundles is a part of a cache. Old lines stay where they are, so what it says is never out of date.
type bundles struct {
	pages *cache.Pages
	file  atomic.Uint64 // its number in pages
}

func (c *bundles) key(first uint64) cache.Page { return cache.Page{File: c.file.Load(), Off: first} }

// get returns the bundle of a stretch.
func (c *bundles) get(s stretch) (bundle, bool) {
	found, _ := c.pages.Get(c.key(s.first))
	b, ok := found.(bundle)
	return b, ok && b.first+uint64(len(b.offsets)) >= s.end // otherwise more lines of it are old now
}

// clear makes the cache forget all bundles.
func (c *bundles) clear() { c.file.Store(c.pages.Files()) }

// put takes a bundle in, in place of a shorter one.
func (c *bundles) put(b bundle) {
	c.pages.Remove(c.key(b.first))
	c.pages.Put(c.key(b.first), b, 200+4*int64(cap(b.offsets)))
}
