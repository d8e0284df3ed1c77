package mesh

import (
	"io"
	"sync"
)

// outbox is the frames that wait for one peer. It is safe for concurrent use.
type outbox struct {
	maxFrames int
	maxBytes  int64

	mu     sync.Mutex
	ready  sync.Cond // a frame came, or the pump was closed
	frames [][]byte  // the oldest first
	// bytes is the size of frames, and of the one that the pump is at. It is above maxBytes
	// only if that is a single frame.
	bytes int64
	pump  *pump // of the connection that stands; nil: none

	sent, sentBytes, dropped uint64 // frames, bytes, frames; never go back
}

func newOutbox(maxFrames int, maxBytes int64) *outbox {
	b := &outbox{maxFrames: maxFrames, maxBytes: maxBytes}
	b.ready.L = &b.mu
	return b
}

// put adds a frame, or drops it if there is no room. A frame that is larger than the room has
// it all to itself.
func (b *outbox) put(frame []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.frames) >= b.maxFrames || b.bytes > 0 && b.bytes+int64(len(frame)) > b.maxBytes {
		b.dropped++
		return
	}
	b.frames = append(b.frames, frame)
	b.bytes += int64(len(frame))
	b.ready.Signal()
}

// empty drops all that waits: who could not be reached has no use for what was said meanwhile.
func (b *outbox) empty() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropped += uint64(len(b.frames))
	b.frames, b.bytes = nil, 0
}

// open returns the frames as the body of a request. The pump before it must be closed.
func (b *outbox) open(o origin) *pump {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pump = &pump{box: b, origin: o}
	return b.pump
}

// pump reads frames out of an outbox, with their headers. Read waits for the first and takes
// all others that are there and fit: so a lone frame leaves at once, and under load many
// leave together. Only Close may be called at the same time as Read.
type pump struct {
	box    *outbox
	origin origin

	header [headerSize]byte
	head   []byte // what is still to be read of header
	frame  []byte // and of the frame behind it
	holds  int64  // size of that frame; part of box.bytes
}

func (p *pump) Read(b []byte) (n int, err error) {
	for n < len(b) {
		if len(p.head) == 0 && len(p.frame) == 0 && !p.next(n == 0) {
			break
		}
		copied := copy(b[n:], p.head)
		p.head = p.head[copied:]
		n += copied
		copied = copy(b[n:], p.frame)
		p.frame = p.frame[copied:]
		n += copied
	}
	if n == 0 && len(b) > 0 {
		return 0, io.EOF // closed
	}
	return n, nil
}

// next takes a frame out of the box, and waits for one if it should. It is false if there is
// none.
func (p *pump) next(wait bool) bool {
	b := p.box
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pump == p { // the last frame has left: there is room for others
		b.bytes -= p.holds
	}
	p.frame, p.holds = nil, 0
	for wait && b.pump == p && len(b.frames) == 0 {
		b.ready.Wait()
	}
	if b.pump != p || len(b.frames) == 0 {
		return false
	}
	frame := b.frames[0]
	b.frames[0] = nil
	b.frames = b.frames[1:]
	b.sent++
	b.sentBytes += uint64(len(frame))
	p.header = p.origin.header(len(frame))
	p.head, p.frame, p.holds = p.header[:], frame, int64(len(frame))
	return true
}

// Close ends the pump and drops what waits. HTTP closes bodies too, so it may be called often.
func (p *pump) Close() error {
	b := p.box
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pump == p {
		b.pump = nil
		b.dropped += uint64(len(b.frames))
		b.frames, b.bytes = nil, 0
		b.ready.Broadcast()
	}
	return nil
}
