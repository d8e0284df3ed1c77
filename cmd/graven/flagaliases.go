package main

// This file gives flags further names. One thing has one name in the help and the manual, and the
// names that earlier releases used keep working, without a warning.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// renamedFlags lists the old names. An empty command stands for the global flags.
var renamedFlags = []struct{ command, old, current string }{
	// Where a command has a --vkey of its own, --log-key still sets the global flag and not that one.
	{"", "log-key", "vkey"},
	{"authority propose", "key", "vkey"},
	{"fetch", "log-key", "vkey"},
	{"fetch", "server-log-key", "server-vkey"},
	{"events search", "from", "since"},
	{"events search", "to", "until"},
	{"lane origin", "out", "prove"},
	{"load", "data-subject-column", "subject-column"},
	{"log", "number", "limit"},
	{"reads", "by", "actor"},
	{"reads", "proofs", "prove"},
	{"vault close", "proof", "prove"},
}

// addFlagAliases adds the old names to the commands below root.
func addFlagAliases(root *cobra.Command) {
	flagsOf := func(command string) *pflag.FlagSet {
		if command == "" {
			return root.PersistentFlags()
		}
		cmd := root
		for name := range strings.FieldsSeq(command) {
			cmd = subcommand(cmd, name)
		}
		return cmd.Flags()
	}
	for _, r := range renamedFlags {
		flags := flagsOf(r.command)
		cli.AddAlias(flags, r.old, flags.Lookup(r.current), "older name of --"+r.current).Hidden = true
	}
	// These commands have a --vkey of their own, so the global flag needs the name that it has in fetch.
	for _, command := range []string{"lane merge", "authority propose"} {
		cli.AddAlias(flagsOf(command), "server-vkey", flagsOf("").Lookup("vkey"), cli.ServerKeyUsage)
	}
}

// ignoreAuthorOfReads keeps a script that passes its --actor to every command from hiding the reads of others. The flag
// selects reads only if it follows the command's name and nothing else selects them.
func ignoreAuthorOfReads(a *cli.App, cmd *cobra.Command, words []string) error {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Flags())
	before, after := map[string]string{}, map[string]string{}
	parse := func(words []string, typed map[string]string) error {
		return flags.ParseAll(words, func(f *pflag.Flag, value string) error {
			typed[f.Name] = value
			return nil
		})
	}
	flags.SetInterspersed(false)
	if err := parse(words, before); err != nil {
		return err
	}
	flags.SetInterspersed(true)
	if err := parse(flags.Args(), after); err != nil {
		return err
	}
	selected := cmd.Flags().NArg() > 0 || slices.ContainsFunc([]string{"by", "refused", "never", "receipt"}, cmd.Flags().Changed)
	if before["actor"]+after["actor"] == "" || after["actor"] != "" && !selected {
		return nil
	}
	a.Talk("note: --actor has no effect here; to list the reads by one actor, run: graven reads --actor ACTOR")
	return flags.Lookup("actor").Value.Set(cmp.Or(after["by"], before["by"]))
}

// subcommand returns the command of this name directly below parent, or nil.
func subcommand(parent *cobra.Command, name string) *cobra.Command {
	for _, sub := range parent.Commands() {
		if sub.Name() == name {
			return sub
		}
	}
	return nil
}

// completeOldFlags makes the shell offer the old names too. Completion is the only list of flags that a
// program can read, so it names every flag that a release has had.
func completeOldFlags(cmd *cobra.Command) {
	reveal := func(f *pflag.Flag) { f.Hidden = f.Hidden && cli.Resolve(f) == f }
	cmd.Flags().VisitAll(reveal)
	cmd.PersistentFlags().VisitAll(reveal)
	for _, sub := range cmd.Commands() {
		completeOldFlags(sub)
	}
}
