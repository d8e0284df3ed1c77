package server

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
)

// deltaTransfers are the deltas that arrive in several requests, because a proxy limits the size of
// one. Each feeds a single call of [delta.Mirror.ReadDelta] through a pipe. A mirror has at most one.
//
// A transfer that ends early is like a broken connection: the mirror keeps what has arrived, and the
// sender resumes from the mirror's position.
type deltaTransfers struct {
	mu       sync.Mutex
	byMirror map[string]*deltaTransfer
	closed   bool
}

type deltaTransfer struct {
	id    string
	owner caller
	to    *io.PipeWriter
	idle  *time.Timer // abandons the transfer; stopped while a part arrives

	receiving sync.Mutex // held by the request that sends a part; guards offset
	offset    int64

	done   chan struct{} // closed when report and err are set
	report delta.Report
	err    error
}

// deltaIdle is how long a transfer waits for its next part.
const deltaIdle = 5 * time.Minute

var (
	// errMoreParts is not a failure: a part was accepted, and the report follows the last one.
	errMoreParts = errors.New("more parts of the delta are expected")
	errAbandoned = errors.New("the sender did not continue the transfer")
)

// readDelta applies the body of r to a mirror. The body is a whole delta, or with the query parameter
// transfer, the part of one that starts at offset. The final part also has last=true.
func (s *Server) readDelta(m delta.Target, r *http.Request) (delta.Report, error) {
	q, name, all := r.URL.Query(), r.PathValue("vault"), &s.deltas
	if !q.Has("transfer") && !q.Has("offset") && !q.Has("last") {
		all.abandon(name)
		return m.ReadDelta(s.drained, r.Body)
	}
	id, who := q.Get("transfer"), callerOf(r.Context())
	offset, err := strconv.ParseUint(q.Get("offset"), 10, 63)
	if err != nil || id == "" || len(id) > 64 || q.Has("last") && q.Get("last") != "true" {
		return delta.Report{}, invalid("a part of a delta requires transfer=ID of up to 64 bytes and offset=BYTES, and the final part last=true")
	}
	if offset == 0 {
		all.begin(name, id, who, func(delta io.Reader) (delta.Report, error) { return m.ReadDelta(s.drained, delta) })
	}
	t := all.find(name)
	if t == nil || t.id != id || t.owner != who {
		return delta.Report{}, fmt.Errorf("%w: transfer %q has ended; resume from the mirror's position", base.ErrInterrupted, id)
	}
	if t.receive(r.Body, int64(offset), q.Has("last")) {
		return delta.Report{}, errMoreParts
	}
	all.end(name, t)
	return t.report, t.err
}

// receive passes a part on. It reports whether the transfer continues.
func (t *deltaTransfer) receive(part io.Reader, offset int64, last bool) (more bool) {
	t.receiving.Lock()
	defer t.receiving.Unlock()
	t.idle.Stop()
	if offset != t.offset {
		t.to.CloseWithError(fmt.Errorf("a part starts at offset %d, but %d bytes have arrived", offset, t.offset))
		return false
	}
	n, err := io.Copy(t.to, part)
	if t.offset += n; err != nil || last {
		t.to.CloseWithError(err) // nil is the end of the delta
		return false
	}
	t.idle.Reset(deltaIdle)
	return true
}

// begin starts a transfer to a mirror, and ends the previous one.
func (d *deltaTransfers) begin(mirror, id string, owner caller, apply func(io.Reader) (delta.Report, error)) {
	from, to := io.Pipe()
	t := &deltaTransfer{id: id, owner: owner, to: to, done: make(chan struct{})}
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return
	}
	if d.byMirror == nil {
		d.byMirror = map[string]*deltaTransfer{}
	}
	previous := d.byMirror[mirror]
	t.idle = time.AfterFunc(deltaIdle, func() { d.end(mirror, t) })
	d.byMirror[mirror] = t
	d.mu.Unlock()
	d.end(mirror, previous)
	go func() {
		defer close(t.done)
		t.report, t.err = apply(from)
		from.Close()
	}()
}

func (d *deltaTransfers) find(mirror string) *deltaTransfer {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byMirror[mirror]
}

// abandon ends the transfer to a mirror, if there is one. Until it ends, no other sync of that mirror
// can start, and a sender that asks for the position has given up on it.
func (d *deltaTransfers) abandon(mirror string) { d.end(mirror, d.find(mirror)) }

// end stops t, which may be nil, and waits until the mirror has applied what arrived.
func (d *deltaTransfers) end(mirror string, t *deltaTransfer) {
	if t == nil {
		return
	}
	d.mu.Lock()
	if d.byMirror[mirror] == t {
		delete(d.byMirror, mirror)
	}
	t.idle.Stop()
	d.mu.Unlock()
	t.to.CloseWithError(errAbandoned) // an earlier reason for closing stays
	<-t.done
}

func (d *deltaTransfers) close() {
	d.mu.Lock()
	all := d.byMirror
	d.byMirror, d.closed = nil, true
	d.mu.Unlock()
	for mirror, t := range all {
		d.end(mirror, t)
	}
}
