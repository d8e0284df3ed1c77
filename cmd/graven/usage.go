package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// helpWidth is the column at which the synopsis and the flag descriptions wrap.
const helpWidth = 100

// flagSection is a heading in the help and the flags under it, in the order shown.
type flagSection struct {
	title string
	names []string
}

// globalFlagSections groups the flags that every command has. The first section holds the everyday
// flags, and also receives any flag that no section names.
func globalFlagSections(firstTitle string) []flagSection {
	return []flagSection{
		{firstTitle, []string{"store", "vault", "output", "actor", "server", "config", "lock-wait", "memory", "no-color"}},
		{"Flags for signing:", []string{"sign", "passphrase-file", "passphrase-command", "signer-socket"}},
		{"Flags for encrypted values:", []string{"master-key-file", "master-key-command"}},
		{"Flags for time stamps and anchors:", []string{"tsa-credentials", "anchor-token-file"}},
		{"Flags for connecting to a server:", []string{
			"token-file", "log-key", "trust-first-key", "trust-erasures", "server-ca", "client-cert", "client-key",
			"consistency", "read-for", "read-case",
		}},
	}
}

// printUsage prints the part of a command's help that follows its description. It replaces cobra's
// layout, which sorts all global flags into one alphabetical list.
func printUsage(cmd *cobra.Command) error {
	w := &cli.ErrWriter{W: cmd.OutOrStderr()}
	fmt.Fprintln(w, "Usage:")
	if cmd.Runnable() {
		for synopsis := range strings.Lines(cmd.UseLine()) {
			fmt.Fprintln(w, wrapSynopsis(synopsis))
		}
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "  %s [command]\n", cmd.CommandPath())
	}
	if cmd.HasExample() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", cmd.Example)
	}

	ungrouped := "Commands:"
	for _, group := range cmd.Groups() {
		printCommands(w, cmd, group.ID, group.Title)
		ungrouped = "Other commands:"
	}
	printCommands(w, cmd, "", ungrouped)

	if cmd.HasParent() {
		printFlags(w, cmd.LocalFlags(), []flagSection{{title: "Flags:"}})
		printFlags(w, cmd.InheritedFlags(), globalFlagSections("Global Flags:"))
	} else {
		printFlags(w, cmd.LocalFlags(), globalFlagSections("Flags:"))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\nRun \"%s [command] --help\" for more about a command.\n", cmd.CommandPath())
	}
	return w.Err
}

// printCommands lists the subcommands of cmd that are in one group, if there are any.
func printCommands(w io.Writer, cmd *cobra.Command, groupID, title string) {
	var list strings.Builder
	for _, sub := range cmd.Commands() {
		if sub.GroupID == groupID && (sub.IsAvailableCommand() || sub.Name() == "help") {
			fmt.Fprintf(&list, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
	if list.Len() > 0 {
		fmt.Fprintf(w, "\n%s\n%s", title, list.String())
	}
}

// printFlags lists every flag once. Flags that no section names come at the end of the first section.
func printFlags(w io.Writer, flags *pflag.FlagSet, sections []flagSection) {
	var unnamed []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !slices.ContainsFunc(sections, func(s flagSection) bool { return slices.Contains(s.names, f.Name) }) {
			unnamed = append(unnamed, f.Name)
		}
	})
	for _, section := range sections {
		set := pflag.NewFlagSet(section.title, pflag.ContinueOnError)
		set.SortFlags = false
		for _, name := range slices.Concat(section.names, unnamed) {
			if f := flags.Lookup(name); f != nil {
				set.AddFlag(f)
			}
		}
		unnamed = nil
		if set.HasAvailableFlags() {
			fmt.Fprintf(w, "\n%s\n%s", section.title, set.FlagUsagesWrapped(helpWidth))
		}
	}
}

// wrapSynopsis indents a usage line and wraps it. It breaks only before an optional part or an
// alternative, and never inside brackets.
func wrapSynopsis(synopsis string) string {
	var parts []string
	depth := 0
	for word := range strings.FieldsSeq(synopsis) {
		if len(parts) == 0 || depth == 0 && strings.ContainsAny(word[:1], "[(|") {
			parts = append(parts, word)
		} else {
			parts[len(parts)-1] += " " + word
		}
		depth += strings.Count(word, "[") + strings.Count(word, "(") - strings.Count(word, "]") - strings.Count(word, ")")
	}
	var lines []string
	line := " "
	for i, part := range parts {
		if i > 0 && len(line)+1+len(part) > helpWidth {
			lines, line = append(lines, line), "     "
		}
		line += " " + part
	}
	return strings.Join(append(lines, line), "\n")
}
