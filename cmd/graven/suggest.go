package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/util/typo"
)

// executeWithSuggestions runs the command line that was set on root. A mistyped command or flag, at
// any level, is a usage error whose hint names the closest match. Set root's output before the
// call, because cobra's completion command keeps the writer that it finds when it is created.
func executeWithSuggestions(ctx context.Context, root *cobra.Command) (*cobra.Command, error) {
	root.InitDefaultHelpCmd()
	addCompletionCommand(root)
	checkSubcommands(root)

	// Cobra parses flags before it looks at arguments. In "graven veriy FILE --vkey KEY" it stops
	// at --vkey, although the mistake is the command.
	badFlag := root.FlagErrorFunc()
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if err := unknownCommand(cmd, cmd.Flags().Args()); err != nil {
			return err
		}
		if hint := unknownFlagHint(err); hint != "" {
			return cli.WithUsageHint(badFlag(cmd, err), cmd, hint)
		}
		return withSuggestions(badFlag(cmd, err), cmd, similarFlags(cmd, err))
	})

	// Cobra also skips the argument check for --help, and for a group that cannot be run itself.
	// A help function cannot return an error, so the error is kept here.
	var helpErr error
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		if helpErr = unknownCommand(cmd, cmd.Flags().Args()); helpErr == nil {
			helpErr = printHelp(cmd, false)
		}
	})

	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		err = helpErr
	}
	return cmd, err
}

// addCompletionCommand adds cobra's command, with examples and a check of its arguments.
func addCompletionCommand(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	completion := subcommand(root, "completion")
	completion.Example = "  graven completion bash > ~/.local/share/bash-completion/completions/graven"
	for _, shell := range completion.Commands() {
		shell.Args = noOperands
		shell.Example = fmt.Sprintf("  graven completion %[1]s > graven.%[1]s", shell.Name())
	}
}

// noOperands is [cobra.NoArgs], whose error has no type, for the commands that cobra adds.
func noOperands(cmd *cobra.Command, words []string) error {
	if len(words) > 0 {
		return &cli.UsageError{Err: &unknownCommandError{cmd, words[0]}}
	}
	return nil
}

// checkSubcommands makes cmd and every group below it check for an unknown subcommand first.
func checkSubcommands(cmd *cobra.Command) {
	if !cmd.HasSubCommands() {
		return
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, words []string) error {
			err := check(cmd, words)
			if len(words) == 0 {
				return err
			}
			// A group such as "graven grant ACTOR" takes an operand too. Its first word counts as a
			// mistyped subcommand only if it resembles one and none of the group's own flags is set.
			similar := similarCommands(cmd, words[0])
			takesOperand := check(cmd, words[:1]) == nil
			if takesOperand && (len(similar) == 0 || ownFlagIsSet(cmd)) {
				return err
			}
			unknown := &unknownCommandError{cmd, words[0]}
			if advice := taskAdvice(strings.ToLower(words[0])); advice.Text != "" && !cmd.HasParent() {
				return cli.WithUsageHint(unknown, cmd, advice)
			}
			return withSuggestions(unknown, cmd, similar)
		}
	}
	for _, sub := range cmd.Commands() {
		sub.SuggestFor = append(sub.SuggestFor, synonyms(sub.Name())...)
		checkSubcommands(sub)
	}
}

// unknownCommandError says that a group has no subcommand of this name.
type unknownCommandError struct {
	group *cobra.Command
	name  string
}

func (e *unknownCommandError) Error() string {
	return fmt.Sprintf("unknown command %q for %q", e.name, e.group.CommandPath())
}

// unknownCommand returns an error if words begin with an unknown subcommand of cmd. It ignores
// every other problem with the arguments.
func unknownCommand(cmd *cobra.Command, words []string) error {
	if !cmd.HasSubCommands() {
		return nil
	}
	err := cmd.ValidateArgs(words)
	if unknown := (*unknownCommandError)(nil); errors.As(err, &unknown) {
		return err
	}
	return nil
}

// ownFlagIsSet reports whether a flag of cmd itself, other than --help, was given.
func ownFlagIsSet(cmd *cobra.Command) bool {
	set := false
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		set = set || f.Changed && f.Name != "help"
	})
	return set
}

// withSuggestions turns err into a usage error whose hint lists the suggestions and cmd's help.
func withSuggestions(err error, cmd *cobra.Command, suggestions []string) error {
	return cli.WithHint(&cli.UsageError{Err: err}, didYouMean(suggestions)+"See: "+cmd.CommandPath()+" --help")
}

