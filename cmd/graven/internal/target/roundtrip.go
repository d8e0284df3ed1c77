package target

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"

	"graven/cmd/graven/internal/cli"
)

// roundTripper sends all requests of a command. It says with each how new the answer must be, and what it is for, and
// explains what comes of the wrong one of http and https.
type roundTripper struct {
	http.RoundTripper
	a *cli.App
}

// busyKey names a context's [context.CancelFunc] that ends its requests as soon as the server is busy.
type busyKey struct{}

func (t roundTripper) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	purpose, reference := ReadReasons(t.a)
	for name, value := range map[string]string{consistencyHeader: t.a.Conf.Consistency, "Graven-Purpose": purpose, "Graven-Case": reference} {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	extra, _ := r.Context().Value(headerKey{}).(http.Header)
	maps.Copy(r.Header, extra)
	answer, err := t.RoundTripper.RoundTrip(r)
	isBusy := err == nil && (answer.StatusCode == http.StatusTooManyRequests || answer.StatusCode == http.StatusServiceUnavailable)
	if giveUp, optional := r.Context().Value(busyKey{}).(context.CancelFunc); optional && isBusy {
		giveUp()
	}
	if e, is := errors.AsType[tls.RecordHeaderError](err); is && string(e.RecordHeader[:]) == "HTTP/" {
		return nil, fmt.Errorf("%s does not speak TLS: give the server a certificate, or use http://", r.URL.Host)
	}
	// So a server in Go refuses what is no handshake. None of our own answers is of HTTP/1.0.
	if err == nil && answer.StatusCode == http.StatusBadRequest && !answer.ProtoAtLeast(1, 1) {
		defer answer.Body.Close()
		said, _ := io.ReadAll(io.LimitReader(answer.Body, 64<<10))
		if bytes.Contains(said, []byte("HTTPS server")) {
			return nil, fmt.Errorf("%s requires TLS: use https://", r.URL.Host)
		}
		answer.Body = io.NopCloser(bytes.NewReader(said))
	}
	return answer, err
}

// OnThisMachine reports whether nobody else can reach an address.
func OnThisMachine(address string) (bool, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false, cli.Usage("address %q: expected an address and a port, such as 127.0.0.1:7410", address)
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback(), nil
}
