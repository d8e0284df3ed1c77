package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/maintenance"
)

const (
	nodeIsBehind = "this node has not caught up with its cluster, so it may not know every vault"
	storeOfNode  = "this is the store of a cluster node, and lacks any vault or record that the node has not received"
)

// VaultList is the vaults that the caller may see, and what may be missing from them. A server's list has no proof.
type VaultList struct {
	Names []string
	// Warning says why a vault may be missing. It is empty if the list is complete.
	Warning string
	// Gap is the error that a command about all vaults ends with, after it has worked on Names. It is nil if the list is
	// complete, and if the user has asked for what one node has: by eventual consistency, or by naming its store.
	Gap error
	// Elsewhere has an error for each other region in which the caller may have vaults.
	Elsewhere []error
	// Lost are the vaults that a server misses in its store. Only [AuditedVaults] sets it.
	Lost []string
}

// Tell prints what the list leaves out, except for Gap.
func (l VaultList) Tell(a *cli.App) {
	if l.Warning != "" && l.Gap == nil {
		a.Warn(l.Warning)
	}
	for _, region := range l.Elsewhere {
		a.Talk("note: %s", cli.OneLine(region.Error()))
	}
}

// Vaults lists the vaults of the store or the server. A node of a cluster catches up first.
func Vaults(ctx context.Context, a *cli.App) (list VaultList, err error) {
	if Served(a) {
		return listServed(ctx, a, askNames, "")
	}
	err = WithStore(ctx, a, true, func(s *store.Store) (err error) {
		list, err = VaultsIn(ctx, s, a.Conf.Store)
		return err
	})
	return list, err
}

// VaultsIn is [Vaults] for the open store in dir.
func VaultsIn(ctx context.Context, s *store.Store, dir string) (list VaultList, err error) {
	if OfNoCluster(dir) != nil {
		list.Warning = storeOfNode
	}
	list.Names, err = s.Vaults(ctx)
	return list, err
}

// AuditedVaults is [Vaults] for those that the caller may check or back up on a server, with their descriptions. If the
// user has chosen a vault, a node that has it is not asked again for the others.
func AuditedVaults(ctx context.Context, a *cli.App) (VaultList, map[string]maintenance.Vault, error) {
	described, enough := map[string]maintenance.Vault{}, ""
	if a.Conf.VaultGiven && a.Conf.Consistency == "" {
		enough = a.Conf.Vault
	}
	list, err := listServed(ctx, a, func(ctx context.Context, o client.Options) (servedList, error) {
		return askAudited(ctx, o, described)
	}, enough)
	return list, described, err
}

// servedList is one answer of a server.
type servedList struct {
	names, lost []string
	elsewhere   []string // values of errkind.ElsewhereHeader
	// Both are false if the server has not said which.
	complete, partial bool
}

// listServed gets the most complete list that the server can give, or the first one that has the vault enough.
func listServed(ctx context.Context, a *cli.App, ask func(context.Context, client.Options) (servedList, error), enough string) (VaultList, error) {
	o, err := Options(a)
	if err != nil {
		return VaultList{}, err
	}
	said, err := ask(ctx, o)
	if errors.Is(err, base.ErrBusy) && demandsFreshness(a) { // get what there is, so that the command can finish the rest
		refusal := err
		if said, err = ask(acceptingStale(ctx), o); err != nil {
			return VaultList{}, refusal
		}
		return said.judge(a), nil
	}
	if err != nil {
		return VaultList{}, err
	}
	accepted := said.partial && a.Conf.Consistency == eventual
	if said.complete || accepted || slices.Contains(said.names, enough) {
		return said.judge(a), nil
	}
	o.Patience = time.Nanosecond // the node does the waiting
	switch again, err := ask(wantingComplete(ctx), o); {
	case err == nil:
		said, said.complete = again, !again.partial
	case !errors.Is(err, base.ErrBusy) || ctx.Err() != nil:
		return VaultList{}, err
	}
	return said.judge(a), nil
}

// judge says what an answer means for the command.
func (s servedList) judge(a *cli.App) VaultList {
	list := VaultList{Names: s.names, Lost: s.lost}
	if !s.complete {
		list.Warning, list.Gap = nodeIsBehind, behindError(a, nodeIsBehind)
	}
	for _, value := range s.elsewhere {
		where, _ := url.ParseQuery(value) // a region without a name is still another region
		text := fmt.Sprintf("the vaults of region %q are not served here; also ask %s", where.Get("region"), cmp.Or(where.Get("url"), "one of its nodes"))
		list.Elsewhere = append(list.Elsewhere, &AnsweredError{text, errkind.ErrElsewhere})
	}
	return list
}

func askNames(ctx context.Context, o client.Options) (said servedList, err error) {
	api, _, err := client.Raw(o)
	if err != nil {
		return said, cli.Usage("%w", err)
	}
	list, err := api.ListVaults(ctx, connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
	if err != nil {
		return said, Answered(err)
	}
	for _, v := range list.Msg.Vaults {
		said.names = append(said.names, v.Name)
	}
	verdict := list.Header().Get(errkind.CompleteHeader)
	said.complete, said.partial = verdict == "true", verdict == "false"
	said.elsewhere = list.Header().Values(errkind.ElsewhereHeader)
	return said, nil
}

// askAudited also adds each vault to described.
func askAudited(ctx context.Context, o client.Options, described map[string]maintenance.Vault) (said servedList, err error) {
	server, err := client.NewMaintenance(o)
	if err != nil {
		return said, cli.Usage("%w", err)
	}
	list, err := server.VaultList(ctx)
	if err != nil {
		return said, Answered(err)
	}
	said = servedList{lost: list.Lost, elsewhere: list.Elsewhere, complete: !list.Partial, partial: list.Partial}
	for _, v := range list.Vaults {
		if err := base.CheckName(v.Name); err != nil { // it becomes the name of a folder
			return said, fmt.Errorf("%w: its list of vaults: %w", client.ErrLie, err)
		}
		described[v.Name], said.names = v, append(said.names, v.Name)
	}
	return said, nil
}