// didYouMean returns a line that lists the suggestions, or "" if there are none.
func didYouMean(suggestions []string) string {
	if len(suggestions) == 0 {
		return ""
	}
	return `Did you mean "` + strings.Join(suggestions, `" or "`) + "\"?\n"
}

// taskAdvice returns what to do for a word that names a task, if no single command is right for it.
func taskAdvice(word string) notice.Notice {
	switch word {
	case "erase", "forget", "purge", "wipe":
		return notice.Of("See how to erase the data of a person with: graven help shred\n"+
			"Mark a key as deleted, and keep its history, with: ", notice.Run("graven delete KEY"))
	case "search", "grep", "locate":
		return notice.Of("Search the names of keys with: ", notice.Run("graven list --match TEXT"), "\n"+
			"Find where the contents of a local file are stored with: ", notice.Run("graven find FILE"), "\n"+
			"See how to search an audit log with: graven help events search")
	case "login", "logout", "signin", "auth", "connect":
		return notice.Of("There is no login. Each command takes --server URL, and a token from GRAVEN_TOKEN or --token-file.\n" +
			"See how with: graven help remote")
	}
	return notice.Notice{}
}

// synonyms returns the words that other tools use for a command of this name.
func synonyms(name string) []string {
	return map[string][]string{
		"check":   {"fsck", "scrub"},
		"create":  {"add", "make", "new"},
		"delete":  {"del", "remove", "rm", "unset"},
		"drop":    {"delete", "remove", "rm"},
		"get":     {"cat", "read"},
		"history": {"versions"},
		"init":    {"create", "new"},
		"list":    {"dir", "ls"},
		"make":    {"create", "new", "take"},
		"manual":  {"doc", "docs", "guide"},
		"members": {"list", "ls", "nodes"},
		"prove":   {"proof"},
		"put":     {"add", "set", "write"},
		"remove":  {"delete", "rm"},
		"revoke":  {"delete", "remove", "rm"},
		"serve":   {"server", "start"},
		"show":    {"view"},
		"sql":     {"query"},
		"status":  {"info", "stats"},
	}[name]
}

// similarCommands returns the full names of the commands that word may have meant. It prefers a
// synonym, then a command of exactly that name one level down, then the closest spelling, then a help topic.
func similarCommands(group *cobra.Command, word string) []string {
	var bySynonym, nested, names []string
	for _, sub := range group.Commands() {
		if !sub.IsAvailableCommand() && sub.Name() != "help" {
			continue
		}
		names = append(names, sub.Name())
		if slices.Contains(sub.SuggestFor, strings.ToLower(word)) {
			bySynonym = append(bySynonym, sub.CommandPath())
		}
		for _, below := range sub.Commands() {
			if below.IsAvailableCommand() && below.Name() == word {
				nested = append(nested, below.CommandPath())
			}
		}
	}
	switch {
	case len(bySynonym) > 0:
		return bySynonym
	case len(nested) > 0:
		return nested
	}
	similar := closest(word, names, group.CommandPath()+" ")
	if len(similar) == 0 && !group.HasParent() {
		return closest(word, topicNames(), "graven help ")
	}
	return similar
}

// similarFlags returns the flags of cmd that resemble the unknown flag in err, if it is about one.
func similarFlags(cmd *cobra.Command, err error) []string {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return nil
	}
	word := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // a long flag with one dash
		word, _, _ = strings.Cut(letters, "=")
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return closest(word, names, "--")
}

// closest returns the names that are nearest to word, each with lead in front. A name qualifies if
// it begins with word, or differs by one edit (two edits for a word of five or more letters).
func closest(word string, names []string, lead string) []string {
	const longestWord = 64 // no name is near this long, and typo.Distance is quadratic
	if len(word) < 2 || len(word) > longestWord {
		return nil
	}
	word = strings.ToLower(word)
	best := 1
	if len(word) >= 5 {
		best = 2
	}
	var found []string
	for _, name := range names {
		distance := typo.Distance(word, name)
		if strings.HasPrefix(name, word) {
			distance = min(distance, 1)
		}
		if distance < best {
			best, found = distance, nil
		}
		if distance == best {
			found = append(found, lead+name)
		}
	}
	return found
}

// unknownFlagHint returns advice for an unknown flag that needs more than a similar name, or "".
func unknownFlagHint(err error) string {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedName() == "token" {
		return "Put the access token in GRAVEN_TOKEN, or in a file that you name with --token-file. Other users could see it on a command line."
	}
	return ""
}
