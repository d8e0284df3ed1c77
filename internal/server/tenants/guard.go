package tenants

import (
	"context"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"graven/internal/util/proxy"
)

// All tenants share one web origin, and the console keeps access tokens and checkpoints in that
// origin's storage. A worker may be compromised. So the gateway treats every response of a worker
// as data: a browser must never run it, and it must not change any state of the origin.

// workerPolicy is the Content-Security-Policy of every response of a worker. The sandbox gives a
// document an origin of its own, without scripts or forms.
const workerPolicy = "sandbox; default-src 'none'; frame-ancestors 'none'"

// allowedHeaders and allowedPrefixes are the response headers of the API. Any other header is
// dropped, because browsers and proxies obey too many to list them: Set-Cookie, Clear-Site-Data,
// Alt-Svc, Refresh and X-Accel-Redirect are examples.
var (
	allowedHeaders = []string{
		"Accept", "Accept-Encoding", "Accept-Patch", "Accept-Post", "Accept-Ranges", "Access-Control-Allow-Headers",
		"Access-Control-Allow-Methods", "Access-Control-Allow-Origin", "Access-Control-Expose-Headers",
		"Access-Control-Max-Age", "Allow", "Cache-Control", "Content-Digest", "Content-Disposition", "Content-Encoding",
		"Content-Length", "Content-Range", "Content-Type", "Date", "Etag", "Last-Modified", "Location", "Repr-Digest",
		"Retry-After", "Vary", "Want-Content-Digest", "Want-Repr-Digest", "Www-Authenticate", "X-Accel-Buffering",
	}
	allowedPrefixes = []string{"Connect-", "Graven-", "Grpc-", "Trailer-", "Tus-", "Upload-"}
)

// passiveTypes are media types that a browser does not run or apply to a page.
var passiveTypes = []string{
	"application/connect+json", "application/connect+proto", "application/grpc", "application/grpc+json",
	"application/grpc+proto", "application/grpc-web", "application/grpc-web+json", "application/grpc-web+proto",
	"application/json", "application/jsonl", "application/octet-stream", "application/proto", "application/x-tar",
	"image/gif", "image/jpeg", "image/png", "image/webp", "text/plain",
}

// asker is what the guard needs to know about the request that a response answers.
type asker struct {
	path      string // escaped, as the gateway received it
	forwarded bool   // through a proxy, which may have removed a path prefix
	loads     bool   // a browser may use the response as a page, script or style sheet
}

type askerKey struct{}

// withAsker returns a context in which [guard] finds the facts about r. Call it before the request's
// credentials are replaced.
func withAsker(r *http.Request) context.Context {
	// Only a script that reads a response as data can send a bearer token. Browsers say what they
	// load in Sec-Fetch-Dest, but not over plain HTTP.
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	dest := r.Header.Get("Sec-Fetch-Dest")
	loads := dest != "" && dest != "empty" || dest == "" && strings.HasPrefix(r.UserAgent(), "Mozilla/") && !strings.EqualFold(scheme, "Bearer")
	return context.WithValue(r.Context(), askerKey{}, asker{r.URL.EscapedPath(), proxy.Forwarded(r), loads})
}

