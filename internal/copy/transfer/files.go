package transfer

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/statestore"
	"graven/internal/util/cache"
)

// plan returns the jobs for all that the verified log needs, and removes every other file. The files that the peer
// may soon remove come first.
func (c *copier) plan() (jobs []job, err error) {
	needed := map[string]bool{}
	add := func(do job, files ...File) {
		jobs = append(jobs, do)
		for _, f := range files {
			needed[f.Name] = true
		}
	}
	if len(c.list.State) > 0 {
		add(c.copyState, c.list.State...)
	}
	for _, s := range c.segments() {
		add(func(ctx context.Context) error { return c.copySegment(ctx, s) }, s.files...)
	}
	c.frames = map[string][]frame{}
	sealed := map[block.Header]bool{}
	for _, b := range c.log.scan.Blocks {
		if b.Number != nil {
			sealed[block.Header{Vault: c.o.Vault, Class: b.Class, Number: *b.Number}] = true
		}
	}
	for _, f := range c.list.Open {
		if h, _ := parseOpenName(f.Name, c.o.Vault); !sealed[h] {
			add(func(ctx context.Context) error { return c.copyOpen(ctx, f, h) }, f)
		}
	}
	stubs := map[string]File{}
	for _, f := range slices.Concat(c.list.Stubs, c.list.Evicted) {
		stubs[f.Name] = f
	}
	for _, b := range c.log.scan.Blocks {
		f := File{block.SealedFile(b.ID), int64(b.Size)}
		copyFile := c.copySealed
		if stub, ok := stubs[block.StubFile(b.ID)]; ok {
			f, copyFile = stub, c.copyStub
		} else if stub, ok := stubs[block.EvictedFile(b.ID)]; ok {
			f, copyFile = stub, c.copyEvicted
		}
		if !needed[f.Name] { // a chunk block may be recorded twice
			add(func(ctx context.Context) error { return copyFile(ctx, f, b) }, f)
		}
	}
	for _, f := range c.list.Log {
		needed[f.Name] = true
	}
	return jobs, c.stage.prune(func(name string) bool { return needed[name] || strings.HasPrefix(name, "tile/") })
}

func (c *copier) copySealed(ctx context.Context, f File, b record.Block) error {
	sum, err := c.stage.fetch(ctx, Part{File: f, Block: &b, Local: c.o.Evicted}, true)
	if err == nil && sum != b.ID {
		return c.stage.reject(fmt.Errorf("%s has SHA-256 %s", f.Name, sum.Hex()), f)
	}
	return err
}

// copyStub verifies that a stub is one of its block. Its disposal is verified once the vault is loaded.
func (c *copier) copyStub(ctx context.Context, f File, b record.Block) error {
	if f.Size > block.MaxStub {
		return fmt.Errorf("%w: the peer lists %d bytes of %s", base.ErrDamaged, f.Size, f.Name)
	}
	if _, err := c.stage.fetch(ctx, Part{File: f}, false); err != nil {
		return err
	}
	text, err := c.stage.dir.ReadFile(f.Name, block.MaxStub)
	if err != nil {
		return err
	}
	stub, err := block.ParseStub(f.Name, text, c.o.Vault)
	if err == nil {
		err = stub.Fits(b)
	}
	if err != nil {
		return c.stage.reject(err, f)
	}
	return nil
}

// frame is an artifact of an open block, and the offset of its bytes.
type frame struct {
	id     record.ID
	offset int64
}

