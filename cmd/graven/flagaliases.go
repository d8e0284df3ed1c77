package main

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// addFlagAliases gives two global flags a second name.
func addFlagAliases(root *cobra.Command) {
	global := root.PersistentFlags()
	json := cli.AddAlias(global, "json", global.Lookup("output"), "short for -o json")
	json.NoOptDefVal, json.Hidden = "json", true
	// In lane merge, --vkey is the lane's key, so the global flag needs the name that it has in fetch.
	cli.AddAlias(subcommand(subcommand(root, "lane"), "merge").Flags(), "server-vkey", global.Lookup("vkey"), cli.ServerKeyUsage)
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
