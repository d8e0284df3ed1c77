package main

// This file warns of variables and settings that have no effect. A service runs unattended, so it names all of them. Other
// commands run in scripts that have GRAVEN_ variables of their own, so they name only the likely mistakes.

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

const (
	// plainVariables are read by Graven, and are not flags.
	plainVariables = "token config trusted-group anchor-token source-token key-backup-profile key-backup-kms-key s3-instance-role s3-kms-key s3-storage-class"
	// scriptVariables belong to secret commands, to the manual's examples, and to the scripts that build and test Graven.
	scriptVariables = "tenant url sql-address bin binary binaries all-tests big chromium clients deep deployment emulator faults-life ingest-seed " +
		"key-devices logictest minio newest-postgres no-curl only outcomes package patterns pgbench-scale planted postgres readings " +
		"release s3-clients screenshots seed seeds soak statements story talk tally trouble tsc versitygw"
	// protections are the flags for which an ignored variable could lose or disclose data.
	protections = "vkey log-key class data-subject encrypt prefix expires keep exclude sign signer policy if-seq server-ca tls-client-ca" + keyFlags
	// ambientSettings are set for a whole machine or container, whichever command runs there.
	ambientSettings = "store no-color max-grant-age server log-key" + cli.LoginFlags
)

// foreignNames matches the variables of tests, and those that Kubernetes sets for a Service whose name begins with graven.
var foreignNames = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(test|bench)-|(^|-)(service-host$|service-port($|-)|port-\d+-(tcp|udp|sctp)($|-))`)
})

// checkUnusedSettings refuses a variable that asks for a protection which cmd would not apply, and warns of the others.
func checkUnusedSettings(a *cli.App, cmd *cobra.Command) error {
	if opensStore(a, cmd) {
		if name := a.Conf.UnreadProtection(cmd.Context()); name != "" {
			return cli.Usage("%s sets %s, but is not read, because the settings file is %s; move that line there",
				cli.OneLine(a.Conf.UnreadFile()), name, cli.OneLine(a.Conf.File))
		}
	}
	for _, text := range a.Conf.Notes {
		a.Talk("note: %s", cli.OneLine(text))
	}
	for _, s := range a.Conf.Given() {
		warning := unusedSetting(a.Conf.Env, cmd, s)
		if warning == "" {
			continue
		}
		if f := droppedProtection(cmd, s); f != nil {
			return cli.Usage("%s has no effect on %s; pass --%s, or unset it", cli.OneLine(s.Origin), cmd.CommandPath(), cli.Resolve(f).Name)
		}
		a.Talk("%s", cli.OneLine(warning))
	}
	return nil
}

// flagOfSetting returns the flag of cmd that does the same as a setting, or nil.
func flagOfSetting(cmd *cobra.Command, setting string) *pflag.Flag {
	if setting == "log-key" {
		return cmd.Root().Flag("vkey")
	}
	return cmd.Flag(setting)
}

// droppedProtection returns the protective flag of cmd that an unused variable names or misspells, or nil.
func droppedProtection(cmd *cobra.Command, s cli.GivenSetting) *pflag.Flag {
	f := flagOfSetting(cmd, cli.Similar(s.Name, strings.Fields(protections)))
	if f == nil || s.InFile || f.Changed || !affects(cli.Resolve(f), cmd) {
		return nil
	}
	return f
}

// unusedSetting returns the warning for a setting, or "".
func unusedSetting(env cli.Env, cmd *cobra.Command, s cli.GivenSetting) string {
	service := cli.ServiceOf(cmd)
	switch {
	case service != nil && slices.Contains(cli.OwnSettings(service), s.Name):
		return ""
	case s.Scoped && !slices.Contains(cli.ScopedSettings(service), s.Name):
		return "" // the variable is listed again under its full name
	case s.Scoped, slices.Contains(cli.Settings, s.Name):
		return unusedGlobal(cmd, s)
	case listsFlag(ambientSettings, s.Name):
		return ""
	case s.InFile && cmd == service:
		return noEffect(cmd, s) + "; move it to the table of the command that it is for"
	case s.InFile, listsFlag(plainVariables, s.Name), isForeign(s.Name, env.Get(s.Origin)):
		return ""
	}
	return unusedVariable(cmd, s)
}

func noEffect(cmd *cobra.Command, s cli.GivenSetting) string {
	return "warning: " + s.Origin + " has no effect on " + cmd.CommandPath()
}

func isForeign(name, value string) bool {
	isServiceLink := strings.HasSuffix(name, "port") && strings.Contains(value, "://")
	return isServiceLink || listsFlag(scriptVariables, name) || foreignNames().MatchString(name)
}

// unusedGlobal judges a setting that all commands have.
func unusedGlobal(cmd *cobra.Command, s cli.GivenSetting) string {
	if cmd != cli.ServiceOf(cmd) || affects(flagOfSetting(cmd.Root(), s.Name), cmd) {
		return ""
	}
	shared := s.InFile || listsFlag(ambientSettings, s.Name) || s.Origin == cli.Variable(cmd.Name()+"-socket")
	if shared && !s.Scoped {
		return ""
	}
	return noEffect(cmd, s)
}

// unusedVariable judges a variable that is none of the command's shared settings.
func unusedVariable(cmd *cobra.Command, s cli.GivenSetting) string {
	var scoped []string
	for _, service := range cli.Services(cmd.Root()) {
		for _, name := range cli.ScopedSettings(service) {
			scoped = append(scoped, service.Name()+"-"+name)
		}
	}
	shared, isService := cli.SharedSettings(cmd.Root()), cmd == cli.ServiceOf(cmd)
	switch f := cmd.Flag(s.Name); {
	case s.Name == "trust-first-key":
		return "note: " + s.Origin + " is not read; pass --trust-first-key once instead"
	case f != nil && f.Changed, slices.Contains(scoped, s.Name):
		return ""
	case f != nil && !f.Hidden && affects(f, cmd):
		return noEffect(cmd, s) + "; pass --" + f.Name
	case !slices.Contains(shared, s.Name):
		if similar := cli.Similar(s.Name, slices.Concat(shared, strings.Fields(plainVariables), scoped)); similar != "" {
			return "note: " + s.Origin + " is not a setting; did you mean " + cli.Variable(similar) + "?"
		}
	}
	if isService {
		return noEffect(cmd, s)
	}
	return ""
}
