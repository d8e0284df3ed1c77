package server

// In a cluster, one node takes the pushes to a mirror and keeps what has arrived of a delta. Any other node of the region
// passes them on, in one hop. Both nodes authenticate the edge, and check their own list of edges.

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"graven/internal/engine/base"
)

const pushService = "push"

// offerPushes lets the other nodes of the region pass pushes on to this one.
func (s *Server) offerPushes(offer func(service string, h http.Handler, id func(*http.Request) string)) {
	mux := http.NewServeMux()
	mux.Handle("GET /sync/{vault}/position", s)
	mux.Handle("POST /sync/{vault}/delta", s)
	offer(pushService, mux, nil)
}

// forwardPush passes a push on if another node takes it, and reports whether it has answered.
func (s *Server) forwardPush(r *http.Request) (answered bool, err error) {
	c := s.opts.Cluster
	if c == nil || isForwarded(r.Context()) {
		return false, nil
	}
	name := r.PathValue("vault")
	node, until, err := c.MirrorNode(r.Context(), name)
	if err != nil || node == s.opts.Cluster.Name() {
		return false, err
	}
	peer := s.opts.Cluster.Peers(pushService)[node]
	if peer == nil {
		return false, fmt.Errorf("%w: node %q, which took the pushes to mirror %q, has left", base.ErrBusy, node, name)
	}
	// If the edge's connection breaks, the other node must still get what has arrived. So the request outlives the
	// connection, and its body just ends.
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	defer cancel()
	defer context.AfterFunc(until, cancel)()
	defer context.AfterFunc(s.drained, cancel)()
	in := r.WithContext(r.Context())
	if r.ContentLength != 0 {
		in.Body, in.ContentLength = endingBody{r.Body}, -1
	}
	if err := s.forward(in, forPeer(ctx, r), peer); err != nil {
		return false, fmt.Errorf("%w: the push could not be passed on to node %q: %v", base.ErrBusy, node, err) //nolint:errorlint // a push is always safe to repeat
	}
	return true, nil
}

// endingBody turns every error into the end of the body.
type endingBody struct{ io.ReadCloser }

func (b endingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		err = io.EOF
	}
	return n, err
}
