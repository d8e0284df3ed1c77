package retain

import (
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/format/keyprefix"
	"graven/internal/format/record/retention"
	"graven/internal/format/spelling"
)

// The indexes and their shortcuts must find what a comparison with each binding finds.
func TestNearMissesAgreeWithAScan(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	pieces := []string{"a", "A", "/", "\u00e4", "a\u0308", "\u0308", "K", "\u212a", `\`}
	word := func(most int) (w string) {
		for range 1 + random.IntN(most) {
			w += pieces[random.IntN(len(pieces))]
		}
		return w
	}
	respelled, missed := 0, 0
	for range 500 {
		var bound []retention.Binding
		for range 1 + random.IntN(3) {
			b := retention.Binding{Scope: retention.Scope{Kind: retention.OfPrefix, Value: word(2)}, Class: []string{"clear", "secret"}[random.IntN(2)]}
			if len(bound) == 0 || !spelling.Equal(b.Scope.Value, bound[0].Scope.Value) && !spelling.Equal(b.Scope.Value, bound[len(bound)-1].Scope.Value) {
				bound = append(bound, b)
			}
		}
		classes := Present([]retention.Class{{Name: "clear"}, {Name: "secret", Encrypt: random.IntN(4) > 0}}, bound)
		for range 50 {
			key := word(4) + []string{"", "\xff"}[random.IntN(2)]
			meant, own := classes.MeantBinding([]byte(key)), 0
			if meant != nil {
				own = len(keyprefix.LoosePrefix(meant.Scope.Value))
			}
			isBound, isMissed := false, false
			for _, b := range bound {
				loose := keyprefix.LoosePrefix(b.Scope.Value)
				isBound = isBound || spelling.HasPrefix(key, b.Scope.Value)
				isMissed = isMissed || classes.Encrypts(b.Class) && len(loose) > own && strings.HasPrefix(keyprefix.Loose(key), loose)
			}
			if miss := classes.NearMiss([]byte(key)); (meant != nil) != isBound || (miss != nil) != isMissed {
				t.Fatalf("under %+q, key %+q has the binding %v and misses %v", bound, key, meant, miss)
			}
			if isBound && classes.KeyBinding([]byte(key)) == nil {
				respelled++
			}
			if isMissed {
				missed++
			}
		}
	}
	if respelled < 100 || missed < 100 {
		t.Errorf("only %d keys had another spelling, and %d missed a binding", respelled, missed)
	}
}
