package main

import (
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
)

// Most that a completion offers at once.
const completeKeys = 200

// addCompletions lets the shell complete keys, vaults and formats. Errors end
// in no offer: the shell is no place to complain.
func addCompletions(a *cli.App, root *cobra.Command) {
	formats := cobra.FixedCompletions([]cobra.Completion{"text", "json", "csv"}, cobra.ShellCompDirectiveNoFileComp)
	cli.Must(root.RegisterFlagCompletionFunc("output", formats))
	cli.Must(root.RegisterFlagCompletionFunc("vault", func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var names []string
		if a.Conf.Load(cmd) == nil {
			list, _ := target.Vaults(cmd.Context(), a.With(func(c *cli.Config) { c.Consistency = "eventual" }))
			names = list.Names
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}))
	for _, c := range root.Commands() {
		switch c.Name() {
		case "put", "get", "delete", "list", "prove":
			c.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
				return completeKey(a, cmd, args, begun)
			}
		}
	}
}

// completeKey offers the keys that begin with what stands there.
func completeKey(a *cli.App, cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) > 0 { // put's FILE
		return nil, cobra.ShellCompDirectiveDefault
	}
	var keys []string
	if a.Conf.Load(cmd) == nil && !strings.HasPrefix(begun, cli.KeyPrefix) {
		_ = target.WithView(cmd.Context(), a, "", func(w target.View) error {
			for e, err := range w.List(ledger.Query{Prefix: []byte(begun), Limit: completeKeys}) {
				if err != nil {
					return err
				}
				keys = append(keys, cli.FormatKey(e.Key))
			}
			return nil
		})
	}
	return keys, cobra.ShellCompDirectiveNoFileComp
}
