// Package retentionadmin implements [retention.Manager] for an open vault.
//
// It stands above the engine. Each change is an ordinary transaction of facts, so it takes the same path on one machine
// and in a cluster. The committer applies the rule of package [retain] to it; the checks here only give better errors.
package retentionadmin

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/clockwatch"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Admin administers the retention of one vault. It is safe for concurrent use.
type Admin struct{ vault *vault.Vault }

// New returns the administration of a vault.
func New(v *vault.Vault) *Admin { return &Admin{v} }

// Vault returns the vault that is administered.
func (a *Admin) Vault() *vault.Vault { return a.vault }

func invalid(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", base.ErrInvalid, err)
}

// facts is a transaction of facts under construction.
type facts struct {
	vault.Tx
	err error // the first one
}

func (a *Admin) newFacts(by retention.Change) *facts {
	f := &facts{Tx: vault.Tx{Actor: by.Actor, ID: by.ID, Sign: by.Sign}}
	if by.Sign != nil && by.ID == "" { // a signature counts once, and a hold may be placed again with the same words
		var id [16]byte
		_, f.err = io.ReadFull(a.vault.Ledger().Host.Rand, id[:])
		f.ID = hex.EncodeToString(id[:])
	}
	f.AllowFacts()
	f.In(record.SpaceSystem)
	return f
}

func (f *facts) note(key string, n retain.Note, cond *record.Cond) {
	text, err := n.Encode()
	if f.err == nil {
		f.err = invalid(err)
	}
	f.Put([]byte(key), vault.Bytes(text), vault.PutOptions{Type: "application/json", If: cond})
}

// override adds the fact that lets the transaction weaken a rule, if the change asks for it.
func (f *facts) override(by retention.Change) {
	if by.Override {
		f.err = cmp.Or(f.err, needsReason(by, "an override"))
		f.note(retain.OverrideKey, retain.Note{Reason: by.Reason}, nil)
	}
}

func (a *Admin) commit(ctx context.Context, f *facts) (uint64, error) {
	if f.err != nil {
		return 0, f.err
	}
	r, err := vault.OnceIn(ctx).Commit(ctx, &f.Tx, a.vault.Commit)
	if err != nil {
		return 0, err
	}
	return r.Seq, nil
}

// commitScoped is [Admin.commit] for the changes that can be rehearsed.
func (a *Admin) commitScoped(ctx context.Context, f *facts) (uint64, error) {
	if f.err != nil || !retain.IsRehearsal(ctx) {
		return a.commit(ctx, f)
	}
	return 0, cmp.Or(a.vault.Admits(&f.Tx), a.vault.JudgeFacts(&f.Tx))
}

func needsReason(by retention.Change, what string) error {
	if record.IsBlank(by.Reason) {
		return fmt.Errorf("%w: %s requires a reason", base.ErrInvalid, what)
	}
	return nil
}

// Overview implements [retention.Manager].
func (a *Admin) Overview(context.Context) (*retention.Overview, error) {
	s, err := a.read()
	if err != nil {
		return nil, err
	}
	o := &retention.Overview{Classes: s.facts.All(), Clock: s.clock(), Now: s.now, Warnings: a.Warnings(), Bindings: s.facts.Bindings()}
	for f, err := range s.list(retain.HoldPrefix) {
		if err != nil {
			return nil, err
		}
		if f.Live {
			o.Holds++
		}
	}
	if o.Approvers, err = a.Approvers(); err != nil {
		return nil, err
	}
	if s.view.Policy().Retains() {
		if o.EndedApprovals, err = retain.EndedApprovals(s.view.Facts(), a.vault.Clock().Now); err != nil {
			return nil, err
		}
	}
	if s.view.Policy().Prunes() {
		if o.PruneRules, err = retain.ReadPruneRules(s.view.Facts()); err != nil {
			return nil, err
		}
	}
	o.Keyring, err = a.vault.Ledger().DataKeys.Describe()
	return o, err
}

