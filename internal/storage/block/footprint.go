package block

import (
	"errors"
	"io/fs"
	"math"

	"graven/internal/format/record"
)

// Extent is the shape of a block without its entries, so it takes the same memory for any number of artifacts.
type Extent struct {
	header, frames, toc int64 // bytes
	count               uint64
}

// NewExtent returns the extent of a block without artifacts.
func NewExtent(h Header) *Extent { return &Extent{header: int64(len(AppendHeader(nil, h)))} }

// Add appends an artifact of a size.
func (x *Extent) Add(size int64) {
	var line [maxTOCLine]byte
	e := Entry{Offset: x.OpenSize() + frameHeaderLen(size), Size: size}
	x.toc += int64(len(appendTOCLine(line[:0], e)))
	x.frames = e.end() - x.header
	x.count++
}

// OpenSize returns the length of the block before it is sealed, in bytes.
func (x *Extent) OpenSize() int64 { return x.header + x.frames }

// StubSize returns the length of the stub that names the record seq, in bytes.
func (x *Extent) StubSize(seq uint64) int64 {
	line := (&Stub{Seq: seq}).Text()
	return int64(len(line)+len(appendTOCHead(nil, x.count))) + x.header + x.toc + TrailerSize
}

// Extent returns the extent of the stub's block.
func (st *Stub) Extent() *Extent {
	x := &Extent{header: int64(len(st.header))}
	for _, e := range st.Entries {
		x.Add(e.Size)
	}
	return x
}

// LocalSize returns the length of the file that this disk has of a sealed block, in bytes. That is the stub of an evicted
// block. A block that is just being sealed has the length in its record.
func (s *blockDir) LocalSize(rec record.Block) (int64, error) {
	if s.Where(rec.ID) != Evicted {
		return int64(rec.Size), nil
	}
	info, err := s.dir.Stat(evictedName(rec.ID))
	if errors.Is(err, fs.ErrNotExist) { // it was recalled just now
		return int64(rec.Size), nil
	}
	return info.Size, err
}

// NewFolders returns how many folders some new sealed blocks are expected to add. The first byte of its id chooses a block's folder.
func (s *blockDir) NewFolders(blocks uint64) int64 {
	const all = 256
	folders, _ := s.dir.ReadDir("sealed") // it may not exist yet
	chance := 1 - math.Pow(1-1.0/all, float64(blocks))
	return int64(math.Round(float64(max(0, all-len(folders))) * chance))
}
