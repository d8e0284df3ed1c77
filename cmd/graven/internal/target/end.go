package target

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/maintenance/removal"
)

// errMirrorRemoved is the kind of a client.ErrMirrorRemoved that has become an [AnsweredError].
var errMirrorRemoved = fmt.Errorf("%w: the removal of a mirror has no proof", base.ErrDenied)

// saysRemoved includes the claim about a mirror. The commands that ask for a tombstone call that unverified anyway.
func saysRemoved(err error) bool {
	return errors.Is(err, base.ErrRemoved) || errors.Is(err, errMirrorRemoved)
}

// Closing returns the policy of a closed vault. It is nil for an open one, and if a server does not show the policy.
func Closing(ctx context.Context, v Ledger) *record.Policy {
	var policy record.Policy
	switch v := v.(type) {
	case Stored:
		policy, _ = v.Policy()
	case *Remote:
		if now, err := v.Client.Documents().Policy(ctx); err == nil {
			policy = now.Policy
		}
	}
	if !policy.Closed() {
		return nil
	}
	return &policy
}

// End says whether the chosen vault is closed. removed says that only its tombstone is left.
func End(ctx context.Context, a *cli.App) (end *retention.End, removed bool, err error) {
	if !Served(a) {
		err = WithStore(ctx, a, true, func(s *store.Store) (err error) {
			if end, err = s.Tombstone(a.Conf.Vault); end != nil || err != nil {
				removed = true
				return err
			}
			return inVault(ctx, a, true, func(v *vault.Vault) (err error) {
				end, err = v.End()
				return err
			})(s)
		})
		return end, removed, err
	}
	r, err := Dial(ctx, a)
	if err == nil {
		end, err = answeredResult(r.Client.End(ctx))
	}
	if !saysRemoved(err) {
		return end, err == nil && end.Removed != 0, err
	}
	a.Unverified("the tombstone")
	err = AskNode(ctx, a, http.MethodGet, "/retention/"+url.PathEscape(a.Conf.Vault)+"/end", nil, &end)
	return end, true, err
}

// checkLaneCopy refuses to take its copy of home from a lane, and warns of what home's mirror of a lane is needed for.
func checkLaneCopy(ctx context.Context, a *cli.App) error {
	name := a.Conf.Vault
	if !lanes.IsCopy(name) {
		return nil
	}
	list, err := Vaults(ctx, a)
	if slices.ContainsFunc(list.Names, func(lane string) bool { return lanes.HomeName(lane) == name }) {
		return cli.WithHint(fmt.Errorf("vault %q: %w: it is a lane's copy of home, without which the lane cannot be read", name, base.ErrDenied),
			"Nothing was changed. To give the lane up, merge it and then delete its store.")
	}
	if strings.HasPrefix(name, "lane-") {
		a.Warn(fmt.Sprintf("without vault %q, this store can never merge that lane again, even if its device is found", name))
	}
	return err
}

// RemoveVault removes the chosen vault. prepare is called before a removal that is no dry run.
func RemoveVault(ctx context.Context, a *cli.App, q retention.RemoveRequest, prepare func(Ledger)) (report *retention.RemovalReport, err error) {
	if err := refuseReadLedger(a); err != nil {
		return nil, err
	}
	if q.SourceLost {
		if err := checkLaneCopy(ctx, a); err != nil {
			return nil, err
		}
	}
	begin := func(v Ledger) (err error) {
		if q.Change, err = Author(a, v, q.Reason); err == nil && !q.DryRun {
			prepare(v)
		}
		return err
	}
	if !Served(a) {
		err = WithStore(ctx, a, q.DryRun, func(s *store.Store) error {
			err := inVault(ctx, a, q.DryRun, func(v *vault.Vault) error { return begin(Stored{v, a, s}) })(s)
			if err == nil || errors.Is(err, base.ErrRemoved) {
				report, err = removal.Remove(ctx, s, a.Conf.Vault, q)
			}
			return err
		})
		return report, err
	}
	if !q.SourceLost { // otherwise there is nothing to sign or to prove
		r, err := Dial(ctx, a)
		if err == nil {
			err = begin(r)
		}
		if err == nil {
			report, err = answeredResult(r.Client.RemoveVault(ctx, q))
		}
		if !saysRemoved(err) {
			return report, err
		}
	} else if err := CompareStore(ctx, a); err != nil {
		return nil, err
	}
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	a.Unverified("the tombstone")
	err = AskNode(ctx, a, http.MethodPut, "/retention/"+url.PathEscape(a.Conf.Vault)+"/removal", body, &report)
	return report, err
}
