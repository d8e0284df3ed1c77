package main

// This file decides when a write that names no actor is recorded under the user's login name.

import (
	"cmp"
	"os/user"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/record"
)

const (
	// actorFlags make the outcome depend on the actor. An idempotency id belongs to one actor, and events add keeps one in
	// its cursor. Only some actors may override, and each vault has its own policy.
	actorFlags = "id follow cursor override all-vaults"
	// actorCommands run as a service, or are decided by the policy of another vault than the chosen one.
	actorCommands = "ingest, vault remove, lane merge, lane resolve"
)

// defaultActor returns the login name if a person runs a local command that records an actor, and has named none.
// Otherwise it returns "". Scripts keep writing without an actor.
func defaultActor(a *cli.App, cmd *cobra.Command) string {
	use, _ := flagUseOf(cmd)
	switch {
	case !a.ForPerson(), a.Conf.ActorGiven, !opensStore(a, cmd), a.Conf.Sign != "":
	case !listsFlag(use.always+" "+use.local, "actor"), cmd.Name() == "log": // there it is a filter
	case slices.Contains(strings.Split(actorCommands, ", "), commandName(cmd)):
	case slices.ContainsFunc(strings.Fields(actorFlags), cmd.Flags().Changed):
	case target.TreatsActorsAlike(cmd.Context(), a):
		return loginName(a.Conf.Env)
	}
	return ""
}

// loginName returns "" if the user has no name that could be shown as an actor.
func loginName(env cli.Env) string {
	name := cmp.Or(env.Get("LOGNAME"), env.Get("USER"))
	if name == "" {
		if u, err := user.Current(); err == nil {
			name = u.Username
		}
	}
	if len(name) > record.MaxName || !cli.Plain(name) {
		return ""
	}
	return name
}
