package releases_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// words splits arguments that Bash's printf %q quoted. It writes an empty argument as a pair of
// single quotes, one with unprintable bytes as $'...' with C escapes, and any other with backslashes.
func words(t *testing.T, line string) (args []string) {
	t.Helper()
	for rest := line; ; {
		rest = strings.TrimLeft(rest, " ")
		if rest == "" {
			return args
		}
		var word []byte
		if quoted, ok := strings.CutPrefix(strings.TrimPrefix(rest, "$"), "'"); ok {
			for rest = quoted; !strings.HasPrefix(rest, "'"); {
				char, multibyte, tail, err := strconv.UnquoteChar(rest, '\'')
				if err != nil {
					t.Fatalf("arguments %q: %v", line, err)
				}
				if multibyte {
					word = append(word, string(char)...)
				} else {
					word = append(word, byte(char))
				}
				rest = tail
			}
			rest = rest[1:]
		}
		for ; rest != "" && rest[0] != ' '; rest = rest[1:] {
			if rest[0] == '\\' && len(rest) > 1 {
				rest = rest[1:]
			}
			word = append(word, rest[0])
		}
		args = append(args, string(word))
	}
}

func TestWords(t *testing.T) {
	actual := words(t, `sql f\(\'a\'\,\ \\\) '' $'gr\303\266 \'\n' end\  `)
	if expected := []string{"sql", `f('a', \)`, "", "grö '\n", "end "}; !slices.Equal(actual, expected) {
		t.Errorf("got %q, expected %q", actual, expected)
	}
}
