package state

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestCountAgainstKeys(t *testing.T) {
	rng, live, e := rand.New(rand.NewPCG(1, 2)), map[string]bool{}, Map{}.Edit()
	key := func() []byte { return fmt.Appendf(nil, "k%d", rng.IntN(3000)) }
	for seq := range uint64(2000) {
		l := Leaf{Key: key(), Seq: seq + 10, N: 2, Created: 1, Live: seq%4 > 0}
		if err := e.Put(l); err != nil {
			t.Fatal(err)
		}
		live[string(l.Key)] = l.Live
	}
	m := e.Map()
	for i := range 300 {
		r, want := Range{key(), key()}, uint64(0)
		if i%10 == 0 {
			r.To = nil
		}
		for key, is := range live {
			if is && r.Holds([]byte(key)) {
				want++
			}
		}
		if got, err := m.Count(r); got != want || err != nil {
			t.Fatalf("from %s to %s: %d and %v, expected %d", r.From, r.To, got, err, want)
		}
	}
}
