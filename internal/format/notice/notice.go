// Package notice keeps what a program needs of a message as data, so that no code reads the words.
//
// # Model
//
// A [Notice] is a warning, a note or a hint. People read its text. Programs go by its [Kind], and by the commands that it
// suggests. The layer that writes a message does not know the user's command line, so a [Command] has only its own
// arguments. The program graven adds the store, the vault and the server when it prints the message.
//
//	hint := notice.Sprintf("See its versions with: %s", notice.Run("graven history %s", shellword.Quote(key)))
//	warning := notice.Clock.Sprintf("the clock has jumped; run %s", notice.Run("graven retention confirm-clock"))
//
// A Notice is also an error, so that an error can suggest a command by wrapping it:
//
//	return fmt.Errorf("%w: no block has the value; run %w", ErrDamaged, notice.Run("graven check"))
//
// In JSON a Notice is its text. [WithDetails] puts the data beside the texts.
package notice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Notice is a message with its data.
type Notice struct {
	Kind     Kind      `json:"kind,omitempty"`
	Text     string    `json:"text"`
	Vault    string    `json:"vault,omitempty"`    // empty if it is about the vault of the report
	Commands []Command `json:"commands,omitempty"` // in the order in which Text has them
	Data     any       `json:"-"`                  // more facts, for a caller in the same process
}

// Command is a command line that a message suggests. Words in capitals are placeholders.
type Command struct {
	Line  string `json:"line"`            // for a POSIX shell, and as the message has it
	Vault string `json:"vault,omitempty"` // empty for the vault that the user has chosen
}

// Run returns a command, for use in a longer message. The caller quotes the arguments.
func Run(format string, args ...any) Notice {
	line := fmt.Sprintf(format, args...)
	return Notice{Text: line, Commands: []Command{{Line: line}}}
}

// Sprintf formats a message, which suggests the commands of all its arguments. It has the kind of the first that has one.
func Sprintf(format string, args ...any) Notice {
	n := Notice{Text: fmt.Sprintf(format, args...), Commands: Commands(args...)}
	for _, arg := range args {
		if part, is := arg.(Notice); is && n.Kind == "" {
			n.Kind = part.Kind
		}
	}
	return n
}

// Of concatenates strings, notices and errors.
func Of(parts ...any) Notice { return Sprintf(strings.Repeat("%v", len(parts)), parts...) }

// Join is [strings.Join] for notices.
func Join(list []Notice, separator string) Notice {
	return Notice{Text: strings.Join(Texts(list), separator), Commands: Commands(list)}
}

// Texts returns the text of each notice.
func Texts(list []Notice) (texts []string) {
	for _, n := range list {
		texts = append(texts, n.Text)
	}
	return texts
}

// Plain returns a notice without a kind for each text.
func Plain(texts []string) []Notice { return Kind("").Each(texts) }

// Add appends a notice unless the list has its text.
func Add(list []Notice, n Notice) []Notice {
	if slices.ContainsFunc(list, func(other Notice) bool { return other.Text == n.Text }) {
		return list
	}
	return append(list, n)
}

func (n Notice) Error() string { return n.Text }

// Suggested implements [Suggester].
func (n Notice) Suggested() []Command { return n.Commands }

// Map changes the text in a way that leaves ordinary commands as they are, for example to escape control characters.
func (n Notice) Map(change func(string) string) Notice {
	n.Text, n.Commands = change(n.Text), slices.Clone(n.Commands)
	for i, c := range n.Commands {
		n.Commands[i].Line = change(c.Line)
	}
	return n
}

// Extend appends to each command what more returns for it, in the text too. A command that the text lacks, because the
// message was shortened, is left alone.
func (n Notice) Extend(more func(Command) string) Notice {
	n.Commands = slices.Clone(n.Commands)
	done := 0
	for i, c := range n.Commands {
		at := strings.Index(n.Text[done:], c.Line)
		if at < 0 {
			continue
		}
		end, added := done+at+len(c.Line), more(c)
		n.Text, n.Commands[i].Line, done = n.Text[:end]+added+n.Text[end:], c.Line+added, end+len(added)
	}
	return n
}

// InVault says which vault a notice and its commands are about, unless they say so already.
func (n Notice) InVault(name string) Notice {
	n.Vault, n.Commands = cmp.Or(n.Vault, name), slices.Clone(n.Commands)
	for i, c := range n.Commands {
		if c.Vault == "" {
			n.Commands[i].Vault = name
		}
	}
	return n
}

// Suggester is an error that knows all commands of its message, also those of the errors that it wraps.
type Suggester interface{ Suggested() []Command }

// Commands returns the commands that notices, lists of them and errors suggest. Other values suggest none.
func Commands(values ...any) (commands []Command) {
	for _, value := range values {
		switch v := value.(type) {
		case Suggester:
			commands = append(commands, v.Suggested()...)
		case []Notice:
			for _, n := range v {
				commands = append(commands, n.Commands...)
			}
		case interface{ Unwrap() error }:
			commands = append(commands, Commands(v.Unwrap())...)
		case interface{ Unwrap() []error }:
			for _, err := range v.Unwrap() {
				commands = append(commands, Commands(err)...)
			}
		}
	}
	return commands
}

// Lines returns [Commands] with one in each line, for a header or for a struct that must be comparable. It leaves out
// their vaults, and any command of several lines.
func Lines(values ...any) string {
	var lines []string
	for _, c := range Commands(values...) {
		if !strings.Contains(c.Line, "\n") {
			lines = append(lines, c.Line)
		}
	}
	return strings.Join(lines, "\n")
}

// FromLines reverses [Lines].
func FromLines(lines string) (commands []Command) {
	for line := range strings.Lines(lines) {
		commands = append(commands, Command{Line: strings.TrimSuffix(line, "\n")})
	}
	return commands
}
