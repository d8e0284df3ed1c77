package main

// This file knows which global flags each command uses, so that none is ignored in silence,
// and so that the help and the man pages list only those.
//
// A flag that has no effect gets a note on standard error. It is an error only if a protection would
// be lost, because scripts put the same flags before every command.
// unusedsettings.go covers variables and the settings file.

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// Groups of global flags, separated by spaces.
const (
	keyFlags    = " passphrase-file passphrase-command signer-socket master-key-file master-key-command"
	storeFlags  = " store vkey lock-wait memory" + keyFlags
	callFlags   = cli.LoginFlags + " consistency read-for read-case"
	trustFlags  = " vkey trust-first-key"
	serverFlags = " server trust-erasures" + callFlags + trustFlags
)

// flagUse lists the global flags that some commands use. All use --config and --no-color.
type flagUse struct {
	commands string // separated by commas
	always   string
	local    string // only without --server
	remote   string // only with --server
}

// flagUses has one row for every command that can be run; a test checks that.
var flagUses = []flagUse{
	// The next three rows refuse --actor without --sign through --server, so a note would be wrong.
	{"put, append, delete, apply, capture, import, ingest, load, events add, events set", "vault output actor sign", storeFlags, serverFlags},
	{
		"keyring write-off, retention set, retention bind, retention unbind, retention approvers, retention approve, " +
			"retention extend, retention event, retention confirm-clock, hold place, hold release, hold confirm, timestamp off",
		"vault output actor sign", storeFlags, serverFlags,
	},
	{"shred, dispose, timestamp set", "vault output actor sign", storeFlags + " tsa-credentials", serverFlags},
	{"fetch", "vault output actor sign read-for read-case trust-erasures", storeFlags, serverFlags},
	{"sql", "vault output", storeFlags + " actor sign", serverFlags},
	{"anchor set", "vault output actor sign", storeFlags + " anchor-token-file", serverFlags},
	{"anchor off", "vault output actor sign", storeFlags, serverFlags},
	{"anchor now", "vault output", storeFlags + " anchor-token-file", serverFlags},
	{"anchor, anchor status, anchor list", "vault output", storeFlags, serverFlags},
	{"timestamp now, timestamp renew", "vault output", storeFlags + " tsa-credentials", serverFlags},
	{"timestamp, timestamp status, timestamp roots, evidence", "vault output", storeFlags, serverFlags},
	{"retention, retention list, retention show, retention coverage, hold, hold list, keyring, keyring status", "vault output", storeFlags, serverFlags},
	{"keyring backup, keyring restore, keyring forget, keyring rotate", "vault output" + storeFlags, "", ""},
	{"grant, grant revoke", "vault output sign", storeFlags + " actor", serverFlags},
	{"log", "vault output actor", storeFlags, serverFlags},
	{
		"events, events list, events search, get, list, history, diff, find, show, export, prove, reads, status, key, checkpoint, grant list, " +
			"snapshot, snapshot list, snapshot make, snapshot drop, snapshot verify, backup, key rotate, key handover, " +
			"policy, policy show, policy set, authority, authority show, authority propose, authority apply",
		"vault output", storeFlags, serverFlags,
	},
	{"check, witnesses, witnesses set, witnesses clear", "vault output", storeFlags, "server vkey" + callFlags},
	{"vault, vault list, vault create", "output", storeFlags, "server" + callFlags},
	{"vault close", "output", storeFlags, serverFlags},
	{"vault remove", "output actor sign", storeFlags + " tsa-credentials", serverFlags},
	{"init, rebuild, adopt, evict, recall, key encrypt, key decrypt", "vault output" + storeFlags, "", ""},
	{"restore", "vault output" + storeFlags, "", ""}, // it has its own note for the flags of keys
	{"repair", "vault output" + storeFlags + callFlags, "", ""},
	{"sync", "vault output vkey lock-wait memory" + callFlags, "", ""},
	{"lane init", "vault output" + storeFlags + callFlags, "", ""},
	{"lane refresh", "vault output" + storeFlags + callFlags, "", ""},
	{"lane send, lane import", "vault output" + storeFlags, "", ""},
	{"lane merge, lane resolve", "vault output actor sign lock-wait memory", "store vkey" + keyFlags, serverFlags},
	{"lane, lane status, lane conflicts, lane origin", "vault output", storeFlags, serverFlags},
	{"audit", "output read-for read-case" + cli.LoginFlags + trustFlags, "", ""},
	{"serve", "output tsa-credentials anchor-token-file" + storeFlags, "", ""},
	{"cluster recover", "output" + storeFlags, "", ""},
	{"witness, signer, signer accept, keygen", "output passphrase-file passphrase-command", "", ""},
	{"mirror", "output passphrase-file passphrase-command" + cli.LoginFlags, "", ""},
	{
		"cluster, cluster status, cluster members, cluster add, cluster address, cluster remove, cluster transfer, " +
			"cluster move-vault, cluster residency, cluster sign-changes",
		"output server" + callFlags, "", "",
	},
	{"cluster policy", "output" + serverFlags, "", ""},
	{"authority sign", "output sign", "", ""},
	{"grant tenant-key", "output token-file", "", ""},
	{"verify", "output vkey memory", "", ""},
	{"cluster new, cluster renew, version", "output", "", ""},
	{"demo, man, manual, completion bash, completion fish, completion powershell, completion zsh", "", "", ""},
}

