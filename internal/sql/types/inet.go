package types

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
)

// A value of inet or cidr is a netip.Prefix. That of an inet keeps the bits of the host.

func parseNetwork(t Type, s string) (any, error) {
	address, length, hasLength := strings.Cut(s, "/")
	bits, err := strconv.ParseUint(length, 10, 8)
	if hasLength && err != nil {
		return nil, bad(t, s)
	}
	var p netip.Prefix
	if strings.Contains(address, ":") {
		a, err := netip.ParseAddr(address)
		if err != nil || a.Zone() != "" || len(length) > 1 && length[0] == '0' {
			return nil, bad(t, s)
		}
		if !hasLength {
			bits = 128
		}
		p = netip.PrefixFrom(a, int(bits))
	} else {
		var octets [4]byte
		parts := strings.Split(address, ".")
		for i, part := range parts {
			n, err := strconv.ParseUint(part, 10, 8)
			if err != nil || i >= len(octets) {
				return nil, bad(t, s)
			}
			octets[i] = byte(n)
		}
		switch {
		case t.Kind == CIDR && !hasLength:
			bits = classfulBits(octets[0], uint64(len(parts)))
		case !hasLength:
			bits = 32
		}
		if t.Kind == Inet && int(bits/8) > len(parts) {
			return nil, bad(t, s)
		}
		p = netip.PrefixFrom(netip.AddrFrom4(octets), int(bits))
	}
	if !p.IsValid() {
		return nil, bad(t, s)
	}
	if t.Kind == CIDR && p != p.Masked() {
		err := sqlstate.New(sqlstate.BadText, "invalid cidr value: %q", s)
		err.Detail = "Value has bits set to right of mask."
		return nil, err
	}
	return p, nil
}

// classfulBits is the mask of a cidr that is written without one: that of its class, widened to the octets that are written.
func classfulBits(first byte, octets uint64) uint64 {
	switch {
	case first >= 240:
		return 32
	case first == 224 && octets == 1:
		return 4
	case first >= 224, first < 128:
		return 8 * octets
	case first >= 192:
		return max(24, 8*octets)
	}
	return max(16, 8*octets)
}

func formatNetwork(t Type, p netip.Prefix) string {
	text := p.Addr().String()
	if b := p.Addr().As16(); p.Addr().Is6() && [12]byte(b[:12]) == [12]byte{} && b[12]|b[13] != 0 { // PostgreSQL writes ::1.2.3.4
		text = "::" + netip.AddrFrom4([4]byte(b[12:])).String()
	}
	if t.Kind == Inet && p.IsSingleIP() {
		return text
	}
	return text + "/" + strconv.Itoa(p.Bits())
}

// compareNetworks orders by the family, the network, the length of the mask, and then the host.
func compareNetworks(a, b netip.Prefix) int {
	return cmp.Or(a.Masked().Addr().Compare(b.Masked().Addr()), cmp.Compare(a.Bits(), b.Bits()), a.Addr().Compare(b.Addr()))
}

// appendNetworkKey writes the same four things in that order: 10.0.0.1/8 is 4/0a000000/008/0a000001.
func appendNetworkKey(key []byte, p netip.Prefix) []byte {
	family := 6
	if p.Addr().Is4() {
		family = 4
	}
	return fmt.Appendf(key, "%d/%x/%03d/%x", family, p.Masked().Addr().AsSlice(), p.Bits(), p.Addr().AsSlice())
}

// Address families in the binary format.
const (
	binaryIPv4 = 2
	binaryIPv6 = 3
)

func appendBinaryNetwork(dst []byte, t Type, p netip.Prefix) []byte {
	address := p.Addr().AsSlice()
	family := byte(binaryIPv4 + boolInt(p.Addr().Is6()))
	return append(append(dst, family, byte(p.Bits()), byte(boolInt(t.Kind == CIDR)), byte(len(address))), address...)
}

func parseBinaryNetwork(t Type, b []byte, wrong error) (any, error) {
	if len(b) < 4 || int(b[3]) != len(b)-4 || int(b[3]) != map[byte]int{binaryIPv4: 4, binaryIPv6: 16}[b[0]] {
		return nil, wrong
	}
	address, _ := netip.AddrFromSlice(b[4:])
	p := netip.PrefixFrom(address, int(b[1]))
	if !p.IsValid() || t.Kind == CIDR && p != p.Masked() {
		return nil, wrong
	}
	return p, nil
}
