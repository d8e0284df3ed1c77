package server

// A hold or an extension on a data subject covers every vault that has the subject, or is refused. Each vault admits the
// caller by its own grants, and has its own record.

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/server/othervaults"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// keepRequest asks for a hold or an extension.
type keepRequest interface {
	changeRequest
	GetScope() *ledgerpb.Scope
	GetFuture() bool
	GetOneVault() bool
	GetDryRun() bool
}

// redirected is a request for another vault than the one that it names.
type redirected struct {
	keepRequest
	vault string
}

func (r redirected) GetVault() string { return r.vault }

const forOneVault = `nothing was written; for this vault alone, set one_vault (in the console, "Only in this vault")`

// keep lets apply make the change of a request in each vault that it concerns.
func (l *retentionService) keep(ctx context.Context, m keepRequest, apply func(context.Context, retention.Administrator, retention.Scope, retention.Change) (uint64, error)) (*connect.Response[ledgerpb.RetentionReceipt], error) {
	own, by, err := l.author(ctx, m)
	if err != nil {
		return nil, err
	}
	scope := retentionwire.FromScope(m.GetScope())
	change := func(ctx context.Context, name string, future bool) (uint64, error) {
		if name != own.Name() { // the request's claims about the log are about its own vault
			ctx = context.WithValue(context.WithValue(ctx, demandKey{}, demand{}), knownSizeKey{}, uint64(0))
		}
		return l.changeVault(ctx, redirected{m, name}, func(v *vault.Vault, by retention.Change) (uint64, error) {
			manager := l.s.opts.Retention(v)
			if err := checkTable(manager, scope); err != nil {
				return 0, err
			}
			by.Future = future
			return apply(ctx, manager, scope, by)
		})
	}
	receipt := &ledgerpb.RetentionReceipt{}
	if receipt.OtherVaults, err = l.s.alsoConcerned(ctx, own, m, by); err != nil {
		return nil, &changeError{error: err}
	}
	pending, err := rehearseEach(retain.Rehearsing(ctx), m, receipt.OtherVaults, change)
	if err != nil {
		return nil, err
	}
	ctx = rehearsedIf(ctx, m.GetDryRun())
	for _, vault := range pending { // the request's own vault is the last, so that a repetition completes what a failure leaves
		if _, err := change(ctx, vault, true); err != nil {
			return nil, fmt.Errorf("vault %q: %w; other vaults may have the change already, so repeat the request", vault, err)
		}
	}
	if receipt.Seq, err = change(ctx, own.Name(), m.GetFuture() || len(receipt.OtherVaults) > 0); err != nil {
		return nil, err
	}
	return connect.NewResponse(receipt), nil
}

// alsoConcerned returns the other vaults that have the data subject of a request. A vault that the caller does not administer
// is not searched, so the refusal says nothing about its contents.
func (s *Server) alsoConcerned(ctx context.Context, own *vault.Vault, m keepRequest, by retention.Change) (others []string, err error) {
	scope, _ := retentionwire.FromScope(m.GetScope()).Dates()
	if scope.Kind != retention.OfDataSubject || m.GetOneVault() {
		return nil, nil
	}
	var doubts []string
	s.withOthers(ctx, own, path.Base(bodyOf(ctx).request.URL.Path), func(ctx context.Context, search othervaults.Search) {
		others, doubts = search.Holders(ctx, own.Name(), scope.Value)
	})
	if len(others) > 0 && by.Sign != nil {
		doubts = append(doubts, fmt.Sprintf("a signature counts in one vault, and the vaults %q have the subject too", others))
	}
	if len(doubts) > 0 {
		return nil, errreason.OtherVaults.Errorf("%w: this request cannot cover all vaults that may have %v: %s; %s", base.ErrDenied, scope, strings.Join(doubts, "; "), forOneVault)
	}
	return others, nil
}

// rehearseEach returns those of the other vaults that lack the change, or the first refusal. The scope must select a value in
// one of the vaults, and need not in each.
func rehearseEach(ctx context.Context, m keepRequest, others []string, change func(ctx context.Context, vault string, future bool) (uint64, error)) (pending []string, err error) {
	if len(others) == 0 {
		return nil, nil
	}
	for _, vault := range others {
		if _, err := change(ctx, vault, true); err == nil {
			pending = append(pending, vault)
		} else if !errors.Is(err, errreason.AlreadyHeld) {
			return nil, errreason.OtherVaults.Errorf("vault %q has the data subject too: %w; %s", vault, err, forOneVault)
		}
	}
	switch _, err := change(ctx, m.GetVault(), true); {
	case len(pending) > 0 && (errors.Is(err, errreason.AlreadyHeld) || errors.Is(err, base.ErrNotFound)): // a receipt names a new record of this vault
		return nil, errreason.OtherVaults.Errorf("%w: vault %q has this hold already or has no encrypted class, but the vaults %q have the data subject and need the change; "+
			"nothing was written; make it in vault %q, which covers them all", base.ErrConflict, m.GetVault(), pending, pending[0])
	case err != nil:
		return nil, err
	}
	for _, vault := range append(slices.Clone(others), m.GetVault()) {
		if _, err = change(ctx, vault, m.GetFuture()); err == nil || errors.Is(err, errreason.AlreadyHeld) {
			return pending, nil
		}
	}
	return nil, err
}
