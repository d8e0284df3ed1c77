package main

// This file refuses values that the parser would drop in silence: an empty flag, and all but the last of a
// repeated flag.

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

const (
	// emptyFlags give the empty string a meaning that drops no protection.
	emptyFlags = "--actor, --type, --read-for, --read-case, prove --list, prove --count, policy set --once, log --prefix, reads --prefix, " +
		"fetch --prefix, fetch --as, " +
		"events set --time-field, events set --time-layout, events set --zone, events set --year, events set --list-field"
	// lastCounts are the flags that a wrapper may set and its caller override. They choose no data and no protection.
	lastCounts = "store server token-file output actor lock-wait memory consistency listen sql-listen s3-listen debug-listen drain"
)

// checkCommandLine refuses or names every part of the command line that cmd will not use.
func checkCommandLine(a *cli.App, cmd *cobra.Command, words []string) error {
	if _, known := flagUseOf(cmd); !known {
		return nil
	}
	// The parser has kept only the last value of each flag, so this parses again without storing any.
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Flags())
	last := map[*pflag.Flag]string{}
	err := flags.ParseAll(words, func(typed *pflag.Flag, value string) error {
		f := cli.Resolve(typed)
		earlier, repeated := last[f]
		last[f] = value
		switch {
		case value == "" && !mayBeEmpty(cmd, f):
			return cli.Usage("--%s is empty; is a shell variable not set? Give it a value, or leave it out", typed.Name)
		case !repeated, earlier == value, cli.IsList(f), listsFlag(lastCounts, f.Name):
			return nil
		case strings.HasSuffix(f.Name, "-command"): // its arguments may be secret
			return cli.Usage("--%s was given twice; it takes one value", typed.Name)
		}
		return cli.Usage("--%s was given twice, as %q and %q; it takes one value", typed.Name, cli.Shortened(earlier), cli.Shortened(value))
	})
	if err != nil {
		return err
	}
	if err := checkUnusedFlags(a, cmd); err != nil {
		return err
	}
	return checkUnusedSettings(a, cmd)
}

func mayBeEmpty(cmd *cobra.Command, f *pflag.Flag) bool {
	allowed := strings.Split(emptyFlags, ", ")
	return slices.Contains(allowed, "--"+f.Name) || slices.Contains(allowed, commandName(cmd)+" --"+f.Name) ||
		f.Name == "vault" && cli.CoversAllVaults(cmd)
}
