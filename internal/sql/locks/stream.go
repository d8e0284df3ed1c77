package locks

import (
	"context"
	"encoding/gob"
	"io"
	"sync"

	"graven/internal/util/syncx"
)

// op is the kind of a message. Nodes of different releases exchange these numbers, and the names of message's fields.
type op uint8

const (
	// Requests of a session, which has one at a time. Each gets one opReply.
	opAcquire  op = iota // Locks[0]
	opReserve            // those of Locks that are free; the reply lists them
	opDrop               // release Locks
	opEnd                // release all but the lasting locks
	opFree               // release the lasting Locks
	opList               // see Manager.List
	opBlockers           // of the owner Subject
	opPing

	opCancel // to the leader: stop waiting
	opReads  // to the leader, after opRecall: Reads
	opReply
	opWaits  // to a node: the session's request has begun to wait
	opRecall // to a node: report the locks that it has granted, and grant no more
)

// claim has the soft modes in a field of their own, which a leader of release 0.5.0 ignores.
type claim struct {
	Name       Name
	Mode, Soft Mode
}

func claimOf(name Name, mode Mode) claim { return claim{name, mode & firmModes, mode >> softShift} }

func (c claim) modes() Mode  { return c.Mode | c.Soft.Soft() }
func (c claim) isFirm() bool { return c.Mode != 0 }

// isSoftWrite reports whether c is a soft lock other than that of a plain query.
func (c claim) isSoftWrite() bool { return !c.isFirm() && !(grant{c.Name, c.modes()}).isRead() }

// stopsWriters reports whether c is a firm table lock that can conflict with a soft lock of a writer. Each firm row
// lock comes after such a lock.
func (c claim) stopsWriters() bool { return c.Name.Kind == Table && c.Mode&^AccessShare != 0 }

type message struct {
	Op              op
	Session         int64 // unique on its node
	Owner           int64 // its ID
	Group           string
	Locks           []claim
	Lasting, NoWait bool
	Moved           bool // the transaction has changed a primary key
	Subject         int64
	Reads           []message // each with Session, Owner, Group and Locks

	// The rest is for replies.
	Refusal   int    // index in refusals
	Token     string // stands for the session's locks until it releases one
	Position  uint64 // the leader's newest record
	MovedAt   uint64 // no primary key was changed after this record
	Delegated bool   // the node may grant read locks until opRecall
	Soft      bool   // the same for soft locks
	Entries   []Entry
	Blockers  []int64
}

var refusals = []error{nil, ErrDeadlock, ErrLimit, ErrGroupLimit}

// stream carries the messages of all sessions between one node and the leader, in order.
type stream struct {
	ctx  context.Context
	end  context.CancelFunc
	more chan struct{}

	mu     sync.Mutex
	queued []message // at most a few for each session
}

func newStream(ctx context.Context) *stream {
	s := &stream{more: make(chan struct{}, 1)}
	s.ctx, s.end = context.WithCancel(ctx)
	return s
}

func (s *stream) alive() bool { return s != nil && s.ctx.Err() == nil }

// send queues a message, and never blocks.
func (s *stream) send(m message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queued = append(s.queued, m)
	syncx.Signal(s.more)
}

// run sends and receives until the stream ends or conn fails, and closes conn.
func (s *stream) run(conn io.ReadWriteCloser, receive func(message)) {
	var both sync.WaitGroup
	both.Go(func() {
		defer s.end()
		for in := gob.NewDecoder(conn); ; {
			var m message
			if in.Decode(&m) != nil {
				return
			}
			receive(m)
		}
	})
	both.Go(func() {
		defer s.end()
		for out := gob.NewEncoder(conn); s.alive(); {
			select {
			case <-s.more:
			case <-s.ctx.Done():
			}
			s.mu.Lock()
			list := s.queued
			s.queued = nil
			s.mu.Unlock()
			for _, m := range list {
				if !s.alive() || out.Encode(m) != nil {
					return
				}
			}
		}
	})
	<-s.ctx.Done()
	_ = conn.Close() // it only interrupts the two
	both.Wait()
}
