package types

import (
	"math/rand/v2"
	"testing"
)

// The short way reads everything that Format writes for ordinary years, and whatever it reads it reads as the long way does.
func TestParseStoredTime(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		typ := Type{Kind: []Kind{Date, Timestamp, TimestampTZ}[r.IntN(3)]}
		v := r.Int64N(3_600_000) - 730_000
		if typ.Kind != Date {
			unit := []int64{1, 1000, second}[r.IntN(3)]
			v = v*day + r.Int64N(day)/unit*unit
		}
		text := []byte(Format(typ, v))
		if got, ok := parseStoredTime(typ, string(text)); !ok || got != v {
			t.Fatalf("%s %q: got %d, %v, expected %d", typ, text, got, ok, v)
		}
		const others = "0123456789-+:. TZ"
		for range r.IntN(3) {
			text[r.IntN(len(text))] = others[r.IntN(len(others))]
		}
		text = text[:len(text)-r.IntN(2)*r.IntN(len(text))]
		if typ.Kind != Date {
			typ.Mod = r.Int32N(8)
		}
		if got, ok := parseStoredTime(typ, string(text)); ok {
			if want, err := parseAnyTime(typ, string(text)); err != nil || want != got {
				t.Fatalf("%s %q: got %d, expected %v, %v", typ, text, got, want, err)
			}
		}
	}
}
