package builtin

import (
	"math/big"
	"net/netip"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// withBytes returns a network with the same mask whose address has each byte changed. mask is that byte of the netmask.
func withBytes(p netip.Prefix, change func(i int, b, mask byte) byte) netip.Prefix {
	bytes := p.Addr().AsSlice()
	for i, b := range bytes {
		bytes[i] = change(i, b, ^byte(0xff>>min(max(p.Bits()-8*i, 0), 8)))
	}
	address, _ := netip.AddrFromSlice(bytes) // the length has not changed
	return netip.PrefixFrom(address, p.Bits())
}

func hostOf(p netip.Prefix) netip.Prefix { return netip.PrefixFrom(p.Addr(), p.Addr().BitLen()) }

func addressNumber(v any) *big.Int { return new(big.Int).SetBytes(v.(netip.Prefix).Addr().AsSlice()) }

// sameFamily makes a function of two addresses refuse one of IPv4 with one of IPv6.
func sameFamily(name string, do func(p, q netip.Prefix) (any, error)) Function {
	return func(_ *Env, a []any) (any, error) {
		p, q := a[0].(netip.Prefix), a[1].(netip.Prefix)
		if p.Addr().Is4() != q.Addr().Is4() {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "%s cannot combine an IPv4 address with an IPv6 address", name)
		}
		return do(p, q)
	}
}

// networkOperators adds the operators of inet, which take a cidr too.
func networkOperators(m Registry) {
	contains := func(p, q netip.Prefix) bool { return p.Bits() <= q.Bits() && p.Contains(q.Addr()) }
	for op, test := range map[string]func(p, q netip.Prefix) bool{
		">>=": contains,
		">>":  func(p, q netip.Prefix) bool { return contains(p, q) && p.Bits() != q.Bits() },
		"<<=": func(p, q netip.Prefix) bool { return contains(q, p) },
		"<<":  func(p, q netip.Prefix) bool { return contains(q, p) && p.Bits() != q.Bits() },
		"&&":  netip.Prefix.Overlaps,
	} {
		m.Add(op, "inet inet", "boolean", func(_ *Env, a []any) (any, error) { return test(a[0].(netip.Prefix), a[1].(netip.Prefix)), nil })
	}
	for op, combine := range map[string]func(x, y byte) byte{"&": func(x, y byte) byte { return x & y }, "|": func(x, y byte) byte { return x | y }} {
		m.Add(op, "inet inet", "inet", sameFamily(op, func(p, q netip.Prefix) (any, error) {
			other := q.Addr().AsSlice()
			return withBytes(netip.PrefixFrom(p.Addr(), max(p.Bits(), q.Bits())), func(i int, b, _ byte) byte { return combine(b, other[i]) }), nil
		}))
	}
	outOfRange := func() (any, error) { return nil, sqlstate.New(sqlstate.OutOfRange, "result is out of range") }
	move := func(by func(z, x, y *big.Int) *big.Int) Function {
		return func(_ *Env, a []any) (any, error) {
			p := a[0].(netip.Prefix)
			n := by(new(big.Int), addressNumber(p), big.NewInt(a[1].(int64)))
			if n.Sign() < 0 || n.BitLen() > p.Addr().BitLen() {
				return outOfRange()
			}
			bytes := n.FillBytes(p.Addr().AsSlice())
			return withBytes(p, func(i int, _, _ byte) byte { return bytes[i] }), nil
		}
	}
	m.Add("+", "inet bigint", "inet", move((*big.Int).Add))
	m.Add("+", "bigint inet", "inet", swapped(move((*big.Int).Add)))
	m.Add("-", "inet bigint", "inet", move((*big.Int).Sub))
	m.Add("-", "inet inet", "bigint", sameFamily("-", func(p, q netip.Prefix) (any, error) {
		if n := new(big.Int).Sub(addressNumber(p), addressNumber(q)); n.IsInt64() {
			return n.Int64(), nil
		}
		return outOfRange()
	}))
}

// networkFunctions adds the functions of inet and cidr.
func networkFunctions(m Registry) {
	add := func(name, arg, ret string, do func(p netip.Prefix) any) {
		m.Add(name, arg, ret, func(_ *Env, a []any) (any, error) { return do(a[0].(netip.Prefix)), nil })
	}
	inet, cidr := types.Of(types.Inet), types.Of(types.CIDR)
	add("host", "inet", "text", func(p netip.Prefix) any { return types.Format(inet, hostOf(p)) })
	add("text", "inet", "text", func(p netip.Prefix) any { return types.Format(cidr, p) })
	add("abbrev", "inet", "text", func(p netip.Prefix) any { return types.Format(inet, p) })
	add("masklen", "inet", "integer", func(p netip.Prefix) any { return int64(p.Bits()) })
	add("family", "inet", "integer", func(p netip.Prefix) any { return map[bool]int64{true: 4, false: 6}[p.Addr().Is4()] })
	add("network", "inet", "cidr", func(p netip.Prefix) any { return p.Masked() })
	add("~", "inet", "inet", func(p netip.Prefix) any { return withBytes(p, func(_ int, b, _ byte) byte { return ^b }) })
	add("broadcast", "inet", "inet", func(p netip.Prefix) any { return withBytes(p, func(_ int, b, mask byte) byte { return b | ^mask }) })
	add("netmask", "inet", "inet", func(p netip.Prefix) any { return hostOf(withBytes(p, func(_ int, _, mask byte) byte { return mask })) })
	add("hostmask", "inet", "inet", func(p netip.Prefix) any { return hostOf(withBytes(p, func(_ int, _, mask byte) byte { return ^mask })) })
	m.Add("abbrev", "cidr", "text", func(_ *Env, a []any) (any, error) {
		p := a[0].(netip.Prefix)
		if !p.Addr().Is4() {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "abbrev of an IPv6 cidr is not supported")
		}
		return strings.Join(strings.Split(p.Addr().String(), ".")[:max((p.Bits()+7)/8, 1)], ".") + "/" + strconv.Itoa(p.Bits()), nil
	})
	for _, t := range []string{"inet", "cidr"} {
		m.Add("set_masklen", t+" integer", t, func(_ *Env, a []any) (any, error) {
			p := hostOf(a[0].(netip.Prefix))
			if bits := a[1].(int64); bits != -1 {
				if p = netip.PrefixFrom(p.Addr(), int(bits)); !p.IsValid() {
					return nil, sqlstate.New(sqlstate.InvalidParameter, "invalid mask length: %d", bits)
				}
			}
			if t == "cidr" {
				p = p.Masked()
			}
			return p, nil
		})
	}
	m.Add("inet_same_family", "inet inet", "boolean", func(_ *Env, a []any) (any, error) {
		return a[0].(netip.Prefix).Addr().Is4() == a[1].(netip.Prefix).Addr().Is4(), nil
	})
	m.Add("inet_merge", "inet inet", "cidr", sameFamily("inet_merge", func(p, q netip.Prefix) (any, error) {
		differing := new(big.Int).Xor(addressNumber(p), addressNumber(q)).BitLen()
		return netip.PrefixFrom(p.Addr(), min(p.Bits(), q.Bits(), p.Addr().BitLen()-differing)).Masked(), nil
	}))
}
