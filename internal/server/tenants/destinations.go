package tenants

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// Destination is a rule that lets workers connect somewhere.
type Destination struct {
	tenant  string       // empty: every tenant
	host    string       // a DNS name in lower case; empty if network is set
	network netip.Prefix // a single address is a network of one
	port    uint16       // 0: every port
}

var hostName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_.])?$`)
})

// ParseDestination parses [TENANT=]HOST:PORT. HOST is a DNS name, an IP address or a CIDR network.
// PORT is a number, or * for every port.
func ParseDestination(text string) (d Destination, err error) {
	if tenant, rest, ok := strings.Cut(text, "="); ok {
		if !Name.MatchString(tenant) {
			return d, fmt.Errorf("%q is not a valid name for a tenant", tenant)
		}
		d.tenant, text = tenant, rest
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil || strings.Contains(text, "://") {
		return d, errors.New("expected [TENANT=]HOST:PORT, such as witness.example.com:443 or acme=10.0.0.0/24:7412")
	}
	if port != "*" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return d, fmt.Errorf("port %q: expected a number from 1 to 65535, or *", port)
		}
		d.port = uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.Zone() == "" {
		d.network = netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen())
	} else if network, err := netip.ParsePrefix(host); err == nil && !network.Addr().Is4In6() {
		d.network = network
	} else if d.host = strings.ToLower(host); !hostName().MatchString(d.host) {
		return d, fmt.Errorf("host %q: expected a DNS name without wildcards, an IP address or a network", host)
	}
	return d, nil
}

// ParseDestinations parses a text with one destination on each line. A # starts a comment.
func ParseDestinations(text string) (list []Destination, err error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		d, err := ParseDestination(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		list = append(list, d)
	}
	return list, nil
}

// Allows reports whether the rule lets a tenant's worker connect to a HOST:PORT address.
//
// A name matches only a rule with that name, and never a network. Looking up a name that the worker
// chose would already send its data to someone else's DNS server.
func (d Destination) Allows(tenant, address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || d.tenant != "" && d.tenant != tenant {
		return false
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || d.port != 0 && uint16(n) != d.port {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Zone() == "" && d.network.Contains(ip.Unmap())
	}
	// Equal lengths keep out letters such as the Kelvin sign, which fold to ASCII.
	return d.host != "" && len(host) == len(d.host) && strings.EqualFold(host, d.host)
}
