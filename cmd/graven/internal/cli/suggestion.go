package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"graven/internal/format/notice"
)

// suggestion is a suggested command with its place in the command tree.
type suggestion struct {
	notice.Command
	target *cobra.Command
	words  []string // its flags and operands
}

// parseSuggestion returns false for a call for help, and for a command that this program does not have, which a server
// may suggest.
func parseSuggestion(root *cobra.Command, c notice.Command) (s suggestion, known bool) {
	words, err := shellquote.Split(c.Line)
	if err != nil || len(words) == 0 {
		return s, false
	}
	target, rest, err := root.Find(words[1:])
	s = suggestion{c, target, rest}
	return s, err == nil && target != root && !s.has("help")
}

func (s suggestion) has(flag string) bool {
	return slices.ContainsFunc(s.words, func(word string) bool { return word == "--"+flag || strings.HasPrefix(word, "--"+flag+"=") })
}

// usualOperands matches the placeholders at the start of a synopsis, such as "NAME HOST:PORT".
var usualOperands = regexp.MustCompile(`^\S+((?: [A-Z][A-Z:]*\b)+)`)

// missing returns the placeholders of a command that needs operands and is named without them, each after a space.
func (s suggestion) missing() string {
	bare := len(s.words) == 0 || slices.Equal(s.words, []string{"--take-over"})
	if match := usualOperands.FindStringSubmatch(s.target.Use); match != nil && bare && !s.target.HasSubCommands() {
		return match[1]
	}
	return ""
}
