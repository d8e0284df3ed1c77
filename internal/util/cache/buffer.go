package cache

import "weak"

// Buffer is memory that one user takes again and again, and that the collector frees between two uses. So a vault that
// is idle holds none, however large its last write was. The zero Buffer is ready for use.
type Buffer struct{ last weak.Pointer[[]byte] }

// Take returns an empty slice, which is valid until the next call. Store it there again after it has grown.
func (b *Buffer) Take() *[]byte {
	p := b.last.Value()
	if p == nil {
		p = new([]byte)
		b.last = weak.Make(p)
	}
	*p = (*p)[:0]
	return p
}
