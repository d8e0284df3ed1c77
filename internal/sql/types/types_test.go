package types

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

// samples are values of each kind that has keys, as text.
var samples = map[Type][]string{
	Of(Bool):         {"f", "t"},
	Of(Int8):         {"-9223372036854775808", "-100", "-99", "-42", "-1", "0", "1", "7", "42", "99", "100", "9223372036854775807"},
	Of(Float8):       {"-Infinity", "-1e+300", "-1.5", "-1", "0", "5e-324", "1", "1.5", "1e+300", "Infinity", "NaN"},
	Of(Float4):       {"-1e+06", "-1.5", "0.1", "123456", "1e+06", "3.4028235e+38", "NaN"},
	Of(Numeric):      {"-Infinity", "-1000", "-12.5", "-12.25", "-12.2", "-1", "-0.5", "-0.05", "0", "0.05", "0.5", "0.51", "1", "9.99", "10", "12.2", "12.25", "1000", "Infinity", "NaN"},
	Of(Text):         {"", " ", "!", "A", "a", "a b", "a!", "ab", "b", "~", "~~", "é", "\U0010ffff"},
	Of(Bytea):        {`\x`, `\x00`, `\x0001`, `\x01`, `\xff`},
	Of(UUIDs):        {"00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"},
	Of(IntervalKind): {"-infinity", "-178956970 years -8 mons", "-1 days", "-00:00:00.5", "00:00:00", "23:00:00", "1 day", "1 mon -1 days", "2562047788:00:54.775807", "2147483647 days", "infinity"},
	Of(Inet):         {"9.0.0.1", "10.0.0.0/8", "10.200.0.1/8", "10.0.0.0/16", "10.0.0.0", "::/0", "::1", "2001:db8::1/32"},
	Of(Date):         {"-infinity", "4714-11-24 BC", "0044-03-15 BC", "0001-02-29 BC", "0001-12-31 BC", "0001-01-01", "1999-12-31", "2000-01-01", "9999-12-31", "10000-01-01", "99999-01-01", "100000-01-01", "5874897-12-31", "infinity"},
	Of(Timestamp):    {"-infinity", "4714-11-24 00:00:00 BC", "0001-12-31 23:59:59 BC", "0001-12-31 23:59:59.5 BC", "0001-01-01 00:00:00", "294276-12-31 23:59:59.999999", "infinity"},
	Of(TimestampTZ):  {"0001-01-01 00:00:00+00", "1999-12-31 23:59:59.999999+00", "2000-01-01 00:00:00+00", "2000-01-01 00:00:00.5+00", "2000-01-01 00:00:01+00"},
}

// TestOrder holds the order of values against that of their keys, and text against what is written again.
func TestOrder(t *testing.T) {
	for typ, texts := range samples {
		var list []any
		var keys [][]byte
		for _, text := range texts {
			v, err := Parse(typ, text)
			if err != nil {
				t.Fatalf("%s %q: %v", typ, text, err)
			}
			if got := Format(typ, v); got != text {
				t.Errorf("%s %q is written as %q", typ, text, got)
			}
			key, err := AppendKey(nil, typ, v)
			if err != nil {
				t.Fatal(err)
			}
			list, keys = append(list, v), append(keys, append(key, "a7 "...))
		}
		last, _ := AppendKey(nil, typ, nil)
		for i := range list {
			if bytes.Compare(keys[i], last) >= 0 {
				t.Errorf("%s %q stands behind NULL: %q", typ, texts[i], keys[i])
			}
			for j := range list {
				if c, k := Cmp(typ, list[i], list[j]), bytes.Compare(keys[i], keys[j]); sign(c) != sign(k) || sign(c) != sign(i-j) {
					t.Errorf("%s: %q and %q compare as %d, their keys %q and %q as %d", typ, texts[i], texts[j], c, keys[i], keys[j], k)
				}
			}
		}
	}
}

func sign(n int) int { return max(-1, min(1, n)) }

// TestDecimals reckons with numbers whose results PostgreSQL 15 gives.
func TestDecimals(t *testing.T) {
	for _, x := range []struct{ a, op, b, want string }{
		{"1", "/", "3", "0.33333333333333333333"},
		{"10", "/", "4", "2.5000000000000000"},
		{"100000", "/", "7", "14285.714285714286"},
		{"1.50", "+", "0.5", "2.00"},
		{"1.50", "*", "1.50", "2.2500"},
		{"-7.5", "%", "2", "-1.5"},
		{"1", "/", "30000", "0.000033333333333333333333"},
	} {
		a, err1 := ParseDecimal(x.a)
		b, err2 := ParseDecimal(x.b)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		got, err := map[string]func(Decimal) (Decimal, error){"/": a.Div, "+": a.Add, "*": a.Mul, "%": a.Mod}[x.op](b)
		if err != nil || got.String() != x.want {
			t.Errorf("%s %s %s is %v, %v; wanted %s", x.a, x.op, x.b, got, err, x.want)
		}
	}
}

