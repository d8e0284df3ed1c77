package immudb

import "encoding/binary"

// fields reads big-endian fields from the front of some bytes. After a read beyond their end, all reads return zero.
type fields struct {
	rest   []byte
	failed bool
}

func (f *fields) take(n uint64) []byte {
	if f.failed = f.failed || n > uint64(len(f.rest)); f.failed {
		return nil
	}
	b := f.rest[:n]
	f.rest = f.rest[n:]
	return b
}

// number reads an unsigned integer of up to eight bytes.
func (f *fields) number(size uint64) uint64 {
	var b [8]byte
	copy(b[8-size:], f.take(size))
	return binary.BigEndian.Uint64(b[:])
}

func (f *fields) id() uint32 { return uint32(f.number(4)) }

// sized reads a length of the given size, and that many bytes.
func (f *fields) sized(size uint64) []byte { return f.take(f.number(size)) }

// padded reads a value that is padded to width bytes, and followed by its length.
func (f *fields) padded(width uint64) []byte {
	value := fields{rest: f.take(width)}
	b := value.take(f.number(4))
	f.failed = f.failed || value.failed
	return b
}

// exhausted reports whether all reads have succeeded, and nothing is left.
func (f *fields) exhausted() bool { return !f.failed && len(f.rest) == 0 }
