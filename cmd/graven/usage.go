package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/util/iox"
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
func globalFlagSections() []flagSection {
	return []flagSection{
		{"Global Flags:", []string{"store", "vault", "output", "actor", "server", "config", "lock-wait", "memory", "no-color"}},
		{"Flags for signing:", []string{"sign", "passphrase-file", "passphrase-command", "signer-socket"}},
		{"Flags for encrypted values:", []string{"master-key-file", "master-key-command"}},
		{"Flags for time stamps and anchors:", []string{"tsa-credentials", "anchor-token-file"}},
		{"Flags for connecting to a server:", []string{
			"token-file", "vkey", "trust-first-key", "trust-erasures", "server-ca", "client-cert", "client-key",
			"consistency", "read-for", "read-case",
		}},
	}
}

// printHelp prints a command's help, which leads with its examples. all adds the global flags that affect the command.
func printHelp(cmd *cobra.Command, all bool) error {
	w := &iox.ErrWriter{W: cmd.OutOrStdout()}
	if !cmd.HasParent() {
		printFirstPage(w)
		return w.Err
	}
	fmt.Fprintf(w, "%s\n\nExamples:\n%s\n", cmd.Short, cmd.Example)
	summary, details, _ := strings.Cut(cmd.Long, cli.Details)
	if summary != "" {
		fmt.Fprintf(w, "\n%s\n", strings.TrimSpace(summary))
	}
	fmt.Fprint(w, "\nUsage:\n")
	if cmd.Runnable() {
		for synopsis := range strings.Lines(cmd.UseLine()) {
			fmt.Fprintln(w, wrapSynopsis(synopsis))
		}
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "  %s [command]\n", cmd.CommandPath())
	}
	var names []string
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	printCommands(w, "Commands:", cmd, names)
	printFlags(w, cmd.LocalFlags(), []flagSection{{title: "Flags:"}})
	if details != "" {
		fmt.Fprintf(w, "\nDetails:\n\n%s\n", details)
	}
	inherited := pflag.NewFlagSet("", pflag.ContinueOnError)
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if affects(f, cmd) {
			inherited.AddFlag(f)
		}
	})
	if all {
		printFlags(w, inherited, globalFlagSections())
	} else if inherited.HasAvailableFlags() {
		fmt.Fprintf(w, "\nShow the shared flags, such as %s, with: graven help %s --all\n", firstFlags(inherited), commandName(cmd))
	}
	if len(names) > 0 {
		fmt.Fprintf(w, "\nRun \"%s [command] --help\" for more about a command.\n", cmd.CommandPath())
	}
	return w.Err
}

// firstFlags names the first two of the global flags in a set, in the order of the help.
func firstFlags(flags *pflag.FlagSet) string {
	var names []string
	for _, section := range globalFlagSections() {
		for _, name := range section.names {
			if flags.Lookup(name) != nil && len(names) < 2 {
				names = append(names, "--"+name)
			}
		}
	}
	return strings.Join(names, " and ")
}

// printCommands lists the named subcommands of parent, if there are any.
func printCommands(w io.Writer, title string, parent *cobra.Command, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(w, "\n%s\n", title)
	}
	for _, name := range names {
		sub := subcommand(parent, name)
		fmt.Fprintf(w, "  %-*s %s\n", sub.NamePadding(), name, sub.Short)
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
		printFlagSection(w, section.title, flags, slices.Concat(section.names, unnamed))
		unnamed = nil
	}
}

// printFlagSection lists those of the names that are visible flags, if there are any.
func printFlagSection(w io.Writer, title string, flags *pflag.FlagSet, names []string) {
	set := pflag.NewFlagSet(title, pflag.ContinueOnError)
	set.SortFlags = false
	for _, name := range names {
		if f := flags.Lookup(name); f != nil {
			set.AddFlag(f)
		}
	}
	if set.HasAvailableFlags() {
		fmt.Fprintf(w, "\n%s\n%s", title, set.FlagUsagesWrapped(helpWidth))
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
