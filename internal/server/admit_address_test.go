package server

import (
	"net/http"
	"net/netip"
	"testing"
)

func TestAnonymousAddress(t *testing.T) {
	t.Parallel()
	proxies := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	for _, c := range []struct {
		gateway, peer string
		forwarded     []string
		want          string
	}{
		{"", "192.0.2.1:5", nil, "192.0.2.1"},
		{"", "192.0.2.1:5", []string{"192.0.2.9"}, "192.0.2.1"},
		{"", "[::ffff:192.0.2.1]:5", nil, "192.0.2.1"},
		{"", "[2001:db8:1:2:3:4:5:6%eth0]:5", nil, "2001:db8:1:2::"},
		{"", "10.0.0.1:5", nil, "10.0.0.1"},
		{"", "10.0.0.1:5", []string{"192.0.2.8, 192.0.2.9"}, "192.0.2.9"},
		{"", "10.0.0.1:5", []string{"192.0.2.8,192.0.2.9:77", "10.0.0.2"}, "192.0.2.9"},
		{"", "10.0.0.1:5", []string{"[2001:db8::1]"}, "2001:db8::"},
		{"", "10.0.0.1:5", []string{"192.0.2.8, unknown"}, "10.0.0.1"},
		{"Shown", "@", []string{"192.0.2.8, 192.0.2.9"}, "192.0.2.9"},
		{"Shown", "@", []string{"192.0.2.8, 10.0.0.1"}, "192.0.2.8"},
	} {
		s := &Server{opts: Options{Gateway: c.gateway, TrustedProxies: proxies}}
		got := s.anonymous(&http.Request{RemoteAddr: c.peer, Header: http.Header{"X-Forwarded-For": c.forwarded}})
		if got != (caller{address: netip.MustParseAddr(c.want)}) {
			t.Errorf("from %s for %q: %v, expected %s", c.peer, c.forwarded, got.address, c.want)
		}
	}
}

// A flood of addresses takes bounded memory, and resets the limit of neither a credential nor an
// address that keeps asking.
func TestCallerTableIsBounded(t *testing.T) {
	t.Parallel()
	var table callerTable
	const slow = 1e-6
	known, busy := caller{credential: "token:x"}, caller{address: netip.MustParseAddr("192.0.2.1")}
	table.limiter(known, slow).Allow()
	table.limiter(busy, slow).Allow()
	who := caller{address: netip.MustParseAddr("10.0.0.0")}
	for i := range 2*generationSize + 10 {
		who.address = who.address.Next()
		if !table.limiter(who, slow).Allow() {
			t.Fatalf("the first request from %v is refused", who.address)
		}
		if i%1000 == 0 && table.limiter(busy, slow).Allow() {
			t.Fatal("an active address was forgotten")
		}
	}
	table.bytes.add(who, 5)
	table.bytes.add(who, -5)
	if n := len(table.recent) + len(table.older); n > 2*generationSize || len(table.bytes.of) > 0 || table.limiter(known, slow).Allow() {
		t.Errorf("%d limiters and %d counts are kept, or a credential was forgotten", n, len(table.bytes.of))
	}
}
