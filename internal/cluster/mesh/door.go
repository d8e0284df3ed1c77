package mesh

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"time"
)

const (
	framesPath = "/frames"
	helloPath  = "/hello"

	clusterHeader   = "Graven-Cluster"
	nodeHeader      = "Graven-Node"
	protocolsHeader = "Graven-Protocols"
	protocolHeader  = "Graven-Protocol"

	introductionHeader = "Graven-Introduction"
	// maxIntroduction keeps that header, in base64, within what a peer accepts.
	maxIntroduction = 32 << 10
)

const (
	// streamRoom is how many bytes of one request, or of frames, may wait to be read. All
	// requests of a connection share connRoom, so frames that nobody takes hold up no other. It is large
	// because forwarded uploads may wait for a disk or a lock, and must not stop the frames.
	streamRoom = 1 << 20
	connRoom   = 1 << 30
	// pieceSize is the most that comes without a pause: what is urgent waits behind no more.
	pieceSize = 64 << 10
	// mostRequests is how many requests of a peer are served at once. Each forwarded request and each SQL
	// session with locks takes one.
	mostRequests = 10_000
)

// newServer makes the side that peers come in by.
func (m *Mesh) newServer() *http.Server {
	s := &http.Server{
		Handler: http.HandlerFunc(m.receive),
		TLSConfig: &tls.Config{
			MinVersion:         tls.VersionTLS13,
			GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return m.credentials().server(), nil },
		},
		Protocols: new(http.Protocols),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          mostRequests,
			MaxReadFrameSize:              pieceSize,
			MaxReceiveBufferPerStream:     streamRoom,
			MaxReceiveBufferPerConnection: connRoom,
			// Peers ask often whether this node is there; one that does not is gone.
			SendPingTimeout: m.o.Quiet,
			PingTimeout:     m.o.Quiet,
		},
		ReadHeaderTimeout: connectWithin, // also that of the handshake
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          log.New(m.complaints, "", 0),
		ConnState: func(_ net.Conn, s http.ConnState) {
			switch s {
			case http.StateNew:
				m.conns.Add(1)
			case http.StateClosed:
				m.conns.Done()
			}
		},
	}
	s.Protocols.SetHTTP2(true)
	return s
}

// sign says in a request who asks.
func (m *Mesh) sign(h http.Header) {
	h.Set(clusterHeader, hex.EncodeToString(m.o.Cluster[:]))
	h.Set(nodeHeader, strconv.FormatUint(uint64(m.o.Node), 10))
	h.Set(protocolsHeader, m.speaks.String())
}

// admit finds out who asks, and what frames of his must say.
func (m *Mesh) admit(r *http.Request) (o origin, name string, err error) {
	if name, err = nodeName(r.TLS.PeerCertificates[0]); err != nil { // TLS has verified it
		return o, r.RemoteAddr, err
	}
	if got, want := r.Header.Get(clusterHeader), hex.EncodeToString(m.o.Cluster[:]); got != want {
		return o, name, fmt.Errorf("node %s belongs to cluster %q, but this node belongs to cluster %s: one of them has the wrong address or the wrong data", name, got, want)
	}
	id, err := strconv.ParseUint(r.Header.Get(nodeHeader), 10, 64)
	if err != nil {
		return o, name, fmt.Errorf("%s of node %s: %w", nodeHeader, name, err)
	}
	if NodeID(id) == m.o.Node {
		return o, name, fmt.Errorf("node %s claims to be node %d, which is this node: node ids must be unique, and a node cannot be its own peer", name, id)
	}
	p := m.peer(NodeID(id))
	if p == nil {
		if m.o.Stranger != nil && id != 0 && boundID(r.TLS.PeerCertificates[0]) == NodeID(id) {
			m.o.Stranger(NodeID(id), name)
		}
		m.takeIntroduction(0, r.Header)
		return o, name, fmt.Errorf("node %s claims to be node %d, but this node has no peer %d: it must join the cluster first", name, id, id)
	}
	if p.name != name {
		return o, name, fmt.Errorf("node %s claims to be node %d, but that id belongs to %s: give it its own id, or a certificate for %s", name, id, p.name, p.name)
	}
	if err := checkID(r.TLS.PeerCertificates[0], p.id, p.bound); err != nil {
		return o, name, err
	}
	theirs, err := parseSpan(r.Header.Get(protocolsHeader))
	if err != nil {
		return o, name, err
	}
	protocol, err := m.speaks.choose(theirs)
	return origin{m.o.Cluster, p.id, protocol}, name, err
}

