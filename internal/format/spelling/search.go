package spelling

// A name with ten accents has a thousand spellings. So a search builds them character by character, and follows only
// those with which some stored name begins.

import (
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Begins reports whether some stored name begins with the bytes of a prefix.
type Begins func(prefix string) (bool, error)

// Others returns the other spellings of a name with which a stored name begins.
func Others(name string, begins Begins) (others []string, err error) {
	err = search(name, begins, func(text string) {
		if Equal(text, name) {
			others = append(others, text)
		}
	})
	return others, err
}

// OtherPrefixes is [Others] for all prefixes of a key.
func OtherPrefixes(key string, begins Begins) (others []string, err error) {
	err = search(key, begins, func(text string) {
		if HasPrefix(key, text) {
			others = append(others, text)
		}
	})
	return others, err
}

// search visits the texts that may begin a spelling of a name and do begin a stored name. It leaves out the name's own prefixes.
func search(name string, begins Begins, visit func(text string)) error {
	if !MayVary(name) {
		return nil
	}
	var rest []rune
	for at := 0; at < len(name); {
		r, size := utf8.DecodeRuneInString(name[at:])
		if r == utf8.RuneError && size == 1 {
			break // rules are UTF-8, so none reaches beyond this byte
		}
		rest, at = append(rest, []rune(norm.NFD.String(string(r)))...), at+size
	}
	return searcher{name, begins, visit}.extend("", rest)
}

type searcher struct {
	name   string
	begins Begins
	visit  func(text string)
}

// extend continues a text with each character that can come next. rest is what remains of the decomposed name.
func (s searcher) extend(text string, rest []rune) error {
	steps := nextSteps(rest)
	for _, step := range steps {
		longer := text + string(step.char)
		isOwn, stored := strings.HasPrefix(s.name, longer), true
		if !isOwn || len(steps) > 1 {
			var err error
			if stored, err = s.begins(longer); err != nil {
				return err
			}
		}
		if !stored {
			continue
		}
		if !isOwn {
			s.visit(longer)
		}
		if err := s.extend(longer, step.rest); err != nil {
			return err
		}
	}
	return nil
}

// step is a character, and what remains of a decomposed name after it.
type step struct {
	char rune
	rest []rune
}

// nextSteps returns the characters with which a spelling of rest can begin.
func nextSteps(rest []rune) (steps []step) {
	for i, part := range rest {
		if _, reachable := without(rest, part); !reachable {
			break
		}
		if slices.Index(rest, part) < i {
			continue
		}
		for _, c := range append([]composite{{part, []rune{part}}}, compositesOf(part)...) {
			if after, fits := without(rest, c.parts...); fits {
				steps = append(steps, step{c.char, after})
			}
		}
	}
	return steps
}

// without takes some characters from the front. Combining marks next to each other can be taken in any order; the
// caller's comparison rejects the orders that Unicode does not allow.
func without(rest []rune, parts ...rune) ([]rune, bool) {
	for _, part := range parts {
		switch i := slices.Index(rest, part); {
		case i == 0:
			rest = rest[1:]
		case i < 0 || slices.ContainsFunc(rest[:i+1], isStarter):
			return nil, false
		default:
			rest = slices.Concat(rest[:i], rest[i+1:])
		}
	}
	return rest, true
}

func isStarter(r rune) bool { return norm.NFD.PropertiesString(string(r)).CCC() == 0 }

// composite is a character with its full canonical decomposition.
type composite struct {
	char  rune
	parts []rune
}

func compositesOf(first rune) []composite { return composites()[first] }

// composites has all characters that decompose, by their first parts. Package norm offers only the other direction.
var composites = sync.OnceValue(func() map[rune][]composite {
	const lastIdeographPlane = 0x2ffff // later planes have no decompositions, as a test confirms
	all := map[rune][]composite{}
	var text []byte
	for r := rune(unicode.MaxASCII + 1); r <= lastIdeographPlane; r++ {
		if text = utf8.AppendRune(text[:0], r); !norm.NFD.IsNormal(text) {
			parts := []rune(norm.NFD.String(string(text)))
			all[parts[0]] = append(all[parts[0]], composite{r, parts})
		}
	}
	return all
})
