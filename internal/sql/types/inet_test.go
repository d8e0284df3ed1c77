package types

import "testing"

// TestNewKeys has the vectors of docs/format.md for interval, inet and cidr.
func TestNewKeys(t *testing.T) {
	for _, x := range []struct {
		kind      Kind
		text, key string
	}{
		{IntervalKind, "1 day", "pa5.864 "},
		{IntervalKind, "24:00:00", "pa5.864 "},
		{IntervalKind, "00:00:00", "o "},
		{IntervalKind, "-00:00:01.5", "nZ8.84~ "},
		{Inet, "10.0.0.1/8", "4/0a000000/008/0a000001 "},
		{CIDR, "2001:db8::/32", "6/20010db8000000000000000000000000/032/20010db8000000000000000000000000 "},
	} {
		v, err := Parse(Of(x.kind), x.text)
		if err != nil {
			t.Fatal(err)
		}
		if key, err := AppendKey(nil, Of(x.kind), v); string(key) != x.key {
			t.Errorf("%s has the key %q (%v), expected %q", x.text, key, err, x.key)
		}
	}
}

func TestBinaryRoundTrip(t *testing.T) {
	for typ, text := range map[Type]string{
		ArrayOf(Of(Int4)): "{{{1,2},{3,NULL},{5,6}},{{7,8},{9,10},{11,12}}}",
		ArrayOf(Of(Inet)): "{10.0.0.1/8,::1.2.3.4,::ffff:1.2.3.4/120}",
		Of(CIDR):          "10.0.0.0/32",
	} {
		v, err := Parse(typ, text)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseBinary(typ, AppendBinary(nil, typ, v)); err != nil || Format(typ, again) != text {
			t.Errorf("%s comes back as %v, %v", text, again, err)
		}
	}
}
