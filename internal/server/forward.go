package server

// Uploads, SQL sessions and the drafts of signed writes live in one process. Their ids name that node, and any other
// node of the region passes their requests on, in one hop. Both nodes authenticate the caller, and the owner checks its
// rights.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/server/routes"
	"graven/internal/wire/signedwire"
)

const (
	apiService, s3Service, uploadService = "api", "s3", "uploads"
	// connectionHeader says what only the client's connection shows, in the form of a query. It counts only on the mesh.
	connectionHeader = "Graven-Connection"
)

// hopHeaders cannot cross the mesh as they are, but an S3 client may have signed them.
var hopHeaders = []string{"Connection", "Expect", "Keep-Alive", "Proxy-Connection", "Te", "Upgrade"}

// forwardedKey marks the context of a request from another node. Its value is the identity in the client's certificate.
type forwardedKey struct{}

func isForwarded(ctx context.Context) bool { return ctx.Value(forwardedKey{}) != nil }

// idSuffix returns the end of the ids that this node issues. Clients accept no dots there.
func (s *Server) idSuffix() string {
	if s.opts.Cluster == nil {
		return ""
	}
	return "-" + strings.ReplaceAll(s.opts.Cluster.Name(), ".", "_")
}

// ownerOf returns the transport to the node that issued an id. It is nil unless that is another node of this region.
func (s *Server) ownerOf(service, id string) http.RoundTripper {
	_, node, named := strings.Cut(id, "-")
	if !named || s.opts.Cluster == nil {
		return nil
	}
	return s.opts.Cluster.Peers(service)[strings.ReplaceAll(node, "_", ".")]
}

// stateID returns the id of the state that a request to the API continues, or "".
func stateID(r *http.Request) string {
	if _, id, ok := strings.Cut(r.Header.Get(routes.UploadedBodyHeader), "/"); ok && strings.HasSuffix(r.URL.Path, "/Commit") {
		return id
	}
	switch parts := strings.Split(r.URL.Path, "/"); {
	case len(parts) == 4 && parts[1] == "uploads" && r.Method != http.MethodOptions, len(parts) == 5 && parts[1] == "sql" && parts[3] == "sessions":
		return parts[len(parts)-1]
	}
	return signedwire.DraftID(r)
}

func s3UploadID(r *http.Request) string { return r.URL.Query().Get("uploadId") }

// offerServices lets the other nodes of the region reach this one's state.
func (s *Server) offerServices() {
	offer := func(service string, h http.Handler, id func(*http.Request) string) {
		s.opts.Cluster.RegisterService(service, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if id != nil && (id(r) == "" || s.ownerOf(service, id(r)) != nil) {
				fail(w, invalid("the forwarded request is not for this node"))
				return
			}
			connection, _ := url.ParseQuery(r.Header.Get(connectionHeader)) // what is malformed is absent
			r.Header.Del(connectionHeader)
			for _, name := range hopHeaders {
				if connection.Has(name) {
					r.Header[name] = connection[name]
				}
			}
			r.TransferEncoding = connection["encoding"]
			h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), forwardedKey{}, decodeIdentity(connection.Get("identity")))))
		}))
	}
	offer(apiService, s, stateID)
	offer(s3Service, s.s3, s3UploadID)
	offer(uploadService, s.uploadRoutes(), nil)
	s.offerPushes(offer)
}

// clientCertificate returns the identity in the certificate that the client has shown, to this node or to the first one.
func clientCertificate(r *http.Request) identity {
	if id, forwarded := r.Context().Value(forwardedKey{}).(identity); forwarded {
		return id
	}
	return certificateIdentity(r.TLS)
}

// forPeer returns a copy of a client's request, without its body, for another node.
func forPeer(ctx context.Context, r *http.Request) *http.Request {
	out := &http.Request{Method: r.Method, URL: r.URL, Host: r.Host, Header: r.Header.Clone()}
	connection := url.Values{"identity": {clientCertificate(r).encode()}, "encoding": r.TransferEncoding}
	for _, name := range hopHeaders {
		connection[name] = r.Header[name]
		out.Header.Del(name)
	}
	out.Header.Set(connectionHeader, connection.Encode())
	return out.WithContext(ctx)
}

// forwardAPI answers a request with the response of the node that owns its state.
func (s *Server) forwardAPI(owner http.RoundTripper) http.Handler {
	return s.admit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := prepareBody(&routes.Rules{Body: routes.Piecewise}, r) // a digest in a trailer does not cross the mesh
		if err == nil {
			err = s.forward(r, forPeer(r.Context(), r), owner)
		}
		if err != nil {
			refuseAs(w, r, cutOff(err))
		}
	}))
}

// forward sends out with the body of the admitted request r, and copies the response. After an error it has written nothing.
func (s *Server) forward(r, out *http.Request, owner http.RoundTripper) error {
	w := bodyOf(r.Context()).reader
	release, err := enterStream(&s.open, s.opts.Streams, &s.callers.streams, callerOf(r.Context()), max(4, s.opts.Streams/4))
	if err != nil {
		return err
	}
	defer release()
	lent := &lentBody{from: r.Body}
	defer lent.takeBack()
	if r.ContentLength != 0 {
		out.Body, out.ContentLength = io.NopCloser(lent), r.ContentLength
	}
	resp, err := owner.RoundTrip(out)
	if err != nil {
		lent.takeBack()
		kind := base.ErrUnknown
		if errors.Is(err, mesh.ErrUnsent) || errors.Is(err, base.ErrBusy) {
			kind = base.ErrBusy
		}
		return cmp.Or(lent.err, r.Context().Err(), ownerError(kind, err))
	}
	defer resp.Body.Close()
	if maps.Copy(w.Header(), resp.Header); r.Method == http.MethodHead { // the client may have sent POST, with an override
		w.Header().Del("Content-Length")
	}
	w.ResponseWriter.WriteHeader(resp.StatusCode) // the owner's reader has already rewritten it
	if _, err := io.Copy(flushingWriter{w}, resp.Body); err != nil {
		panic(http.ErrAbortHandler) // the client must not take the response for complete
	}
	return nil
}

func ownerError(kind, err error) error {
	return fmt.Errorf("%w: the upload or session is on another node, which does not answer; try again, or start over: %v", kind, err)
}

// lentBody lets a transport read a request's body. A transport may go on reading after the handler has returned, when
// the body must no longer be used.
type lentBody struct {
	mu   sync.Mutex
	from io.Reader // nil once it was taken back
	err  error     // of the last read, unless that reached the end
}

func (b *lentBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.from == nil {
		return 0, io.ErrClosedPipe
	}
	n, err := b.from.Read(p)
	if !errors.Is(err, io.EOF) {
		b.err = err
	}
	return n, err
}

// takeBack waits for a read in progress.
func (b *lentBody) takeBack() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.from = nil
}

// flushingWriter passes on at once the white space with which a long S3 request keeps its connection open.
type flushingWriter struct{ *reader }

func (w flushingWriter) Write(p []byte) (int, error) {
	defer w.Flush()
	return w.reader.Write(p)
}
