package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
)

// SetArchiver tells the server how to bring its archive up to date before a vault is removed; see
// [retention.RemoveRequest.Archive]. Call it before the server answers requests.
func (s *Server) SetArchiver(archive func(ctx context.Context, vault string) (done bool, err error)) {
	s.archiveNow = archive
}

func (l *retentionService) endRoute() routes.Route {
	return routes.Route{
		Pattern: "GET /retention/{vault}/end", Handler: answerJSON(l.getEnd), Does: "Returns {vault, id, closed, successor, removed, checkpoint, closingProof, removalProof, handoverProof}. closed is 0 for an open vault. Requires the audit role, and for a removed vault the server's own token.",
		Status: "200", Gives: anyJSON,
	}
}

func (l *retentionService) removalRoute() routes.Route {
	return routes.Route{
		Pattern: "PUT /retention/{vault}/removal", Handler: answerJSON(l.putRemoval), Does: "Removes a closed vault that no period, lock or hold covers. The body is {reason, dryRun, sourceLost}; sourceLost allows a mirror that is not closed. Returns the fields of GET /retention/{vault}/end, and {dryRun, earlier, remains, warnings}. The request is safe to repeat. Requires the server's own token, and an approval if shreds do.",
		Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"reason", "dryrun", "sourcelost"}, Status: "200", Gives: anyJSON,
	}
}

// getEnd is not a recorded read, because it shows no keys or values of users.
func (l *retentionService) getEnd(r *http.Request) (any, error) {
	name := r.PathValue("vault")
	d, err := l.s.desk(r.Context(), name)
	if store, can := removerOf(l.s.store); can && errors.Is(err, base.ErrRemoved) && callerOf(r.Context()).root {
		if end, err := store.Tombstone(name); end != nil || err != nil {
			return end, err
		}
	}
	if err != nil {
		return nil, err
	}
	v, err := d.May(readLog, nil)
	if err != nil {
		return nil, err
	}
	return v.End()
}

func (l *retentionService) putRemoval(r *http.Request) (any, error) {
	s, ctx, name := l.s, newest(r.Context()), r.PathValue("vault")
	if !callerOf(ctx).root {
		return nil, errreason.OperatorRemoves.Errorf("%w: only the server's own token can remove vaults", base.ErrDenied)
	}
	store, can := removerOf(s.store)
	if !can {
		return nil, fmt.Errorf("%w: this server cannot remove vaults", base.ErrReadOnly)
	}
	var q retention.RemoveRequest
	malformed := decodeKnown(r, &q) // a misspelled dryRun would remove
	v, by, err := l.author(ctx, plainRequest{name, &q.Change})
	switch {
	case err != nil && !errors.Is(err, base.ErrRemoved):
		return nil, err
	case malformed != nil:
		return nil, invalid("request body: %v", malformed)
	case err != nil:
		return store.RemoveVault(ctx, name, q)
	}
	q.Change, q.Archive = by, s.archiveNow
	q.Recorded = func(ctx context.Context, seq uint64) []string {
		if _, late := s.Witnessed(ctx, v, seq, 0); late != nil {
			return []string{"the record of the removal has no quorum of witnesses, and the vault can no longer ask them"}
		}
		return nil
	}
	var report *retention.RemovalReport
	var warnings []notice.Notice
	remove := func() (err error) {
		report, err = store.RemoveVault(ctx, name, q)
		return err
	}
	if policy, _ := v.Policy(); q.DryRun || !policy.Closed() || v.Removed() || v.Status().Mirror != "" {
		err = remove() // it writes no record
	} else {
		if ledger, is := s.ledgers.Load(name); is {
			_ = ledger.(*reads.Ledger).Anchor(ctx) // the last chance; the read ledger is complete without it
		}
		warnings, err = l.erase(ctx, v, false, func() (bool, error) { return false, remove() })
	}
	if err != nil {
		return nil, &changeError{error: err}
	}
	report.Warnings = append(report.Warnings, warnings...)
	return report, nil
}

// VaultRemover is a [Store] of a cluster that can remove vaults.
type VaultRemover interface {
	RemoveVault(ctx context.Context, name string, r retention.RemoveRequest) (*retention.RemovalReport, error)
	Tombstone(name string) (*retention.End, error)
}

type localRemover struct{ *store.Store }

func (s localRemover) RemoveVault(ctx context.Context, name string, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	return removal.Remove(ctx, s.Store, name, r)
}

func removerOf(s Store) (r VaultRemover, can bool) {
	if local, is := s.(*store.Store); is {
		return localRemover{local}, true
	}
	r, can = s.(VaultRemover)
	return r, can
}