// introduce adds this node's introduction to a request for a peer.
func (m *Mesh) introduce(to NodeID, h http.Header) {
	if m.o.Introduction == nil {
		return
	}
	m.mu.Lock()
	peerCalls := m.streams[to] != nil
	m.mu.Unlock()
	if text := m.o.Introduction(peerCalls); len(text) > 0 && len(text) <= maxIntroduction {
		h.Set(introductionHeader, base64.StdEncoding.EncodeToString(text))
	}
}

// takeIntroduction hands on the introduction in a request, if there is one.
func (m *Mesh) takeIntroduction(from NodeID, h http.Header) {
	if text, err := base64.StdEncoding.DecodeString(h.Get(introductionHeader)); err == nil && len(text) > 0 && m.o.Introduced != nil {
		m.o.Introduced(from, text)
	}
}

type peerKey struct{}

// PeerOf tells which peer sent the request that the context belongs to; false if none did.
func PeerOf(ctx context.Context) (NodeID, bool) {
	id, ok := ctx.Value(peerKey{}).(NodeID)
	return id, ok
}

// receive answers the requests of peers, and refuses all others.
func (m *Mesh) receive(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		http.Error(w, "this node is shutting down", http.StatusServiceUnavailable)
		return
	}
	m.work.Add(1)
	m.mu.Unlock()
	defer m.work.Done()

	from, name, err := m.admit(r)
	if err != nil {
		m.complaints.tell("a node was refused", name, err.Error())
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	switch {
	case r.URL.Path == helloPath:
		m.takeIntroduction(from.node, r.Header)
		w.Header().Set(protocolHeader, strconv.Itoa(int(from.protocol)))
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Path == framesPath:
		err := m.takeFrames(w, r, from, name)
		switch {
		case r.Context().Err() != nil:
			m.o.Logger.Info("the connection from a peer has closed", "peer", name, "node", from.node)
		case err != nil:
			m.complaints.tell("the frame stream from a peer failed", name, err.Error())
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	case m.o.Handler == nil:
		http.NotFound(w, r)
	default:
		m.o.Handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), peerKey{}, from.node)))
	}
}

// errNotWanted: the peer sends over a newer connection, or was removed.
var errNotWanted = errors.New("a newer connection has replaced this one, or the peer was removed")

// inbound is a stream of frames from a peer.
type inbound struct {
	ctx    context.Context // ends when no more frames are wanted
	cancel context.CancelFunc
	ended  chan struct{} // closed when its last frame was handed on
}

// hangUp ends the stream of a peer, if there is one. The caller holds m.mu.
func (m *Mesh) hangUp(id NodeID) {
	if s := m.streams[id]; s != nil {
		s.cancel()
	}
}

// takeFrames hands on what a peer sends. A peer that comes again has lost its earlier
// connection, even if this side does not know yet: that one ends first, so frames never come
// in two at a time or out of order.
func (m *Mesh) takeFrames(w http.ResponseWriter, r *http.Request, from origin, name string) error {
	s := &inbound{ended: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(m.ctx)
	defer s.cancel()
	m.mu.Lock()
	if p := m.peers[from.node]; p == nil || p.name != name { // removed since it was admitted
		m.mu.Unlock()
		return errNotWanted
	}
	m.hangUp(from.node)
	before := m.streams[from.node]
	m.streams[from.node] = s
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.streams[from.node] == s {
			delete(m.streams, from.node)
		}
	}()

	var err error
	go func() { // net/http would go on after a panic of Receive; from here it ends the process
		defer close(s.ended)
		if before != nil {
			<-before.ended
		}
		err = m.handOn(s.ctx, r.Body, from)
	}()
	select {
	case <-s.ended:
	case <-s.ctx.Done():
		// Wakes who waits for the next frame. Without it he would until the connection ends.
		_ = http.NewResponseController(w).SetReadDeadline(time.Unix(1, 0))
		<-s.ended
		if m.ctx.Err() == nil {
			err = errNotWanted
		}
	}
	return err
}

// handOn gives frames to Receive until there are no more.
func (m *Mesh) handOn(ctx context.Context, body io.Reader, from origin) error {
	frames := frameReader{r: bufio.NewReaderSize(body, pieceSize), origin: from}
	for {
		frame, err := frames.next()
		if ctx.Err() != nil || errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		m.o.Receive(from.node, frame)
	}
}