// copyOpen hashes every artifact of an open block. That they are the right ones is verified once the vault is loaded.
func (c *copier) copyOpen(ctx context.Context, f File, h block.Header) error {
	if _, err := c.stage.fetch(ctx, Part{File: f}, false); err != nil {
		return err
	}
	file, err := c.stage.dir.Open(f.Name)
	if err != nil {
		return err
	}
	frames, err := readFrames(io.NewSectionReader(file, 0, f.Size), block.AppendHeader(nil, h))
	if err = errors.Join(err, file.Close()); errors.Is(err, base.ErrDamaged) {
		return c.stage.reject(fmt.Errorf("%s: %w", f.Name, err), f)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frames[f.Name] = frames
	return err
}

// readFrames reads a header and then whole frames up to the end.
func readFrames(file *io.SectionReader, header []byte) (frames []frame, err error) {
	in := bufio.NewReaderSize(file, max(bufferFor(file.Size()), len(header), vaultdir.MaxFrameHead))
	got, err := in.Peek(len(header))
	if err != nil && err != io.EOF {
		return nil, err
	}
	if !bytes.Equal(got, header) {
		return nil, fmt.Errorf("%w: the header is %q, expected %q", base.ErrDamaged, got, header)
	}
	sum, at := sha256.New(), int64(len(header))
	for skip := len(header); at < file.Size(); skip = 0 {
		_, _ = in.Discard(skip) // it was peeked
		head, err := in.Peek(vaultdir.MaxFrameHead)
		if err != nil && err != io.EOF {
			return nil, err
		}
		id, size, n, err := block.ParseFrameHeader(head)
		if at += int64(n); err != nil || size >= file.Size()-at {
			return nil, fmt.Errorf("%w: no whole frame at offset %d", base.ErrDamaged, at)
		}
		_, _ = in.Discard(n)
		sum.Reset()
		for left := size; left > 0; {
			part, err := in.Peek(int(min(left, int64(in.Size()))))
			if err != nil {
				return nil, err
			}
			sum.Write(part)
			_, _ = in.Discard(len(part))
			left -= int64(len(part))
		}
		last, err := in.ReadByte()
		if err != nil {
			return nil, err
		}
		var digest record.ID
		if sum.Sum(digest[:0]); digest != id || last != '\n' {
			return nil, fmt.Errorf("%w: the bytes at offset %d are not artifact %v", base.ErrDamaged, at, id)
		}
		frames = append(frames, frame{id, at})
		at += size + 1
	}
	return frames, nil
}

// segment is an index segment that the log has a record of.
type segment struct {
	address
	files []File
	root  merkle.Hash
}

// firstRun and endRun bound the runs that a segment covers.
func (a address) firstRun() uint64 { return a.number << (4 * a.level) }
func (a address) endRun() uint64   { return (a.number + 1) << (4 * a.level) }

// idsFile is the name of a segment's file of idempotency ids.
func (a address) idsFile() string { return fmt.Sprintf("index/ids/%d-%08d.seg", a.level, a.number) }

// segments returns the listed segments that can be verified, up to the first gap.
func (c *copier) segments() (list []segment) {
	files := map[address][]File{}
	for _, f := range c.list.Index {
		m := indexName.FindStringSubmatch(f.Name)
		var a address
		a.level, _ = strconv.ParseUint(m[1], 10, 64) // check has seen that they are short numbers
		a.number, _ = strconv.ParseUint(m[2], 10, 64)
		files[a] = append(files[a], f)
	}
	starts := map[uint64]address{}
	for a := range files {
		if other, ok := starts[a.firstRun()]; !ok || other.level < a.level {
			starts[a.firstRun()] = a
		}
	}
	tables := 3 + 1<<c.log.scan.Genesis.Shards
	for a, ok := starts[0]; ok; a, ok = starts[a.endRun()] {
		root, recorded := c.log.segments[a]
		known := len(files[a])
		if _, ok := c.list.Dropped[a.idsFile()]; ok && !slices.ContainsFunc(files[a], func(f File) bool { return f.Name == a.idsFile() }) {
			known++
		}
		if !recorded || known != tables {
			break
		}
		list = append(list, segment{a, files[a], root})
	}
	return list
}

// copySegment compares the files of a segment with the root in its record.
func (c *copier) copySegment(ctx context.Context, s segment) (err error) {
	sums := map[string]record.ID{s.idsFile(): c.list.Dropped[s.idsFile()]}
	for _, f := range s.files {
		if sums[f.Name], err = c.stage.fetch(ctx, Part{File: f}, true); err != nil {
			return err
		}
	}
	var leaves []merkle.Hash
	for line := range bytes.Lines(snapshot.SumLines(sums)) {
		leaves = append(leaves, merkle.LeafHash(line[:len(line)-1]))
	}
	if got := merkle.RootOf(leaves); got != s.root {
		return c.stage.reject(fmt.Errorf("the files %q have root %v, but the log records %v", slices.Sorted(maps.Keys(sums)), got, s.root), s.files...)
	}
	return nil
}

// copyState computes every hash of the pages, up to the root that their set claims. That root is compared with the
// log once the vault is loaded.
func (c *copier) copyState(ctx context.Context) error {
	for _, f := range c.list.State {
		if _, err := c.stage.fetch(ctx, Part{File: f}, false); err != nil {
			return err
		}
	}
	pages, notes, err := statestore.Open(c.stage.dir.Sub("state"), c.o.Vault, statestore.Options{Cache: cache.NewPages(1 << 20)})
	if err != nil {
		return err
	}
	defer pages.Close()
	set, ok := pages.Before(base.NoLimit)
	if names, _ := pages.Files(set); !ok || len(notes) > 0 || len(names) != len(c.list.State) || set.Position > c.list.Size {
		return c.stage.reject(fmt.Errorf("the state pages are not one whole set within the log: %q", notes), c.list.State...)
	}
	m, wrong := pages.Map(set)
	if wrong == nil {
		err = m.VerifyPages(ctx, func(_ state.Ref, err error) { wrong = err })
	}
	if err == nil && wrong != nil {
		return c.stage.reject(wrong, c.list.State...)
	}
	return err
}
