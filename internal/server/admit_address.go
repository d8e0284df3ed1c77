package server

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// anonymous returns the caller of a request without a credential: its IPv4 address, or its IPv6 /64,
// since a single host can usually choose any address in that network.
func (s *Server) anonymous(r *http.Request) caller {
	address := s.clientAddress(r)
	if address.Is6() {
		address = netip.PrefixFrom(address, 64).Masked().Addr()
	}
	return caller{address: address}
}

// clientAddress returns the address that a request came from, or zero if that is unknown.
//
// Each proxy appends its own client to X-Forwarded-For. The header is therefore read from the right,
// and only while the address found so far is a trusted proxy: a client can forge all that is further
// left.
func (s *Server) clientAddress(r *http.Request) netip.Addr {
	address := parseAddress(r.RemoteAddr)
	trusted := s.opts.Gateway != "" || s.isProxy(address)
	for _, line := range slices.Backward(r.Header.Values("X-Forwarded-For")) {
		for trusted && line != "" {
			comma := strings.LastIndexByte(line, ',')
			hop := parseAddress(strings.TrimSpace(line[comma+1:]))
			if !hop.IsValid() {
				return address
			}
			address, trusted, line = hop, s.isProxy(hop), line[:max(comma, 0)]
		}
	}
	return address
}

func (s *Server) isProxy(address netip.Addr) bool {
	return slices.ContainsFunc(s.opts.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(address) })
}

// parseAddress parses an IP address with or without a port. It returns zero for anything else.
func parseAddress(text string) netip.Addr {
	withPort, err := netip.ParseAddrPort(text)
	address := withPort.Addr()
	if err != nil {
		address, _ = netip.ParseAddr(strings.Trim(text, "[]"))
	}
	return address.Unmap().WithZone("")
}
