package record

import (
	"math/rand/v2"
	"testing"
)

// The quick proof never accepts ops that the table of keys refuses.
func TestDistinctInOrder(t *testing.T) {
	rng, accepted := rand.New(rand.NewPCG(1, 1)), 0
	for range 2000 {
		var ops []Op
		for range rng.IntN(4) {
			ops = append(ops, Op{Kind: OpIf, Space: byte(rng.IntN(2)), Key: [][]byte{nil, {byte(rng.IntN(40))}}[rng.IntN(2)]})
		}
		for at, n := 0, 0; n < 20; n++ {
			if rng.IntN(40) > 0 {
				at += 1 + rng.IntN(4)
			}
			ops = append(ops, Op{Kind: OpPut, Space: byte(at / 30), Key: []byte{byte(at % 30)}})
		}
		quick, want := distinctInOrder(ops), verifyMany(ops) == nil
		if quick != want {
			t.Fatalf("distinct: %v, expected %v: %+v", quick, want, ops)
		}
		if quick {
			accepted++
		}
	}
	if accepted < 200 || accepted > 1800 {
		t.Errorf("%d of 2000 were accepted", accepted)
	}
}
