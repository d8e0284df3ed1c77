package main

// This file accepts the names that people type from habit.

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// addCommandAliases adds ls, cat and rm. Only delete gets rm, because it keeps the history, while the commands named remove
// and drop destroy something. words is the command line.
func addCommandAliases(root *cobra.Command, words []string) {
	subcommand(root, "get").Aliases = []string{"cat"}
	subcommand(root, "delete").Aliases = []string{"rm"}
	grantsRights := slices.ContainsFunc(words, func(word string) bool {
		name, _, _ := strings.Cut(word, "=")
		return name == "--role" || name == "--table"
	})
	for _, group := range append([]*cobra.Command{root}, root.Commands()...) {
		if group.Name() == "grant" && grantsRights { // then ls is the name of an actor
			continue
		}
		if list := subcommand(group, "list"); list != nil {
			list.Aliases = []string{"ls"}
		}
	}
}
