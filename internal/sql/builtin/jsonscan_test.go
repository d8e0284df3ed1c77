package builtin

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/util/jsontext"
)

var jsonNames = []string{`"a"`, `"\u0061"`, `""`, `"a\\"`, `"\":,{["`, `"]}é"`}

func randomJSON(r *rand.Rand, depth int) string {
	blank := func(text string) string {
		return []string{"", " ", "\n\t"}[r.IntN(3)] + text + []string{"", " "}[r.IntN(2)]
	}
	kind := r.IntN(2 + min(depth, 2))
	if depth == 3 {
		kind = 2 + r.IntN(2)
	}
	if kind < 2 {
		return []string{jsonNames[r.IntN(len(jsonNames))], []string{"null", "-1.5e3", "true"}[r.IntN(3)]}[kind]
	}
	var parts []string
	for range r.IntN(5) {
		part := blank(randomJSON(r, depth-1))
		if kind == 3 {
			part = blank(jsonNames[r.IntN(len(jsonNames))]) + ":" + part
		}
		parts = append(parts, part)
	}
	return "[{"[kind-2:kind-1] + blank(strings.Join(parts, ",")) + "]}"[kind-2:kind-1]
}

// The parts of seeded documents are those that package json finds.
func TestJSONParts(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 5000 {
		text := randomJSON(r, 3)
		var members map[string]json.RawMessage
		var elements []json.RawMessage
		if json.Unmarshal([]byte(text), &members) == nil {
			for _, quoted := range jsonNames {
				var name string
				_ = json.Unmarshal([]byte(quoted), &name)
				if got := jsontext.Of(text).Member(name).Text(); got != string(members[name]) {
					t.Fatalf("%s -> %s: got %q, expected %q", text, quoted, got, members[name])
				}
			}
			continue
		}
		if err := json.Unmarshal([]byte(text), &elements); err != nil {
			t.Fatal(text, err)
		}
		for i := -6; i < 6; i++ {
			want := ""
			if n := len(elements); i >= -n && i < n {
				want = string(elements[(i+n)%n])
			}
			if got := jsontext.Of(text).Element(int64(i)).Text(); got != want {
				t.Fatalf("%s -> %d: got %q, expected %q", text, i, got, want)
			}
		}
	}
}
