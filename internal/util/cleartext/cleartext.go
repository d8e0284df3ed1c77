// Package cleartext keeps tokens and passwords off connections that others can read.
package cleartext

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
)

// ErrRefused is the error of [Check].
var ErrRefused = errors.New("a token or a password is not sent to another machine without TLS")

// Check is called before a secret is sent to an address. It refuses http:// unless the host is this machine.
func Check(address string) error {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" || isLocal(u.Hostname()) {
		return nil // the request reports a malformed address
	}
	return fmt.Errorf("%w; give %s a certificate and use it, or reach it through a tunnel on localhost", ErrRefused, u.Host)
}

// isLocal trusts no name but localhost, because any other may resolve to another machine.
func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}
