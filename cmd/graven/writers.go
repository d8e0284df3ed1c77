package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

// writers are the commands that write to a vault, and can do so through a server. The command sql decides by its
// statements.
const writers = "put, append, delete, apply, capture, import, ingest, load, fetch, events add, events set, " +
	"retention set, retention bind, retention unbind, retention approvers, retention approve, retention extend, " +
	"retention event, retention confirm-clock, hold place, hold release, hold confirm, shred, dispose, keyring write-off, " +
	"timestamp set, timestamp off, timestamp now, timestamp renew, anchor set, anchor off, anchor now, " +
	"grant, grant revoke, snapshot make, snapshot drop, key rotate, policy set, authority propose, authority apply, " +
	"witnesses set, witnesses clear, vault create, vault close, vault remove"

// chooseTargets lets each writer go through the store's server, if one runs, and each reader see what it has acknowledged.
func chooseTargets(a *cli.App, cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		chooseTargets(a, sub)
	}
	run, name := cmd.RunE, commandName(cmd)
	// These two ask the server themselves, and must work while it hangs.
	if run == nil || name == "status" || name == "serve" {
		return
	}
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		if !slices.Contains(strings.Split(writers, ", "), name) || onlyLooks(cmd) {
			if !opensStore(a, cmd) {
				return run(cmd, argv)
			}
			// A backup of a failing server is still worth having, so the command runs before it fails.
			stale := target.Publish(cmd.Context(), a.Conf.Store)
			return cmp.Or(run(cmd, argv), stale)
		}
		end, err := target.Choose(cmd.Context(), a)
		if err != nil {
			return err
		}
		defer end()
		if makesKeys(cmd) {
			if err := target.CheckProtections(a); err != nil {
				return err
			}
		}
		noteServersOwn(a, cmd)
		return run(cmd, argv)
	}
}

// noteServersOwn names the flags for keys and credentials that have no effect, because the store's server has its own.
func noteServersOwn(a *cli.App, cmd *cobra.Command) {
	for _, flag := range strings.Fields(keyFlags + " tsa-credentials anchor-token-file") {
		if a.Socket != nil && cmd.Flags().Changed(flag) {
			a.Talk("note: the store's server does the writing, with its own settings in place of --%s", flag)
		}
	}
}

func isSet(cmd *cobra.Command, flag string) bool {
	f := cmd.Flags().Lookup(flag)
	return f != nil && f.Value.String() != f.DefValue
}

// makesKeys reports whether a writer may create signing keys or a keyring.
func makesKeys(cmd *cobra.Command) bool {
	name := commandName(cmd)
	return slices.Contains([]string{"vault create", "key rotate", "cluster new", "cluster add"}, name) || isSet(cmd, "new-keys") || isSet(cmd, "encrypt")
}

// onlyLooks reports whether the flags of a writer make it read the store's files and no more.
func onlyLooks(cmd *cobra.Command) bool {
	switch commandName(cmd) {
	case "authority propose":
		return !isSet(cmd, "new-keys")
	case "witnesses set", "witnesses clear":
		return isSet(cmd, "propose")
	}
	return isSet(cmd, "dry-run") || isSet(cmd, "compare")
}
