package inspect

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/server/reads"
)

// LedgerPrefix begins the findings and notes of the comparison with a read ledger.
const LedgerPrefix = "read ledger: "

const undecided = "this check cannot tell a vault that lags from one that was rolled back; " +
	"check through the server that writes it, or check the original store with its keys while nothing writes it"

// LedgerMissing is the finding about a vault that has lost its read ledger.
func LedgerMissing(vault string) string {
	return "the read ledger " + vault + reads.Suffix + " is missing from this store"
}

// LacksLedger reports whether a store has lost the read ledger of one of its vaults. A mirror, or a vault that was restored,
// may have come without it.
func LacksLedger(ctx context.Context, s *store.Store, v *vault.Vault) bool {
	if !reads.Known(v.View()) { // first, because a server may create the ledger at any moment
		return false
	}
	st, ledger := v.Status(), v.Name()+reads.Suffix
	return st.Mirror == "" && st.Epoch == 0 && errors.Is(s.CheckVault(ctx, ledger), base.ErrNoVault) && !s.IsRemoved(ledger) && !s.Identify(v.Name()).Restored
}

// compareWithLedger checks a vault against its read ledger, if it has one.
func (c *contents) compareWithLedger(ctx context.Context, of *vault.Vault) (err error) {
	r, st, complete := c.report, of.Status(), !c.Quick
	end := check.Extend(of, "read ledger", r)
	defer func() { end(err == nil && complete) }()
	// A discrepancy that may be innocent does not overrule an earlier check that knew better.
	judge := func(kind notice.Kind, what string, mayBeInnocent bool) {
		if mayBeInnocent && !slices.ContainsFunc(st.Damage, func(d vault.KnownDamage) bool { return subject(d.What) == subject(what) }) {
			r.Notes, complete = append(r.Notes, notice.Of(what)), false
		} else {
			r.Findings = append(r.Findings, base.Finding{Offset: -1, What: what, Kind: kind})
		}
	}
	known := reads.Known(of.View()) // first, because a server may create the ledger at any moment
	own, err := c.open(ctx, r.Vault+reads.Suffix)
	if errors.Is(err, base.ErrNoVault) {
		switch gone := LedgerMissing(r.Vault); {
		case !known:
		case st.Mirror != "" || st.Epoch > 0: // only one of the two was copied
			r.Notes = append(r.Notes, notice.Of(gone))
		default:
			judge(notice.NoReadLedger, gone, c.mayBeCopy(of))
		}
		return nil
	}
	if err != nil {
		return err
	}
	catchUp := c.CatchUp
	if catchUp == nil {
		catchUp = func(*vault.Vault) error { return nil }
	}
	mayLag := !c.atRest(of) || !c.atRest(own)
	noted := len(r.Notes)
	found, notes, err := reads.Compare(of, own, catchUp, func(what string) { judge(notice.ReadLedger, LedgerPrefix+what, mayLag) })
	if len(r.Notes) > noted {
		notes = append(notes, undecided)
	}
	for _, what := range notes {
		r.Notes = append(r.Notes, notice.Of(LedgerPrefix+what))
	}
	for _, what := range found {
		judge(notice.ReadLedger, LedgerPrefix+what, false)
	}
	return err
}

// subject is a finding without the detail after its last colon, which changes as a log grows.
func subject(finding string) string {
	if end := strings.LastIndex(finding, ": "); end >= len(LedgerPrefix) {
		return finding[:end]
	}
	return finding
}

// mayBeCopy reports whether a vault may have been copied here by itself. A locked key does not make it a copy.
func (c *contents) mayBeCopy(v *vault.Vault) bool {
	if c.Files == nil {
		return c.unwritable
	}
	info := c.Files.Identify(v.Name())
	if c.unwritable {
		return !info.Keys || info.Restored
	}
	// A store that was opened for reading has not asked any signer. But whatever writes a vault leaves this mark.
	return !info.Keys && !v.Status().Writable && !c.Files.LastShutdown(v.Name()).Marked
}

// atRest reports whether a vault was written in this store and closed at the size of its view. A writer replaces the mark
// before it adds a record, so no view that was opened before this call can honestly refer to a later one. Without its
// keys the folder may be a copy that includes the mark.
func (c *contents) atRest(v *vault.Vault) bool {
	if c.Files == nil {
		return false
	}
	info, last := c.Files.Identify(v.Name()), c.Files.LastShutdown(v.Name())
	writtenHere := (info.Keys || v.Status().Writable) && !last.Replica && !info.Mirror && !info.Restored
	return writtenHere && last.Clean && last.Size == v.View().Size()
}
