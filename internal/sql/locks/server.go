package locks

import (
	"context"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"
)

// recallWithin is how long a node may take to report its read locks before it counts as being in the way.
const recallWithin = time.Second

// Server grants a manager's locks to the nodes of a cluster. It is safe for concurrent use.
type Server struct {
	m     *Manager
	nonce string

	mu        sync.Mutex // guards the rest, and the fields of peers and guests
	peers     map[*peer]bool
	tokens    map[string]*guest
	issued    uint64
	exclusive map[*guest]bool // their transactions have asked for a table in ACCESS EXCLUSIVE mode
	stopping  map[*guest]bool // their transactions have asked for a lock that stops writers
	movedAt   uint64
	pause     *pause // nil while locks are granted
}

// peer is a node with a stream.
type peer struct {
	*stream
	position  func() uint64
	guests    map[int64]*guest
	delegated bool
	soft      bool          // it grants soft locks itself
	recalled  chan struct{} // closed when opReads arrives; nil if none is due
}

// guest is a session of a peer that holds locks or has a request.
type guest struct {
	Owner
	session int64
	peer    *peer
	token   string
	pins    sync.WaitGroup // its commits that are not decided yet
	cancel  context.CancelFunc
	firm    bool // it has asked for a lock that is not soft
	parked  bool // it has no firm locks, and its request waits for the end of a pause
}

// NewServer returns a server for m. No other server, on any node or at any time, may have the same nonce.
func NewServer(m *Manager, nonce string) *Server {
	return &Server{m: m, nonce: nonce, peers: map[*peer]bool{}, tokens: map[string]*guest{}, exclusive: map[*guest]bool{}, stopping: map[*guest]bool{}}
}

// Serve answers one [Client] until ctx ends or conn fails, and then releases its locks. position returns the newest record.
func (s *Server) Serve(ctx context.Context, conn io.ReadWriteCloser, position func() uint64) {
	p := &peer{stream: newStream(ctx), position: position, guests: map[int64]*guest{}}
	s.mu.Lock()
	s.peers[p], s.movedAt = true, position() // what happened under another leader is not known
	s.mu.Unlock()
	var requests sync.WaitGroup
	p.run(conn, func(m message) { s.receive(p, m, &requests) })
	requests.Wait()
	for _, g := range p.guests {
		s.release(g, message{Op: opEnd, Moved: true})
		s.m.FreeAll(&g.Owner)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.peers, p)
	s.notePause()
}

func (p *peer) guest(m message) *guest {
	if p.guests[m.Session] == nil {
		p.guests[m.Session] = &guest{Owner: Owner{ID: m.Owner, Group: m.Group}, session: m.Session, peer: p, cancel: func() {}}
	}
	return p.guests[m.Session]
}

func (s *Server) receive(p *peer, m message, requests *sync.WaitGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch m.Op {
	case opCancel:
		if g := p.guests[m.Session]; g != nil {
			g.cancel()
		}
	case opReads:
		for _, read := range m.Reads {
			g := p.guest(read)
			g.firm = g.firm || slices.ContainsFunc(read.Locks, claim.isFirm)
			s.reserve(g, read.Locks)
		}
		if p.recalled != nil {
			close(p.recalled)
			p.recalled = nil
		}
	default:
		g, asks := p.guest(m), m.Op == opAcquire || m.Op == opReserve
		newcomer := asks && !g.firm && slices.ContainsFunc(m.Locks, claim.isFirm)
		if g.firm = g.firm || newcomer; asks && slices.ContainsFunc(m.Locks, claim.stopsWriters) {
			s.stopping[g] = true
		}
		ctx, cancel := context.WithCancel(p.ctx)
		g.cancel = cancel
		requests.Go(func() {
			defer cancel()
			var a message // grants nothing
			if !newcomer || s.admit(ctx, g) {
				a = s.answer(ctx, g, m)
			}
			s.reply(g, a, asks && slices.ContainsFunc(m.Locks, claim.isSoftWrite))
		})
	}
}

func (s *Server) answer(ctx context.Context, g *guest, m message) (a message) {
	switch {
	case m.Op == opAcquire && len(m.Locks) == 1:
		outcome, err := s.acquire(ctx, g, Request{Name: m.Locks[0].Name, Mode: m.Locks[0].modes(), Lasting: m.Lasting, NoWait: m.NoWait})
		if a.Refusal = max(0, slices.Index(refusals, err)); outcome != Busy {
			a.Locks = m.Locks
		}
	case m.Op == opReserve:
		a.Locks = s.reserve(g, m.Locks)
	case m.Op == opDrop, m.Op == opEnd, m.Op == opFree:
		s.release(g, m)
	case m.Op == opList:
		s.recall(ctx, true) // a silent node's own locks are left out
		a.Entries = s.m.List()
	case m.Op == opBlockers:
		a.Blockers = s.m.Blockers(m.Subject)
	}
	return a
}

