package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// Services let a layer above the cluster send a request to the node that owns its state, such as an upload or a lock
// table. The request goes to /services/NAME, and its own path and query travel in a header, where no router cleans them.
const (
	targetHeader = "Graven-Target"
	// servedHeader tells a service's response from a refusal by the mesh or the node.
	servedHeader = "Graven-Served"
)

// ID returns this node's id.
func (n *Node) ID() groups.NodeID { return n.opts.Self.ID }

// RegisterService makes h answer what other nodes of this region send through [Node.Service] under a name, which must
// be one path segment. The handler must return soon after a request's context ends. That happens when the caller
// cancels, the connection is lost, or this node closes.
func (n *Node) RegisterService(name string, h http.Handler) { n.services.Store(name, h) }

// Service returns a transport to the handler that another node of this region has registered under a name. The handler
// gets the request's method, Host, path, query and headers. Bodies stream in both directions at once; RoundTrip returns
// when the handler first flushes.
//
// Every response is the handler's own. Errors name the node, and may wrap
// [graven/internal/cluster/mesh.ErrUnsent], or [base.ErrBusy] if the name is not registered there.
func (n *Node) Service(name string, to groups.NodeID) http.RoundTripper {
	return serviceTransport{n, name, to}
}

type serviceTransport struct {
	node *Node
	name string
	to   groups.NodeID
}

// RoundTrip implements [http.RoundTripper].
func (t serviceTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	n := t.node
	if err := errors.Join(n.directory.admit(t.to, n.regionNow()), n.releases.refusal(t.to)); err != nil { // before any data leaves
		if r.Body != nil {
			_ = r.Body.Close() // a RoundTripper must
		}
		return nil, err
	}
	out := r.Clone(r.Context())
	out.URL, out.RequestURI = &url.URL{Scheme: "https", Host: "peer", Path: "/services/" + t.name}, ""
	out.Header.Set(targetHeader, r.URL.RequestURI())
	client := *n.opts.Network.Client(t.to)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.Do(out)
	switch {
	case err != nil:
		err = errors.Unwrap(err) // without the internal URL
	case resp.Header.Get(servedHeader) != "":
		resp.Header.Del(servedHeader)
		return resp, nil
	default:
		defer resp.Body.Close()
		err = readError(resp)
	}
	p, _, _ := n.directory.snapshot()
	m, _ := findMember(p.Nodes, t.to)
	return nil, fmt.Errorf("node %q: %w", m.Name, err)
}

func (n *Node) serveService(w http.ResponseWriter, r *http.Request) error {
	h, ok := n.services.Load(r.PathValue("service"))
	if !ok {
		return fmt.Errorf("it does not serve %s, or not yet: %w", r.PathValue("service"), base.ErrBusy)
	}
	target := r.Header.Get(targetHeader)
	u, err := url.ParseRequestURI(target)
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	r = r.Clone(ctx)
	r.URL, r.RequestURI, r.Pattern = u, target, ""
	r.TLS = nil // the peer's certificate must not pass for a client's
	r.Header.Del(targetHeader)
	w.Header().Set(servedHeader, "1")
	h.(http.Handler).ServeHTTP(servedWriter{w}, r)
	return nil
}

// servedWriter sets servedHeader again for handlers that reset the header to report an error.
type servedWriter struct{ http.ResponseWriter }

func (w servedWriter) WriteHeader(status int) {
	w.Header().Set(servedHeader, "1")
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets [http.ResponseController] flush, and set deadlines.
func (w servedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
