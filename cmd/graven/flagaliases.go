package main

// This file gives flags further names. One thing has one name in the help and the manual, and the
// names that earlier releases used keep working, without a warning.

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// renamedFlags lists the old names. An empty command stands for the global flags.
var renamedFlags = []struct{ command, old, current string }{
	// Where a command has a --vkey of its own, --log-key still sets the global flag and not that one.
	{"", "log-key", "vkey"},
	{"fetch", "log-key", "vkey"},
	{"fetch", "server-log-key", "server-vkey"},
	{"events search", "from", "since"},
	{"events search", "to", "until"},
	{"lane origin", "out", "prove"},
	{"load", "data-subject-column", "subject-column"},
	{"log", "number", "limit"},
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
	json := cli.AddAlias(flagsOf(""), "json", flagsOf("").Lookup("output"), "short for -o json")
	json.NoOptDefVal, json.Hidden = "json", true
	// In lane merge, --vkey is the lane's key, so the global flag needs the name that it has in fetch.
	cli.AddAlias(flagsOf("lane merge"), "server-vkey", flagsOf("").Lookup("vkey"), cli.ServerKeyUsage)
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
