package proof

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/state"
)

// BenchmarkTransition proves and verifies groups that write 1, 10 and 1,000 of a million keys
// of 32 bytes, each by a transaction of its own. B/key is the file, state-B/key what of it
// shows the state.
func BenchmarkTransition(b *testing.B) {
	const keys = 1_000_000
	name := func(i int) string { return fmt.Sprintf("%032d", i) }
	edit := state.Map{}.Edit()
	rng := rand.New(rand.NewPCG(1, 1))
	for _, i := range rng.Perm(keys) {
		if err := edit.Put(state.Leaf{Key: []byte("k" + name(i)), Digest: merkle.LeafHash([]byte(name(i))), Seq: 1, N: 1, Created: 1, Live: true}); err != nil {
			b.Fatal(err)
		}
	}
	full := edit.Map()
	for _, n := range []int{1, 10, 1000} {
		v := newVault(b, "example.com/log", "bench")
		v.whole = true
		v.tx(put(0, "first", "")) // record 1, of which all keys are said to be
		v.state = full
		v.commit()
		for _, i := range rng.Perm(keys)[:n] {
			v.ops["k"+name(i)] = []version{{seq: 1}}
			v.tx(put('k', name(i), "value"))
		}
		v.commit()
		size := uint64(3)
		p := v.transition(size, v.size(), full)
		file := p.Encode()
		written := sure(GroupKeys(p.Group))
		b.Run(fmt.Sprintf("prove/%d", n), func(b *testing.B) {
			for b.Loop() {
				p.State = sure(full.Partial(written))
				file = p.Encode()
			}
			b.ReportMetric(float64(len(file))/float64(n), "B/key")
			b.ReportMetric(float64(len(p.State.Tree))/float64(n), "state-B/key")
		})
		b.Run(fmt.Sprintf("verify/%d", n), func(b *testing.B) {
			b.ReportAllocs()
			ver := v.verifier()
			for b.Loop() {
				if _, err := ver.Verify(file); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