// SetClass implements [retention.Manager].
func (a *Admin) SetClass(ctx context.Context, c retention.Class, by retention.Change) (uint64, error) {
	c.Officers = slices.Compact(slices.Sorted(slices.Values(c.Officers)))
	if err := c.Check(); err != nil {
		return 0, invalid(err)
	}
	if err := a.vault.Writable(); err != nil {
		return 0, err
	}
	facts, err := a.vault.View().Retention()
	if err != nil {
		return 0, err
	}
	if !retain.DeclinesFreeing(ctx) || c.HasLimit() {
		c = retain.WithFreeing(c, facts.Get(c.Name), c.Name == a.vault.Ledger().Genesis.Class)
	}
	f := a.newFacts(by)
	n := retain.Note{Class: &c, Reason: by.Reason}
	f.note(retain.ClassPrefix+c.Name, n, nil)
	markFeatures(&f.Tx, n)
	if f.override(by); f.err != nil {
		return 0, f.err
	}
	if err := a.refuseDue(ctx, c, facts.Get(c.Name), by); err != nil {
		return 0, err
	}
	known, err := a.vault.View().Facts().Fact(retain.PseudonymKey)
	if err != nil {
		return 0, err
	}
	if c.Encrypt && !known.Live {
		key, err := a.vault.Ledger().DataKeys.ProposePseudonymKey(ctx, encryption.KeyID{})
		if err != nil {
			return 0, err
		}
		f.note(retain.PseudonymKey, retain.Note{DataKey: key.String()}, &record.Cond{Kind: record.Absent})
	}
	if c.PruneAfter.IsZero() {
		return a.commit(ctx, f)
	}
	f.Put([]byte(retain.PruningKey), vault.Bytes(nil), vault.PutOptions{})
	seq, err := a.commit(ctx, f)
	if err == nil { // a fact keeps its block for good, so later values begin a new one; if that fails, they only stay longer
		_ = a.vault.SealBlocks(ctx, []string{a.vault.Ledger().Genesis.Class})
	}
	return seq, err
}

// stored returns a scope as the ledger has it. It refuses a class that does not exist, which would select nothing.
func (a *Admin) stored(s retention.Scope) (_ retention.Scope, err error) {
	if err := s.Check(); err != nil {
		return s, invalid(err)
	}
	s, dates := s.Dates()
	switch s.Kind {
	case retention.OfDataSubject:
		s.Kind = retention.OfPseudonym
		s.Value, err = a.vault.Ledger().DataKeys.Pseudonym(s.Value)
	case retention.OfClass:
		err = a.knowsClass(s.Value)
	}
	return s.During(dates), err
}

func (a *Admin) knowsClass(name string) error {
	w := a.vault.View()
	facts, err := w.Retention()
	if err == nil && facts.Get(name) == nil && !slices.Contains(w.Policy().Classes, name) {
		return fmt.Errorf("class %q: %w: the vault has the classes %q", name, base.ErrNotFound, w.Policy().Classes)
	}
	return err
}

// Extend implements [retention.Manager].
func (a *Admin) Extend(ctx context.Context, s retention.Scope, until time.Time, by retention.Change) (uint64, error) {
	all, err := a.allStored(s)
	if err != nil {
		return 0, err
	}
	if !until.After(a.vault.Clock().Now) {
		return 0, fmt.Errorf("%w: the time %s is not in the future", base.ErrInvalid, until.Format(time.RFC3339))
	}
	if err := a.checkKept(ctx, s, by); err != nil {
		return 0, err
	}
	s = all[0]
	f := a.newFacts(by)
	f.note(retain.UntilPrefix+retain.ScopeText(s), retain.Note{Until: until, Reason: by.Reason}, nil)
	f.noteFormer(a.vault.View(), retain.UntilPrefix, all[1:], retain.Note{Until: until, Reason: by.Reason})
	f.track(a.vault.View(), s)
	return a.commitScoped(ctx, f)
}

// ConfirmClock implements [retention.Manager].
func (a *Admin) ConfirmClock(ctx context.Context, by retention.Change) (uint64, error) {
	var now clockwatch.Reading
	if by.ID == "" { // otherwise a repeated request must be the same, and only the record has the time
		now = a.vault.Clock()
	}
	f := a.newFacts(by)
	f.note(retain.ClockConfirmKey, retain.Note{From: now.Expected, To: now.Now, Reason: by.Reason}, nil)
	f.Delete([]byte(retain.ClockJumpKey), vault.DeleteOptions{AllowAbsent: true})
	return a.commit(ctx, f)
}

// CompareClock confirms the host's clock if it is in doubt, and a time stamp from just now agrees with it.
func (a *Admin) CompareClock(ctx context.Context, stamped time.Time, authority string) error {
	w, now := a.vault.View(), a.vault.Clock()
	if !w.Policy().Retains() || !a.vault.DatesRecords() || now.Now.Sub(stamped).Abs() > clockwatch.Tolerance {
		return nil
	}
	facts, err := w.Retention()
	if err != nil || !facts.Jumped && !now.Jumped && !now.Baseless {
		return err
	}
	_, err = a.ConfirmClock(ctx, retention.Change{Reason: fmt.Sprintf("the time-stamp authority %.200q said %s", authority, stamped.Format(time.RFC3339))})
	return err
}
