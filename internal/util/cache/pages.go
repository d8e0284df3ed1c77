package cache

import "sync/atomic"

// Pages is a Cache for pages of files. The rooms of a vault share one, so nobody has to say
// beforehand who needs how much: the memory goes to who reads.
type Pages struct {
	*Cache[Page, any]
	files atomic.Uint64
}

// Page names a page: the number of its file, which is the caller's by [Pages.Files], and its
// offset there. So nobody meets a page of somebody else, or of a file that is open no more.
type Page struct{ File, Off uint64 }

// NewPages returns an empty Pages for about so many bytes.
func NewPages(bytes int64) *Pages {
	return &Pages{Cache: New[Page, any](bytes, func(at Page) uint64 { return Spread(Spread(at.File) ^ at.Off) })}
}

// Files returns the first of 2^32 numbers for files that nobody else has.
func (p *Pages) Files() uint64 { return p.files.Add(1) << 32 }
