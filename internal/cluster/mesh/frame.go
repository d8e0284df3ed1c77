package mesh

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// MaxFrame is the size of the largest frame, in bytes.
const MaxFrame = 1<<30 - 1

// headerSize is the size of what comes before each frame; doc.go draws it.
const headerSize = 32

const (
	// firstRoom is the most that is reserved for a frame before any of it is there.
	firstRoom = 64 << 10
	// keptRoom is the most that stays reserved between two frames.
	keptRoom = 1 << 20
)

// origin is what the header of a frame says besides its length. It is the same for all frames
// of a connection.
type origin struct {
	cluster  [16]byte
	node     NodeID
	protocol uint16
}

// header is the header of a frame with so many bytes.
func (o origin) header(length int) (h [headerSize]byte) {
	binary.BigEndian.PutUint32(h[0:], uint32(length))
	binary.BigEndian.PutUint16(h[4:], o.protocol)
	binary.BigEndian.PutUint64(h[8:], uint64(o.node))
	copy(h[16:], o.cluster[:])
	return h
}

// parseHeader is the reverse of origin.header.
func parseHeader(h [headerSize]byte) (o origin, length int, err error) {
	size := binary.BigEndian.Uint32(h[0:])
	if size > MaxFrame {
		return origin{}, 0, fmt.Errorf("a frame claims to have %d bytes; at most %d are allowed", size, MaxFrame)
	}
	if zero := binary.BigEndian.Uint16(h[6:]); zero != 0 {
		return origin{}, 0, fmt.Errorf("bytes 6 and 7 of a frame's header are %#04x, expected zero", zero)
	}
	o.protocol = binary.BigEndian.Uint16(h[4:])
	o.node = NodeID(binary.BigEndian.Uint64(h[8:]))
	copy(o.cluster[:], h[16:])
	return o, int(size), nil
}

// frameReader takes a stream of frames apart.
type frameReader struct {
	r      io.Reader // buffered
	origin origin    // what each header must say
	room   []byte    // of the last frame
}

// next returns the next frame, which is valid until the next call. The error is io.EOF behind
// the last whole frame, and io.ErrUnexpectedEOF in the middle of one.
func (f *frameReader) next() ([]byte, error) {
	if cap(f.room) > keptRoom { // the next one may be long in coming
		f.room = nil
	}
	var h [headerSize]byte
	if _, err := io.ReadFull(f.r, h[:]); err != nil {
		return nil, err
	}
	o, length, err := parseHeader(h)
	if err != nil {
		return nil, err
	}
	if err := f.origin.compare(o); err != nil {
		return nil, err
	}
	frame := f.room[:0]
	for len(frame) < length {
		if len(frame) == cap(frame) { // as much again as has come, so a lie costs its author half
			frame = slices.Grow(frame, min(length-len(frame), max(firstRoom, len(frame))))
		}
		part := frame[len(frame):min(cap(frame), length)]
		if _, err := io.ReadFull(f.r, part); errors.Is(err, io.EOF) {
			return nil, io.ErrUnexpectedEOF
		} else if err != nil {
			return nil, err
		}
		frame = frame[:len(frame)+len(part)]
	}
	f.room = frame
	return frame, nil
}

// compare says what a frame's header has that its connection does not.
func (o origin) compare(got origin) error {
	switch {
	case got.cluster != o.cluster:
		return fmt.Errorf("a frame belongs to cluster %x, but this node belongs to cluster %x", got.cluster, o.cluster)
	case got.node != o.node:
		return fmt.Errorf("a frame claims to be from node %d, but arrived on a connection from node %d", got.node, o.node)
	case got.protocol != o.protocol:
		return fmt.Errorf("a frame uses protocol %d, but this connection uses protocol %d", got.protocol, o.protocol)
	}
	return nil
}

// span is the protocols that a build speaks.
type span struct{ lowest, highest uint16 }

// The protocols that this build speaks.
const lowestProtocol, highestProtocol = 1, 1

func (s span) String() string { return fmt.Sprintf("%d-%d", s.lowest, s.highest) }

// parseSpan is the reverse of span.String.
func parseSpan(text string) (s span, err error) {
	if _, err := fmt.Sscanf(text, "%d-%d", &s.lowest, &s.highest); err != nil || s.String() != text || s.lowest > s.highest {
		return span{}, fmt.Errorf("protocols %q: expected the lowest and the highest version, as in 1-2", text)
	}
	return s, nil
}

// choose returns the highest protocol that both know.
func (s span) choose(other span) (uint16, error) {
	chosen := min(s.highest, other.highest)
	if chosen < max(s.lowest, other.lowest) {
		return 0, fmt.Errorf("this node supports protocols %s and the other node supports %s, with none in common: first upgrade the older node to an intermediate release", s, other)
	}
	return chosen, nil
}
