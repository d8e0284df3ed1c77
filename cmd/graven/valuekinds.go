package main

// This file says which flags and arguments are locations, prefixes and durations, and passes each through the one parser
// of its kind before a command runs. A test finds those that are missing here.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/duration"
	"graven/internal/format/keyprefix"
	"graven/internal/util/location"
)

// valueParser refuses a value, or says what is doubtful about it.
type valueParser func(text string) (warnings []string, err error)

type valueKind struct {
	parse  valueParser
	isPath bool
	values string
}

// valueKinds lists the values of each parser, separated by commas: "--FLAG" in every command, "COMMAND --FLAG" in one, and
// "COMMAND N" for an argument, or "COMMAND N+" for all from that one on. The first row that names a value decides.
var valueKinds = []valueKind{
	{destination(location.Bucket), true, "--archive, --key-backup, backup 1, restore 1, evict 1, keyring backup 1, keyring restore 1, keyring forget 1"},
	{destination(0), true, "export 1, --tenants, --dir"},
	{place(location.Server | location.Carried), true, "sync 1+, --home, lane merge 1, lane send 1, lane import 1"},
	{place(location.Server), true, "repair --from"},
	{place(0), true, "--store, --out, --prove, --propose, --authority, --cluster, --drill-dir, --evidence, --rotated-dir, --cursor, --socket, " +
		"--signer-socket, --sign, --passphrase-file, --master-key-file, --tsa-credentials, --anchor-token-file, --token-file, " +
		"--server-ca, --client-cert, --client-key, --allow-connect-file, --anchor-policy, --checkpoint, --data, --edges, --file, " +
		"--handover, --logs, --new-master-key-file, --new-passphrase-file, --newest, --oidc-client-secret-file, --old, --policy, " +
		"--receipt, --recovery-key, --source-ca, --source-client-cert, --source-client-key, --source-token-file, --tls-cert, " +
		"--tls-client-ca, --tls-key, --token, --transit-ca, --transit-token-file, --tsa-root, --value, --vaults, adopt --key, restore --key, " +
		"put 2, append 1, apply 1, import 1, find 1, load 2, events add 2+, verify 1, demo 1, man 1, cluster new 1, cluster renew 1+, " +
		"signer accept 1, witnesses set 1, authority show 1, authority sign 1, authority apply 1+"},
	{rulePrefix, false, "grant --prefix"},
	{judgedByVault, false, judgedByVaultValues},
	{keyPrefix, false, "--prefix, prove --list, prove --count, list 1, diff 1"},
	{period, false, "--keep, --delete-after, --prune-after, retention extend --until, hold place --since, hold place --until"},
	{lengthOfTime, false, "--expires, --every, --max-age, --max-skew, --shred-every, --dispose-every, --renew-every, " +
		"--at, --since, --until, --uploaded-before, diff --from, diff --to"},
}

// place accepts a local path, and these other kinds.
func place(others location.Kind) valueParser {
	return func(text string) ([]string, error) {
		_, err := location.Parse(text, location.Path|others)
		return nil, err
	}
}

// destination is a place for a copy, which is often meant to be on another machine.
func destination(others location.Kind) valueParser {
	return func(text string) ([]string, error) {
		_, err := place(others)(text)
		return location.Warnings(text), err
	}
}

func rulePrefix(text string) ([]string, error) { return keyprefix.RuleWarnings(text), nil }

const judgedByVaultValues = "policy set --once, retention bind --prefix, retention extend --prefix, retention event --prefix, hold place --prefix"

// judgedByVault is for the prefix of a rule, which is a mistake or not depending on the vault's keys.
func judgedByVault(string) ([]string, error) { return nil, nil }

// keyPrefix leaves a refusal to the command. Base64 has no wildcards, so it is the way to mean one literally.
func keyPrefix(text string) ([]string, error) { return keyprefix.Warnings(text), nil }

// lengthOfTime leaves other refusals to the command, which may also take a date or a record number.
func lengthOfTime(text string) ([]string, error) { return nil, duration.Check(text) }

// period is lengthOfTime for one that says how long data is kept.
func period(text string) ([]string, error) { return nil, duration.CheckPeriod(text) }

// parserOf returns the parser of a value that has these names in valueKinds, or nil.
func parserOf(names ...string) valueParser { return kindOf(names...).parse }

func kindOf(names ...string) valueKind {
	for _, kind := range valueKinds {
		for name := range strings.SplitSeq(kind.values, ", ") {
			if slices.Contains(names, name) {
				return kind
			}
		}
	}
	return valueKind{}
}

func argumentParser(cmd *cobra.Command, position int) valueParser {
	command := commandName(cmd)
	return parserOf(fmt.Sprintf("%s %d", command, position), command+" 1+", fmt.Sprintf("%s %d+", command, min(position, 2)))
}

// parseValues makes cmd and all commands below it use the parsers.
func parseValues(a *cli.App, cmd *cobra.Command) {
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "duration" {
				f.Value = &durationValue{Value: f.Value}
				f.DefValue = f.Value.String()
			}
		})
	}
	cmd.PreRunE = func(cmd *cobra.Command, argv []string) error { return checkValues(a, cmd, argv) }
	for _, sub := range cmd.Commands() {
		parseValues(a, sub)
	}
}

// durationValue gives a duration flag the syntax of package duration.
type durationValue struct {
	pflag.Value
	typed string
}

func (v *durationValue) Set(text string) error {
	d, err := duration.Fixed(text)
	if err != nil {
		return err
	}
	v.typed = text
	return v.Value.Set(d.String())
}

// String spells zero so that the help does not print it as a default.
func (v *durationValue) String() string {
	if text := v.Value.String(); text != "0s" {
		return text
	}
	return "0"
}

// givenValue is a flag or an argument that has a parser.
type givenValue struct {
	label, text string
	parse       valueParser
}

// checkValues runs after the settings are read, so it also sees values from the file and the environment.
func checkValues(a *cli.App, cmd *cobra.Command, argv []string) error {
	var given []givenValue
	cmd.Flags().VisitAll(func(f *pflag.Flag) { given = append(given, flagValues(a, cmd, f)...) })
	for i, text := range argv {
		if parse := argumentParser(cmd, i+1); parse != nil {
			given = append(given, givenValue{"", text, parse})
		}
	}
	for _, v := range given {
		warnings, err := v.parse(v.text)
		if err != nil {
			return v.refusal(err)
		}
		a.Warn(warnings...)
	}
	return nil
}

func flagValues(a *cli.App, cmd *cobra.Command, f *pflag.Flag) (given []givenValue) {
	texts := []string{f.Value.String()}
	if f.Name == "store" && opensStore(a, cmd) {
		texts[0] = a.Conf.Store
	}
	isDefault := !f.Changed && texts[0] == f.DefValue
	if isDefault || cli.Resolve(f) != f || !affects(f, cmd) {
		return nil
	}
	parse := parserOf("--"+f.Name, commandName(cmd)+" --"+f.Name)
	switch v := f.Value.(type) {
	case *durationValue:
		parse, texts = lengthOfTime, []string{v.typed}
	case pflag.SliceValue:
		texts = v.GetSlice()
	}
	if parse == nil {
		return nil
	}
	for _, text := range texts {
		given = append(given, givenValue{"--" + f.Name + " ", text, parse})
	}
	return given
}

func (v givenValue) refusal(err error) error {
	err = cli.Usage("%s%s", v.label, cli.OneLine(err.Error()))
	if v.label == "--store " && location.KindOf(v.text) == location.Server {
		return cli.WithHint(err, "To use a server, pass its URL with --server.")
	}
	return err
}
