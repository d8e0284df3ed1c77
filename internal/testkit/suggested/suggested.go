// Package suggested finds the commands in the strings of the source, for the tests of hints and help texts.
//
// A message suggests a command in one of these forms:
//
//	Create it with: graven retention set people --encrypt     after a colon, up to the end of the sentence
//	run "graven keyring restore DIR" first                    in quotes
//	use graven history KEY to list them                       within a sentence
//
// Within a sentence, a word in lower case ends the command, unless a flag follows it. A command is only mentioned, and
// not suggested, after a word such as "that" or "while": "the file that graven prove wrote". So is one before "again".
package suggested

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Command is one command in a message.
type Command struct {
	Start, End int            // its bytes in the message, without redirections
	Target     *cobra.Command // the root, if no command of the tree follows "graven"
	Words      []string       // after "graven", with their quotes
	Mention    bool           // the message does not ask the reader to run it
	Whole      bool           // it follows a colon or is in quotes, so its end is certain
	operands   int
}

// usualOperands matches the placeholders at the start of a synopsis, such as "NAME HOST:PORT".
var usualOperands = regexp.MustCompile(`^\S+((?: [A-Z][A-Z:]*\b)+)`)

// Missing returns the placeholders of a command that needs operands and has none, each after a space. Released lines on
// standard output name some commands in that way.
func (c Command) Missing() string {
	if match := usualOperands.FindStringSubmatch(c.Target.Use); match != nil && c.operands == 0 && !c.Target.HasSubCommands() && c.isBare() {
		return match[1]
	}
	return ""
}

// isBare reports whether no flag takes the place of the operands, as --list does for prove.
func (c Command) isBare() bool {
	return !slices.ContainsFunc(c.Words, func(word string) bool { return word[0] == '-' && word != "--take-over" })
}

// Has reports whether the command has the flag with this long name.
func (c Command) Has(flag string) bool {
	return slices.ContainsFunc(c.Words, func(word string) bool { return word == "--"+flag || strings.HasPrefix(word, "--"+flag+"=") })
}

var (
	program = regexp.MustCompile("(?:^|[\\s\"`(])(graven) [a-z-]")
	// cue is the end of the text before a suggestion.
	cue = regexp.MustCompile("(?i)(?:^|\\n|[:;,.(|]|\\b(?:runs?|with|see|use|or|and|then|do|repeat|check|try|until|needs|later))[ \"`]*$")
	// certain is the end of the text before a command that fills the rest of its sentence.
	certain = regexp.MustCompile(`(?:[:|] |(?:^|\n) {2,})$`)
	// operand is a word that cannot be prose: a placeholder, a number, a path or a quoted name.
	operand = regexp.MustCompile(`^(?:[A-Z][A-Z_-]+$|\[|-$|\.\.\.$)|[0-9'/@=]|\w\.\w`)
)

// Find returns the commands of root's tree in a message, in their order.
func Find(root *cobra.Command, message string) (found []Command) {
	done := 0
	for _, match := range program.FindAllStringSubmatchIndex(message, -1) {
		start := match[2]
		if start < done {
			continue
		}
		before := message[:start]
		c := Command{Start: start, End: match[3], Target: root, Mention: !cue.MatchString(before)}
		c.Whole = certain.MatchString(before) || strings.HasSuffix(before, `"`) || strings.HasSuffix(before, "`")
		c.take(split(message, c.End))
		if strings.HasPrefix(strings.TrimLeft(message[c.End:], `"`), " again") { // the reader repeats their own command line
			c.Mention = true
		}
		found, done = append(found, c), c.End
	}
	return found
}

// word is a part of a message that a shell would take for one word.
type word struct {
	text string
	end  int
}

// take adds the words that belong to the command.
func (c *Command) take(words []word) {
	inPath, isValue := true, false
	for i, w := range words {
		isFlag := len(w.text) > 1 && w.text[0] == '-'
		beforeFlag := i+1 < len(words) && strings.HasPrefix(words[i+1].text, "--") && !isConnective(w.text)
		switch sub := child(c.Target, w.text); {
		case isValue && (c.Whole || !isConnective(w.text)):
		case isFlag:
		case inPath && sub != nil:
			c.Target = sub
		case !c.Whole && !beforeFlag && !operand.MatchString(w.text) && c.Target.Name() != "manual":
			return
		default:
			inPath = false
			c.operands++
		}
		isValue = isFlag && takesValue(c.Target, w.text)
		c.Words, c.End = append(c.Words, w.text), w.end
	}
}

// isConnective reports whether a word joins a command to a flag in prose: "run graven verify with --old".
func isConnective(text string) bool {
	return slices.Contains([]string{"with", "without", "or", "and", "needs", "on", "to"}, text)
}

func child(parent *cobra.Command, name string) *cobra.Command {
	for _, sub := range parent.Commands() {
		if sub.Name() == name {
			return sub
		}
	}
	return nil
}

func takesValue(cmd *cobra.Command, text string) bool {
	var f *pflag.Flag
	if name, isLong := strings.CutPrefix(text, "--"); isLong {
		f = cmd.Flag(name)
	} else if len(text) == 2 {
		if f = cmd.Flags().ShorthandLookup(text[1:]); f == nil {
			f = cmd.Root().PersistentFlags().ShorthandLookup(text[1:])
		}
	}
	return f != nil && f.NoOptDefVal == ""
}

// split returns the words from an offset up to the first punctuation or redirection outside of single quotes.
func split(message string, at int) (words []word) {
	for at < len(message) && message[at] == ' ' {
		start := at + 1
		at = wordEnd(message, start)
		text := message[start:at]
		if text != "." && text != "..." {
			text = strings.TrimRight(text, ".,:")
		}
		if text == "" {
			break
		}
		words = append(words, word{text, start + len(text)})
		if start+len(text) < at {
			break
		}
	}
	return words
}

func wordEnd(message string, at int) int {
	quoted := false
	for start := at; at < len(message); at++ {
		switch c := message[at]; {
		case c == '\n':
			return at
		case c == '\'' && (quoted || at == start || strings.ContainsRune(`'=@\`, rune(message[at-1]))): // not an apostrophe
			quoted = !quoted
		case quoted:
		case c == '\\' && at+1 < len(message):
			at++
		case c == '"' && at == start && strings.Contains(message[at+1:], `"`):
			at += 1 + strings.IndexByte(message[at+1:], '"')
		case strings.ContainsRune(" \"`;()<>|&#", rune(c)):
			return at
		}
	}
	return at
}