// guard makes a worker's response harmless, or returns an error if no honest worker would send it.
// The tenant's paths begin with prefix.
func guard(a *http.Response, prefix string) error {
	if err := checkStatus(a); err != nil {
		return err
	}
	by, known := a.Request.Context().Value(askerKey{}).(asker)
	h := a.Header
	dropUnknown(h)
	dropUnknown(a.Trailer)
	a.Body = guardedBody{a.Body, a}
	if at := h.Get("Location"); at != "" {
		at, err := by.location(at, a.Request.URL, prefix)
		if err != nil {
			return err
		}
		h.Set("Location", at)
	} else {
		h.Del("Location") // a second line may not be empty
	}
	if h["Www-Authenticate"] != nil && !isBearerChallenge(h["Www-Authenticate"]) {
		h.Set("Www-Authenticate", "Bearer") // other schemes open a password dialog
	}
	switch kinds := h["Content-Type"]; {
	case isPassive(kinds), kinds == nil && (a.ContentLength == 0 || a.StatusCode == http.StatusNotModified):
	case kinds == nil:
		h.Set("Content-Type", "application/octet-stream") // or net/http would guess one
	default:
		// A value can have any type, and API clients get that type.
		h.Set("Vary", strings.Join(append(h["Vary"], "Authorization, Sec-Fetch-Dest, User-Agent"), ", "))
		if by.loads || !known {
			h.Set("Content-Type", "application/octet-stream")
		}
	}
	h.Set("Content-Security-Policy", workerPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	return nil
}

func checkStatus(a *http.Response) error {
	if a.StatusCode < 200 || a.StatusCode/100 == 3 && a.StatusCode != http.StatusNotModified {
		// A client that follows a redirect could take its token to another tenant.
		return fmt.Errorf("the worker sent the status %d, which the API does not use", a.StatusCode)
	}
	return nil
}

func dropUnknown(h http.Header) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return !isAllowed(name) })
}

func isAllowed(header string) bool {
	return slices.Contains(allowedHeaders, header) || slices.ContainsFunc(allowedPrefixes, func(p string) bool { return strings.HasPrefix(header, p) })
}

// isPassive reports whether the lines of a Content-Type name exactly one of [passiveTypes]. Of
// several types a browser uses the last.
func isPassive(lines []string) bool {
	if len(lines) != 1 || strings.Contains(lines[0], ",") {
		return false
	}
	if slices.Contains(passiveTypes, lines[0]) {
		return true
	}
	kind, _, err := mime.ParseMediaType(lines[0])
	return err == nil && slices.Contains(passiveTypes, kind)
}

func isBearerChallenge(lines []string) bool {
	return len(lines) == 1 && !strings.Contains(lines[0], ",") && (lines[0] == "Bearer" || strings.HasPrefix(lines[0], "Bearer "))
}

// location translates the Location in a response to the request for from, and keeps it within the
// tenant. An upload client sends its token there.
func (by asker) location(at string, from *url.URL, prefix string) (string, error) {
	ref, err := url.Parse(at)
	if err != nil || ref.Scheme != "" || ref.Host != "" {
		return "", fmt.Errorf("the worker sent the location %.100q, which is not a path", at)
	}
	to := from.ResolveReference(ref)
	// Browsers and proxies also resolve encoded dots and backslashes.
	if slices.Contains(strings.Split(to.Path, "/"), "..") || strings.Contains(to.Path, `\`) || strings.Contains(to.Path, "//") {
		return "", fmt.Errorf("the worker sent the location %.100q, which may lead out of the tenant", at)
	}
	path := to.EscapedPath()
	switch relative := !strings.HasPrefix(at, "/"); {
	case relative && !strings.HasPrefix(by.path, prefix+"/"): // a header names the tenant
		return proxy.Relative(by.path, path), nil
	case relative || by.forwarded:
		return proxy.Relative(by.path, prefix+path), nil
	}
	return prefix + path, nil
}

// guardedBody filters the trailers of a response, which arrive with the end of its body.
type guardedBody struct {
	io.ReadCloser
	of *http.Response
}

func (b guardedBody) Close() error {
	err := b.ReadCloser.Close()
	dropUnknown(b.of.Trailer)
	return err
}

// withoutHints drops a worker's interim responses, which [guard] never sees. Only a bare
// 100 Continue passes.
type withoutHints struct{ http.ResponseWriter }

func (w withoutHints) WriteHeader(status int) {
	if status < 200 {
		clear(w.Header())
	}
	if status >= 200 || status == http.StatusContinue {
		w.ResponseWriter.WriteHeader(status)
	}
}

// Unwrap lets [http.ResponseController] reach the connection.
func (w withoutHints) Unwrap() http.ResponseWriter { return w.ResponseWriter }
