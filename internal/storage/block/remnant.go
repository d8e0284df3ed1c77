package block

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sort"
	"strings"
	"sync/atomic"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A remnant is the stub of an evicted block (docs/format.md, "Evicted blocks"). It says where the archive has the block, and keeps
// some spans of it: the header, the table of contents, the trailer, and the artifacts that must stay on this disk.
//
//	graven-evicted 1 sha256:<the following lines>\n
//	sha256:<block> <its size> sha256:<kept bytes> <number of spans> <location>\n
//	<offset> <length>\n        for each span, ascending
//	<kept bytes>

const (
	magicRemnant = "graven-evicted"
	// MaxLocation bounds the location of an evicted block, in bytes.
	MaxLocation = 4096
)

// span is a range of a block that its remnant keeps.
type span struct {
	off, size int64
	at        int64 // of its first byte among the kept bytes
}

// spans ascend, and neither overlap nor touch.
type spans []span

// add appends a range that begins at or after the end of the last one.
func (list spans) add(off, size int64) spans {
	if n := len(list); n > 0 && list[n-1].off+list[n-1].size == off {
		list[n-1].size += size
		return list
	}
	return append(list, span{off, size, list.total()})
}

func (list spans) total() int64 {
	if len(list) == 0 {
		return 0
	}
	return list[len(list)-1].at + list[len(list)-1].size
}

// overlaps visits the kept parts of the n bytes at an offset. at counts in the kept bytes, from and to in those n.
func (list spans) overlaps(off int64, n int, visit func(at, from, to int64) error) error {
	end := off + int64(n)
	for _, s := range list[sort.Search(len(list), func(i int) bool { return list[i].off+list[i].size > off }):] {
		if s.off >= end {
			break
		}
		from := max(s.off, off)
		if err := visit(s.at+from-s.off, from-off, min(s.off+s.size, end)-off); err != nil {
			return err
		}
	}
	return nil
}

// remnant reads like its block, with zeros in place of what it does not keep. So all that locates artifacts works
// without the archive.
type remnant struct {
	fsx.File // the stub

	id       record.ID
	size     int64 // of the block
	location string
	spans    spans
	sum      record.ID // of the kept bytes
	start    int64     // of the kept bytes in the stub

	ahead atomic.Pointer[fetched] // see Store.fetch
}

// head returns the lines before the kept bytes.
func (r *remnant) head() []byte {
	lines := fmt.Appendf(nil, "%v %d %v %d %s\n", r.id, r.size, r.sum, len(r.spans), r.location)
	for _, s := range r.spans {
		lines = fmt.Appendf(lines, "%d %d\n", s.off, s.size)
	}
	return append(fmt.Appendf(nil, "%s 1 %v\n", magicRemnant, record.IDOf(lines)), lines...)
}

func validLocation(location string) bool {
	return location != "" && len(location) <= MaxLocation && !strings.ContainsFunc(location, func(c rune) bool { return c <= ' ' || c > '~' })
}

// parseRemnant reads the lines of a block's remnant, and verifies their checksum. It does not read the kept bytes.
func parseRemnant(f fsx.File, id record.ID) (*remnant, error) {
	length, err := f.Size()
	if err != nil {
		return nil, err
	}
	r, name := &remnant{File: f, id: id}, EvictedFile(id)
	in, sum := bufio.NewReaderSize(io.NewSectionReader(f, 0, length), 2*MaxLocation), sha256.New()
	line := func(parse func(c *cursor)) error {
		text, err := in.ReadSlice('\n')
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		c := cursor{what: "stub", b: text}
		parse(&c)
		if c.text("\n"); c.err != nil {
			return damageOf(name, r.start, "stub", c.err)
		}
		sum.Write(text)
		r.start += int64(len(text))
		return nil
	}
	var want record.ID
	var count uint64
	if err := line(func(c *cursor) { c.version(magicRemnant); want = c.id() }); err != nil {
		return nil, err
	}
	sum.Reset()
	err = line(func(c *cursor) { count = r.parseBlock(c) })
	for ; err == nil && count > 0; count-- {
		err = line(r.parseSpan)
	}
	if err != nil {
		return nil, err
	}
	if got := record.ID(sum.Sum(nil)); got != want {
		return nil, &Damage{File: name, What: "stub", Wanted: want.String(), Got: got.String()}
	}
	if want := r.start + r.spans.total(); length != want {
		return nil, &Damage{File: name, Offset: min(length, want), What: "length", Wanted: fmt.Sprint(want, " bytes"), Got: fmt.Sprint(length)}
	}
	return r, nil
}

func (r *remnant) parseBlock(c *cursor) (spans uint64) {
	c.text(r.id.String() + " ")
	r.size = int64(c.positive())
	c.text(" ")
	r.sum = c.id()
	c.text(" ")
	spans = c.positive()
	c.text(" ")
	if r.location = string(bytes.TrimSuffix(c.b[c.at:], []byte{'\n'})); !validLocation(r.location) {
		c.fail(c.at, "a location")
	}
	c.text(r.location)
	return spans
}

func (r *remnant) parseSpan(c *cursor) {
	off := int64(c.number())
	c.text(" ")
	size := int64(c.positive())
	if n := len(r.spans); off+size > r.size || n > 0 && off <= r.spans[n-1].off+r.spans[n-1].size {
		c.fail(0, "a span of the block after the previous one")
	}
	r.spans = r.spans.add(off, size)
}

// Size returns the size of the block.
func (r *remnant) Size() (int64, error) { return r.size, nil }

// ReadAt implements [io.ReaderAt].
func (r *remnant) ReadAt(p []byte, off int64) (int, error) {
	n := int(max(0, min(int64(len(p)), r.size-off)))
	clear(p[:n])
	err := r.spans.overlaps(off, n, func(at, from, to int64) error { return fsx.ReadFull(r.File, p[from:to], r.start+at) })
	switch {
	case err != nil:
		return 0, err
	case n < len(p):
		return n, io.EOF
	}
	return n, nil
}

// keeps reports whether all of a range is in the stub.
func (r *remnant) keeps(off int64, n int) bool {
	missing := int64(n)
	_ = r.spans.overlaps(off, n, func(_, from, to int64) error { missing -= to - from; return nil })
	return missing == 0
}

// verify hashes the kept bytes.
func (r *remnant) verify() error {
	got, err := hashFile(io.NewSectionReader(r.File, r.start, r.spans.total()), r.spans.total())
	if err == nil && got != r.sum {
		return &Damage{File: EvictedFile(r.id), Offset: r.start, What: "stub", Wanted: r.sum.String(), Got: got.String()}
	}
	return err
}

// gather is a writer that takes a whole block, and puts the bytes of its spans together.
type gather struct {
	spans spans
	off   int64
	kept  []byte
}

func (g *gather) Write(p []byte) (int, error) {
	_ = g.spans.overlaps(g.off, len(p), func(_, from, to int64) error { g.kept = append(g.kept, p[from:to]...); return nil })
	g.off += int64(len(p))
	return len(p), nil
}
