// Package proxy holds what servers and clients need to know about a reverse proxy between them.
//
// A proxy such as nginx may add a path prefix that the server never sees, limit the size of request
// bodies, and answer with an HTML page of its own. A server calls [Forwarded] before it writes a
// URL. A client calls [ReadError] on an error response that is not in Graven's JSON format:
//
//	if response.StatusCode >= 300 && !proxy.FromServer(response) {
//		return proxy.ReadError(response)
//	}
package proxy

import (
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode"
)

// MaxBody is the largest request body, in bytes, that nginx accepts by default.
const MaxBody = 1 << 20

// Forwarded reports whether r appears to have passed through a proxy. A default nginx adds no
// header, but it speaks HTTP/1.0. Anyone can send these signs, so they must never grant anything.
func Forwarded(r *http.Request) bool {
	signs := []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Prefix", "X-Forwarded-Proto", "X-Real-Ip"}
	return !r.ProtoAtLeast(1, 1) || slices.ContainsFunc(signs, func(name string) bool { return r.Header[name] != nil })
}

// Relative rewrites the absolute path target as a reference relative to the request path from. The
// result resolves correctly under any prefix that a proxy has removed from both. Both are escaped.
func Relative(from, target string) string {
	up := ""
	for dir := from[:strings.LastIndexByte(from, '/')+1]; ; up += "../" {
		if rest, ok := strings.CutPrefix(target, dir); ok || dir == "" {
			if up == "" && (rest == "" || strings.Contains(rest, ":")) { // it must not look like a scheme
				up = "./"
			}
			return up + rest
		}
		dir = dir[:strings.LastIndexByte(dir[:len(dir)-1], '/')+1]
	}
}

// FromServer reports whether an error response is JSON, as those of a Graven server are.
func FromServer(a *http.Response) bool { return mediaType(a) == "application/json" }

func mediaType(a *http.Response) string {
	kind, _, _ := mime.ParseMediaType(a.Header.Get("Content-Type"))
	return kind
}

// An Error is an error response from something other than Graven's API: a proxy, the tenant gateway,
// or another program at that address.
type Error struct {
	Status int
	Server string // the Server header, if there was one
	Text   string // the first line of a plain-text body, if there was one
	// Reached is set by a client whose other requests to the same server have succeeded.
	Reached bool
}

// maxText limits how much of a response is quoted in a message, in bytes.
const maxText = 400

// ReadError describes an error response. It reads at most a few hundred bytes of the body.
func ReadError(a *http.Response) *Error {
	e := &Error{Status: a.StatusCode, Server: firstLine(a.Header.Get("Server"))}
	if mediaType(a) == "text/plain" {
		text, _ := io.ReadAll(io.LimitReader(a.Body, maxText+1)) // the status is enough without it
		e.Text = firstLine(string(text))
	}
	return e
}

// firstLine makes text from the network safe for a terminal.
func firstLine(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	if len(text) > maxText {
		text = text[:maxText] + "..."
	}
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text))
}

// NoRoute reports whether the response is the one that a Graven server gives for a route that it lacks.
func (e *Error) NoRoute() bool {
	return e.Status == http.StatusNotFound && e.Text == "404 page not found" || e.Status == http.StatusMethodNotAllowed && e.Text == "Method Not Allowed"
}

// Error gives the status and its likely cause.
func (e *Error) Error() string {
	if e.Reached && e.NoRoute() {
		return fmt.Sprintf("the server is too old for this request (HTTP %d)", e.Status)
	}
	text := strings.TrimSpace(fmt.Sprint("HTTP ", e.Status, " ", http.StatusText(e.Status)))
	if e.Server != "" {
		text += " from " + e.Server
	}
	if e.Text != "" {
		text += ": " + e.Text
	}
	// A plain-text 502 or 503 comes from the tenant gateway, which explains itself.
	if cause := e.cause(); cause != "" && (e.Text == "" || e.Status != http.StatusBadGateway && e.Status != http.StatusServiceUnavailable) {
		text += "; " + cause
	}
	return text
}

func (e *Error) cause() string {
	switch e.Status {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return "redirects are not followed, so use the server's final URL, with https:// if it has that"
	case http.StatusUnauthorized, http.StatusForbidden:
		return "a proxy refused the request before it reached the Graven server, so check the proxy's access rules"
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return "check that the URL is the address that graven serve prints, or the proxy's address with its path prefix"
	case http.StatusRequestEntityTooLarge:
		return "the request body is too large for a proxy in front of the server, so raise its limit (client_max_body_size in nginx)"
	case http.StatusRequestURITooLong:
		return "the URL is too long for a proxy in front of the server, so raise its limit (large_client_header_buffers in nginx)"
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return "a proxy is limiting requests, or has no Graven server to send them to"
	case http.StatusBadGateway:
		return "a proxy could not reach the Graven server, so check that graven serve is running at the address that the proxy forwards to"
	case http.StatusGatewayTimeout:
		return "a proxy timed out waiting for the Graven server, so raise its timeout (proxy_read_timeout in nginx) if the request needs longer"
	}
	return ""
}
