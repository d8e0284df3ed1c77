package syntax

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// TestRunsOfSigns: a lexer that remembers a run of signs finds the same tokens as one that starts anew at each.
func TestRunsOfSigns(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		const alphabet = "++++---*/<=@ 1\n"
		text := make([]byte, 12)
		for i := range text {
			text[i] = alphabet[rng.IntN(len(alphabet))]
		}
		for l := (lexer{text: string(text)}); ; {
			anew := lexer{text: l.text, at: l.at}
			want, _ := anew.next()
			got, err := l.next()
			if got != want {
				t.Fatalf("%q: got %v, want %v", text, got, want)
			}
			if err != nil || got.kind == end {
				break
			}
		}
	}
	if n := Tokens(strings.Repeat("+", 1<<20)); n != 1<<20+1 { // this would take hours if each sign scanned the rest
		t.Errorf("%d tokens", n)
	}
}
