package spelling

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

func TestExamples(t *testing.T) {
	for _, c := range []struct {
		key, prefix   string
		begins, equal bool
	}{
		{"Ja\u0308ger/offer", "J\u00e4ger/", true, false},
		{"J\u00e4ger", "Ja\u0308ger", true, true},
		{"J\u00e4ger/Mu\u0308ller", "Ja\u0308ger/M\u00fcller", true, true},
		{"Jager", "J\u00e4ger", false, false},
		{"J\u00e4ger", "Ja", false, false},
		{"j\u00e4ger", "J\u00e4ger", false, false},
		{"\ufb01le", "file", false, false}, // a ligature is only compatible
		{"\u212aelvin", "Kelvin", true, true},
		{"\u1112\u1161\u11ab/1", "\ud55c/", true, false},
		{"a\u0308\u0323", "\u1ea1\u0308", true, true},
		{"a\u0308\u0301", "a\u0301\u0308", false, false}, // marks of one class keep their order
		{"Ja\u0308ger/\xf6", "J\u00e4ger/", true, false},
		{"K\xf6hler", "K\u00f6hler", false, false},
	} {
		if begins, equal := HasPrefix(c.key, c.prefix), Equal(c.key, c.prefix); begins != c.begins || equal != c.equal {
			t.Errorf("%+q and %+q: HasPrefix is %v, and Equal is %v", c.key, c.prefix, begins, equal)
		}
	}
}

func TestShortcutsFitUnicode(t *testing.T) {
	for r := rune(0); r <= unicode.MaxRune; r++ {
		text := string(r)
		if norm.NFD.IsNormalString(text) {
			continue
		}
		parts := []rune(norm.NFD.String(text))
		if !MayVary(string(parts)) || !slices.ContainsFunc(compositesOf(parts[0]), func(c composite) bool { return c.char == r }) {
			t.Errorf("%+q is not known as a spelling of %+q", text, string(parts))
		}
	}
}

// TestSearchAsAScan compares the search with the definition, applied to every prefix of every stored name.
func TestSearchAsAScan(t *testing.T) {
	alphabet := []rune("a/K\u212a\u00e4\u1ea1\u01df\u0308\u0304\u0323\u0344\u0301\u1112\u1161\u11ab\ud558\ud55c")
	random := rand.New(rand.NewPCG(1, 2))
	newName := func() string {
		name := make([]rune, 1+random.IntN(4))
		for i := range name {
			name[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(name)
	}
	stored := map[string]bool{}
	for range 6000 {
		for _, prefix := range prefixesOf(newName()) {
			stored[prefix] = true
		}
	}
	byForm := map[string][]string{}
	for text := range stored {
		byForm[norm.NFD.String(text)] = append(byForm[norm.NFD.String(text)], text)
	}
	begins, found := func(prefix string) (bool, error) { return stored[prefix], nil }, 0
	for range 2000 {
		name := newName()
		var equal, prefixes []string
		for _, prefix := range prefixesOf(name) {
			equal = slices.DeleteFunc(slices.Clone(byForm[norm.NFD.String(prefix)]), func(text string) bool { return strings.HasPrefix(name, text) })
			prefixes = append(prefixes, equal...)
		}
		found += len(equal)
		if got, err := Others(name, begins); err != nil || !sameSet(got, equal) {
			t.Fatalf("the others of %+q are %+q, but got %+q, %v", name, equal, got, err)
		}
		if got, err := OtherPrefixes(name, begins); err != nil || !sameSet(got, prefixes) {
			t.Fatalf("the other prefixes of %+q are %+q, but got %+q, %v", name, prefixes, got, err)
		}
	}
	if found < 200 {
		t.Errorf("only %d other spellings were met", found)
	}
}

func TestSearchAsksLittle(t *testing.T) {
	for name, most := range map[string]int{"clients/jones/": 0, strings.Repeat("\u00e4", 100): 300} {
		asked := 0
		others, err := Others(name, func(prefix string) (bool, error) { asked++; return strings.HasPrefix(name, prefix), nil })
		if err != nil || others != nil || asked > most {
			t.Errorf("%.20q: %q, %v after %d questions", name, others, err, asked)
		}
	}
}

func prefixesOf(name string) (all []string) {
	for at := range name {
		all = append(all, name[:at])
	}
	return append(all[1:], name)
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
