package block

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// ReadUpload passes the value of a finished upload to use. Each chunk is verified before any of it is returned.
func (s *Store) ReadUpload(up Uploaded, use func(io.Reader) error) error {
	f, err := s.OpenFile(up.Block)
	if err != nil {
		return err
	}
	defer f.Close()
	r := &uploadReader{file: f, frames: map[record.ID]Entry{}}
	if err := r.open(up, len(AppendHeader(nil, Header{Class: up.Class, Chunks: true}))); err != nil {
		return fmt.Errorf("the staged value %v: %w", up.Whole, err)
	}
	return use(r)
}

type uploadReader struct {
	file   fsx.File
	frames map[record.ID]Entry
	chunks []record.ID // those that are still to be read
	rest   []byte      // of the current one
}

func (r *uploadReader) open(up Uploaded, header int) error {
	end := int64(up.Block.Size) - TrailerSize
	text, err := r.bytes(end, TrailerSize)
	if err != nil {
		return err
	}
	at, _, err := ParseTrailer(text)
	if err != nil {
		return err
	}
	if text, err = r.bytes(at, max(0, min(end-at, 2*MaxList))); err != nil {
		return err
	}
	entries, err := ParseTOC(text, int64(header))
	if err != nil {
		return err
	}
	for _, e := range entries {
		r.frames[e.ID] = e
	}
	if text, err = r.artifact(up.List); err != nil {
		return err
	}
	list, err := ParseList(text)
	r.chunks = list.Chunks
	return err
}

func (r *uploadReader) bytes(offset, size int64) ([]byte, error) {
	b := make([]byte, size)
	if n, err := r.file.ReadAt(b, offset); n < len(b) {
		return nil, fmt.Errorf("reading %d staged bytes at offset %d: %v", size, offset, err) // io.EOF must not end the value
	}
	return b, nil
}

func (r *uploadReader) artifact(id record.ID) ([]byte, error) {
	b, err := r.bytes(r.frames[id].Offset, r.frames[id].Size)
	if err == nil && record.IDOf(b) != id {
		return nil, fmt.Errorf("the staged artifact %v does not match its hash", id)
	}
	return b, err
}

func (r *uploadReader) Read(p []byte) (n int, err error) {
	if len(r.rest) == 0 {
		if len(r.chunks) == 0 {
			return 0, io.EOF
		}
		if r.rest, err = r.artifact(r.chunks[0]); err != nil {
			return 0, err
		}
		r.chunks = r.chunks[1:]
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// Lister computes the id that an upload would give to the list of a value's chunks, and stores nothing.
type Lister struct {
	list  List
	chunk hash.Hash
}

// NewLister returns one for chunks of so many bytes.
func NewLister(chunk uint64) *Lister { return &Lister{List{Chunk: chunk}, sha256.New()} }

// Write takes the next bytes of the value.
func (l *Lister) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(uint64(len(rest)), l.list.Chunk-l.list.Size%l.list.Chunk)
		l.chunk.Write(rest[:n])
		if rest, l.list.Size = rest[n:], l.list.Size+n; l.list.Size%l.list.Chunk == 0 {
			l.endChunk()
		}
	}
	return len(p), nil
}

func (l *Lister) endChunk() {
	l.list.Chunks = append(l.list.Chunks, record.ID(l.chunk.Sum(nil)))
	l.chunk.Reset()
}

// Finish returns the id of the list, given that of the whole value.
func (l *Lister) Finish(whole record.ID) record.ID {
	if l.list.Whole = whole; l.list.Size%l.list.Chunk != 0 {
		l.endChunk()
	}
	return record.IDOf(AppendList(nil, l.list))
}