// commandName is cmd's path without the program's name.
func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

func flagUseOf(cmd *cobra.Command) (flagUse, bool) {
	for _, use := range flagUses {
		if slices.Contains(strings.Split(use.commands, ", "), commandName(cmd)) {
			return use, true
		}
	}
	return flagUse{}, false
}

func listsFlag(list, name string) bool { return slices.Contains(strings.Fields(list), name) }

// isGlobal reports whether f is a global flag. A command's own flag may have the same name.
func isGlobal(f *pflag.Flag, cmd *cobra.Command) bool {
	return cmd.Root().PersistentFlags().Lookup(f.Name) == f
}

// affects reports whether the help of cmd lists the flag f. Few commands print colour, so --no-color
// is listed only among the settings.
func affects(f *pflag.Flag, cmd *cobra.Command) bool {
	if !isGlobal(f, cmd) || !cmd.HasParent() {
		return true
	}
	use, _ := flagUseOf(cmd)
	return listsFlag(use.always+" "+use.local+" "+use.remote, f.Name) || f.Name == "config" && use.always != ""
}

// usesFlag is the [cli.FlagUse] of the command tree.
func usesFlag(cmd *cobra.Command, name string, remote bool) bool {
	use, _ := flagUseOf(cmd)
	mode := use.local
	if remote {
		mode = use.remote
	}
	return listsFlag(use.always+" "+mode, name) || name == "config" && use.always != "" && !cli.IsStoreless(cmd)
}

// opensStore reports whether this run of cmd works on a local store.
func opensStore(a *cli.App, cmd *cobra.Command) bool {
	return a.Conf.Server == "" && usesFlag(cmd, "store", false)
}

// checkUnusedFlags names the global flags on the command line that cmd will not use. It refuses a protection for new keys.
func checkUnusedFlags(a *cli.App, cmd *cobra.Command) (err error) {
	use, _ := flagUseOf(cmd)
	remote := a.Conf.Server != ""
	cmd.Flags().Visit(func(typed *pflag.Flag) {
		f := cli.Resolve(typed)
		switch value := f.Value.String(); {
		case !isGlobal(f, cmd), value == "", f.Name == "output" && value == "text":
		case listsFlag(use.always+" config no-color", f.Name):
		case f.Name == "actor" && remote && listsFlag(use.always, "sign") && listsFlag(use.local, f.Name):
			if a.Conf.Sign == "" {
				a.Talk("note: --actor has no effect with --server, unless --sign is given too")
			}
		case listsFlag(use.local, f.Name) && !remote, listsFlag(use.remote, f.Name) && remote:
		case listsFlag(keyFlags, f.Name) && makesKeys(cmd):
			err = cli.Usage("--%s would not protect the keys that this command makes; give it to the process that stores them, and leave it out here", typed.Name)
		case listsFlag(use.local, f.Name):
			a.Talk("note: --%s has no effect with --server", typed.Name)
		case listsFlag(use.remote, f.Name):
			a.Talk("note: --%s has no effect without --server; using the store in %s", typed.Name, cli.OneLine(a.Conf.Store))
		default:
			a.Talk("note: --%s has no effect on %s", typed.Name, cmd.CommandPath())
		}
	})
	return err
}