// TestFloats writes floats as PostgreSQL does.
func TestFloats(t *testing.T) {
	for f, want := range map[float64]string{1e14: "100000000000000", 1e15: "1e+15", 0.0001: "0.0001", 0.00001: "1e-05", 0.1: "0.1", math.Pi: "3.141592653589793"} {
		if got := FormatFloat(f); got != want {
			t.Errorf("%g is written as %s, wanted %s", f, got, want)
		}
	}
}

// FuzzParse reads any text as any type: what is read is written, and read again as the same.
func FuzzParse(f *testing.F) {
	for typ, texts := range samples {
		for _, text := range texts {
			f.Add(uint8(typ.Kind), false, text)
		}
	}
	f.Add(uint8(Text), true, `{a,"b c",NULL}`)
	f.Add(uint8(JSONB), false, `{"b":1.0,"a":[null,"x"]}`)
	f.Add(uint8(IntervalKind), false, `1 year 2 mons -3 days 04:05:06.7`)
	f.Fuzz(func(t *testing.T, kind uint8, array bool, text string) {
		typ := Type{Kind: Kind(kind) % (Record + 1), Array: array}
		v, err := Parse(typ, text)
		if err != nil || typ.Kind == JSON && !array {
			return
		}
		written := Format(typ, v)
		again, err := Parse(typ, written)
		if err != nil || Format(typ, again) != written {
			t.Errorf("%s %q is written as %q, which is read as %v, %v", typ, text, written, again, err)
		}
		if typ.Kind == Record || typ.Kind == Void {
			return // nobody sends them
		}
		if again, err = ParseBinary(typ, AppendBinary(nil, typ, v)); err != nil || Format(typ, again) != written {
			t.Errorf("%s %q comes back from its binary format as %v, %v", typ, text, again, err)
		}
	})
}

// TestRandomDecimals holds sums and products against whole numbers.
func TestRandomDecimals(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		a, b := random.Int64N(1e9)-5e8, random.Int64N(1e9)-5e8
		sum, _ := DecimalOf(a).Add(DecimalOf(b))
		product, _ := DecimalOf(a).Mul(DecimalOf(b))
		if n, ok := sum.Int(); !ok || n != a+b {
			t.Fatalf("%d + %d is %v", a, b, sum)
		}
		if n, ok := product.Int(); !ok || n != a*b {
			t.Fatalf("%d * %d is %v", a, b, product)
		}
	}
	if _, err := ParseDecimal(strings.Repeat("9", 200_000)); err == nil {
		t.Error("a number of 200,000 digits is taken")
	}
}

// FuzzBinary reads any bytes as any type.
func FuzzBinary(f *testing.F) {
	f.Add(uint8(Numeric), false, []byte{0, 1, 0, 0, 0, 0, 0, 2, 0, 12})
	f.Add(uint8(Int4), true, []byte{0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 23, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 7})
	f.Fuzz(func(t *testing.T, kind uint8, array bool, b []byte) {
		typ := Type{Kind: Kind(kind) % (Record + 1), Array: array}
		if v, err := ParseBinary(typ, b); err == nil {
			_ = Format(typ, v)
		}
	})
}

// TestRows reads the fields of rows as they were written.
func TestRows(t *testing.T) {
	texts := []any{"a", nil, "", `b "c", (d)`, `\`, " ", "é,"}
	kinds := make([]Type, len(texts))
	for i := range kinds {
		kinds[i] = Of(Text)
	}
	fields := fieldsOf(FormatRow(kinds, texts))
	if len(fields) != len(texts) {
		t.Fatalf("%d fields of %d", len(fields), len(texts))
	}
	for i, want := range texts {
		if got := fields[i]; (got == nil) != (want == nil) || got != nil && *got != want {
			t.Errorf("field %d of %q is not %v", i, FormatRow(kinds, texts), want)
		}
	}
}

func TestRealIsRoundedOnce(t *testing.T) {
	want := float64(math.Float32frombits(0x15ae43fd))
	if got, err := Parse(Of(Float4), Format(Of(Float4), want)); got != want {
		t.Errorf("%v is read back as %v, %v", want, got, err)
	}
}
