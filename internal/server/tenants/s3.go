package tenants

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httputil"
	"os"
	"slices"
	"strings"
	"time"

	"graven/internal/server/s3"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/accesskey"
)

// S3 clients cannot add a prefix to their paths, so the gateway finds the tenant by the tag in the access
// key id. It has no secrets: the worker verifies the signature, of a request that reaches it unchanged.

// viaS3 is the value of [CredentialHeader] that tells a worker which address a request came to.
const viaS3 = "s3"

// WithS3 lets a worker answer the requests of [Gateway.S3] with s3, and all others with h.
func WithS3(h, s3 http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(CredentialHeader) == viaS3 {
			s3.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// S3 returns the handler that sends S3 requests to the tenant whose access key has signed them.
func (g *Gateway) S3() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.forwardS3(w, r); err != nil {
			s3.WriteError(w, r, err)
		}
	})
}

func (g *Gateway) forwardS3(w http.ResponseWriter, r *http.Request) error {
	answer := client{w, http.NewResponseController(w), cmp.Or(g.Patience, 30*time.Second)}
	if r.ContentLength != 0 { // net/http reads the rest of a body before it sends a refusal
		_ = answer.control.SetReadDeadline(time.Now().Add(answer.patience))
	}
	signature, err := sigv4.Parse(r)
	if err != nil {
		return err
	}
	to := g.routeOfKey(signature.AccessKey)
	if to == nil {
		return errUnknownKey()
	}
	defer to.open.Add(-1)
	if n := to.open.Add(1); n > g.Share {
		return &sigv4.Error{Status: http.StatusServiceUnavailable, Code: "SlowDown", Message: fmt.Sprintf("this tenant already has %d requests in progress, which is the limit; retry later", n-1)}
	}
	_ = answer.control.SetReadDeadline(time.Time{}) // the worker ends a long body that stalls
	if isShort(r) {
		if err := answer.hear(r); errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		} else if err != nil {
			return &sigv4.Error{Status: http.StatusBadRequest, Code: "IncompleteBody", Message: "the body ended early; nothing was stored"}
		}
	}
	to.s3.ServeHTTP(lowerMetadata{withoutHints{answer}}, r)
	return nil
}

func errUnknownKey() error {
	return &sigv4.Error{Status: http.StatusForbidden, Code: "InvalidAccessKeyId", Message: "the access key id is unknown, revoked or expired"}
}

// routeOfKey returns the route to the tenant that has issued an access key, or nil.
func (g *Gateway) routeOfKey(id string) *route {
	tag := accesskey.TagOf(id)
	if tag == "" {
		return nil
	}
	if name, ok := g.tags.Load(tag); ok {
		return g.route(name.(string))
	}
	sockets, _ := os.ReadDir(g.Sockets) // the readiness check reports an error
	sockets = slices.DeleteFunc(sockets, func(e os.DirEntry) bool { return !Name.MatchString(e.Name()) || accesskey.Tag(e.Name()) != tag })
	if len(sockets) != 1 { // of two tenants with one tag, neither may see the other's requests
		return nil
	}
	g.tags.Store(tag, sockets[0].Name())
	return g.route(sockets[0].Name())
}

func (g *Gateway) s3Proxy(tenant string, transport http.RoundTripper) *httputil.ReverseProxy {
	return &httputil.ReverseProxy{
		Transport: transport, BufferPool: &buffers,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", tenant
			r.Out.URL.RawQuery, r.Out.Host = r.In.URL.RawQuery, r.In.Host
			r.Out.Header.Set(CredentialHeader, viaS3)
			r.Out.Header.Del("Cookie") // browsers send those of the console to every port
		},
		ModifyResponse: guardS3,
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if errors.Is(err, fs.ErrNotExist) {
				g.routes.Delete(tenant)
				s3.WriteError(w, r, errUnknownKey())
				return
			}
			if r.Context().Err() == nil {
				g.Logger.Warn("a tenant's worker did not answer", "tenant", tenant, "err", err)
			}
			s3.WriteError(w, r, &sigv4.Error{
				Status: http.StatusServiceUnavailable, Code: "ServiceUnavailable",
				Message: "the tenant's worker did not answer; a write may or may not have been committed",
			})
		},
	}
}

// s3Headers are the response headers of S3 that [allowedHeaders] lacks, besides those with X-Amz-.
var s3Headers = []string{"Content-Language", "Expires"}

// guardS3 is [guard] for S3. Objects keep their media types, and the sandbox keeps a browser from running them.
func guardS3(a *http.Response) error {
	if err := checkStatus(a); err != nil {
		return err
	}
	h := a.Header
	maps.DeleteFunc(h, func(name string, _ []string) bool {
		return name == "Location" || name == "Www-Authenticate" || !isAllowed(name) && !slices.Contains(s3Headers, name) && !strings.HasPrefix(name, "X-Amz-")
	})
	clear(a.Trailer)
	a.Body = guardedBody{a.Body, a}
	if h["Content-Type"] == nil && a.ContentLength != 0 && a.StatusCode != http.StatusNotModified {
		h.Set("Content-Type", "application/octet-stream") // or net/http would guess one
	}
	h.Set("Content-Security-Policy", workerPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	return nil
}

// lowerMetadata restores the lower case of user metadata, which net/http has changed on the way from the
// worker. Clients such as boto3 show the names as they arrive.
type lowerMetadata struct{ http.ResponseWriter }

func (w lowerMetadata) WriteHeader(status int) {
	h := w.Header()
	for name, values := range h {
		if strings.HasPrefix(name, "X-Amz-Meta-") {
			delete(h, name)
			h[strings.ToLower(name)] = values
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets [http.ResponseController] reach the connection.
func (w lowerMetadata) Unwrap() http.ResponseWriter { return w.ResponseWriter }
