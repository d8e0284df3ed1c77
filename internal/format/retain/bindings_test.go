package retain

import (
	"math/rand/v2"
	"testing"

	"graven/internal/format/record/retention"
)

func TestBindingVectors(t *testing.T) { checkVectors(t, "retention/bindings.json") }

func TestTheLongestPrefixOfItsTimeDecides(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func() (w string) {
		for range random.IntN(6) {
			w += string("ab/"[random.IntN(3)])
		}
		return w
	}
	type question struct {
		key  string
		seq  uint64
		want *retention.Binding
	}
	var all bindings
	var questions []question
	now := map[string]*retention.Binding{}
	for seq := range uint64(300) {
		prefix := word()
		if now[prefix] = new(retention.Binding); random.IntN(3) == 0 {
			now[prefix] = nil
		}
		all = all.with(retention.Scope{Kind: retention.OfPrefix, Value: prefix}, now[prefix], seq)
		for range 20 {
			q := question{key: word(), seq: seq + 1}
			for n := len(q.key); n >= 0 && q.want == nil; n-- {
				q.want = now[q.key[:n]]
			}
			questions = append(questions, q)
		}
	}
	for _, q := range questions {
		if all.ofKey([]byte(q.key), q.seq) != q.want {
			t.Fatalf("key %q has the wrong binding in record %d", q.key, q.seq)
		}
	}
}