// reply answers a request. Only a node that has asked for a soft lock may go on to grant them, so that a cluster
// without soft locks recalls none.
func (s *Server) reply(g *guest, a message, soft bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := g.peer
	if g.Mark() == 0 && len(g.lasting) == 0 {
		delete(p.guests, g.session)
		delete(s.exclusive, g)
		delete(s.stopping, g)
		s.notePause()
	} else if g.token == "" {
		s.issued++
		g.token = s.nonce + strconv.FormatUint(s.issued, 10)
		s.tokens[g.token] = g
	}
	p.delegated = p.delegated || len(s.exclusive) == 0 && p.recalled == nil && s.pause == nil
	p.soft = p.soft || soft && len(s.stopping) == 0 && p.recalled == nil
	a.Soft = p.soft
	a.Op, a.Session, a.Token, a.Position, a.MovedAt, a.Delegated = opReply, g.session, g.token, p.position(), s.movedAt, p.delegated
	p.send(a)
}

func (s *Server) acquire(ctx context.Context, g *guest, r Request) (Outcome, error) {
	waits := sync.OnceFunc(func() { g.peer.send(message{Op: opWaits, Session: g.session}) })
	r.Waiting = func(ctx context.Context) (context.Context, context.CancelFunc) {
		waits()
		return ctx, func() {}
	}
	if claimOf(r.Name, r.Mode).stopsWriters() {
		stopsReaders := r.Mode&AccessExclusive != 0
		if stopsReaders {
			s.mu.Lock()
			s.exclusive[g] = true
			s.mu.Unlock()
		}
		for !s.recall(ctx, stopsReaders) {
			if r.NoWait || ctx.Err() != nil {
				return Busy, nil
			}
			waits()
		}
	}
	return s.m.Acquire(ctx, &g.Owner, r)
}

func (s *Server) reserve(g *guest, list []claim) (granted []claim) {
	return slices.DeleteFunc(list, func(c claim) bool {
		_, outcome, _ := s.m.request(&g.Owner, Request{Name: c.Name, Mode: c.modes(), NoWait: true})
		return outcome == Busy
	})
}

// recall brings the locks that nodes have granted into the manager, and reports whether all arrived in time. Without
// reads, it leaves alone the nodes that grant only read locks.
func (s *Server) recall(ctx context.Context, reads bool) bool {
	ctx, cancel := context.WithTimeout(ctx, recallWithin)
	defer cancel()
	due := map[*peer]chan struct{}{}
	s.mu.Lock()
	for p := range s.peers {
		if p.soft || reads && p.delegated {
			p.delegated, p.soft, p.recalled = false, false, make(chan struct{})
			p.send(message{Op: opRecall})
		}
		if p.recalled != nil {
			due[p] = p.recalled
		}
	}
	s.mu.Unlock()
	for p, arrived := range due {
		select {
		case <-arrived:
		case <-p.ctx.Done():
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// release revokes a guest's token, waits for the commits that have used it, and releases what m names.
func (s *Server) release(g *guest, m message) {
	s.mu.Lock()
	delete(s.tokens, g.token)
	g.token = ""
	s.mu.Unlock()
	g.pins.Wait()
	if m.Moved {
		s.mu.Lock()
		s.movedAt = max(s.movedAt, g.peer.position())
		s.mu.Unlock()
	}
	for _, c := range m.Locks {
		if m.Op == opFree {
			s.m.Free(&g.Owner, c.Name, c.Mode)
			continue
		}
		s.m.mu.Lock()
		s.m.drop(&g.Owner, c.Name, c.modes(), 0)
		s.m.mu.Unlock()
	}
	if m.Op == opEnd {
		s.m.Release(&g.Owner, 0)
		s.mu.Lock()
		delete(s.exclusive, g)
		delete(s.stopping, g)
		s.mu.Unlock()
	}
}

// Pin keeps the locks of a token until unpin is called, even if their stream ends. It returns nil if one is gone.
func (s *Server) Pin(token string) (unpin func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.tokens[token]
	if g == nil || !g.peer.alive() {
		return nil
	}
	g.pins.Add(1)
	return g.pins.Done
}
