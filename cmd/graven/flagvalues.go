package main

// This file finds values that the parser would drop in silence: an empty flag, and all but the last of a
// repeated flag.

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

const (
	// guardFlags ask for a check. Dropping one would report success for a check that never ran.
	guardFlags = "anchor-key anchor-policy if-seq id vkey cosigner signer policy subject value old handover min-size newest class data-subject value-key"
	// emptyFlags give the empty string a meaning: no restriction, or none instead of a setting.
	emptyFlags = "as prefix list count type actor sign server token-file server-ca client-cert client-key log-key " +
		"read-for read-case passphrase-file passphrase-command signer-socket master-key-file master-key-command tsa-credentials anchor-token-file config"
	// resetFlags of graven events set return to their default when empty. --subject-field keeps its note, because erasure depends on it.
	resetFlags = "time-field time-layout zone year list-field"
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
		if cli.IsList(f) {
			return nil
		}
		earlier, repeated := last[f]
		last[f] = value
		switch {
		case !repeated || earlier == value || earlier == "":
		case cmd.Name() == "bind" && f.Name == "prefix", listsFlag("bind place extend", cmd.Name()) && f.Name == "table":
			return cli.Usage("--%s takes one value, and %q would stay unprotected; run the command once for each", f.Name, cli.Shortened(earlier))
		case listsFlag(guardFlags, f.Name):
			return cli.Usage("--%s was given twice, as %q and %q; it takes one value", typed.Name, cli.Shortened(earlier), cli.Shortened(value))
		default:
			a.Talk("note: --%s was given more than once; %q replaces %q", typed.Name, cli.Shortened(value), cli.Shortened(earlier))
			if listsFlag("place extend", cmd.Name()) && listsFlag("prefix key", f.Name) {
				a.Talk("warning: %q stays unprotected; run the command once for each --%s", cli.Shortened(earlier), f.Name)
			}
		}
		return nil
	})
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch value, given := last[cli.Resolve(f)]; {
		case err != nil, !given, value != "", listsFlag(emptyFlags, f.Name):
		case listsFlag(resetFlags, f.Name) && cmd.CommandPath() == "graven events set":
		case f.Name == "vault" && cli.CoversAllVaults(cmd):
		case listsFlag(guardFlags, f.Name):
			err = cli.Usage("--%s is empty; is a shell variable not set?", f.Name)
		default:
			a.Talk("note: --%s is empty; is a shell variable not set?", f.Name)
		}
	})
	if err == nil {
		noteUnusedFlags(a, cmd)
		warnOfUnusedSettings(a, cmd)
	}
	return err
}
