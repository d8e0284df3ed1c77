package vault

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/ending"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// errNotFirst makes the committer hold a request back until it can be the first record of a group. The rule may read
// any earlier line or value for a transaction with facts, and only those of durable groups can be read.
var errNotFirst = errors.New("the transaction must begin a group")

func (c *committer) beginsGroup() bool { return c.ledger.Tip.Next == c.vault.View().Size() }

// beforeRetention does what must precede the conditions of a request in a vault with retention: it watches the clock,
// which may write records.
func (c *committer) beforeRetention(g *group, r *Request) (err error) {
	if err := c.refuseUnconfirmed(r); err != nil {
		return err
	}
	tip := &c.ledger.Tip
	if r.own || !tip.Policy.Retains() && !r.retention {
		return nil
	}
	facts := retain.HasFacts(r.Ops)
	if facts && r.retention && tip.Policy.Retains() && retain.OnlyNewLocks(c.ledger.FactsBefore(tip.Next), r.Ops) {
		facts = false // locked puts share their groups
	}
	facts = facts || ending.IsRemoval(r.Ops) // it is judged like a shred
	overseen, err := retain.HasOverseenSettings(c.ledger.FactsBefore(tip.Next), r.Ops)
	readsBack := facts || overseen
	switch {
	case err != nil:
		return err
	case facts && !r.retention:
		return fmt.Errorf("%w: the keys under %q in the system space belong to the vault's retention API", base.ErrDenied, retain.Prefix)
	case readsBack && !c.beginsGroup():
		return errNotFirst
	case tip.Policy.Retains():
		if err := c.ledger.LoadRetention(); err != nil {
			return err
		}
	}
	if err := c.watchClock(g, r); err != nil || !readsBack || c.beginsGroup() {
		return err
	}
	return errNotFirst
}

// sequenceRetention refuses a request that the rule forbids, and returns the facts after it. If the policy lacks the
// feature, or a class that the request defines, it first writes the policy with them into the group.
func (c *committer) sequenceRetention(g *group, r *Request, wide bool) (*ledger.Retention, error) {
	tip := &c.ledger.Tip
	if !tip.Policy.Retains() && !r.retention {
		return nil, nil
	}
	known := tip.Retention
	if !tip.Policy.Retains() {
		known = &ledger.Retention{}
	}
	tx := c.vault.forRule(r, wide, c.clock.trusted)
	tx.WriteOnce = tip.Policy.IsWriteOnce
	judge := func() (*ledger.Retention, error) {
		if r.retention || retain.HasSettings(r.Ops) {
			r.dated = c.now()
		}
		tx.Dated = r.dated
		return known.Judge(c.ledger.FactsBefore(tip.Next), tx)
	}
	if tx.Verdict = r.verdict; tx.Verdict != nil { // the request begins its group, so the view has all earlier transactions
		if _, err := tx.Verdict.Follow(c.vault.View().Facts()); err != nil {
			return nil, err
		}
	}
	next, err := judge()
	if err == nil && (r.retention || tip.Policy.LacksFeature(r.Ops)) {
		before := tip.Next
		if !tip.Policy.Prunes() { // in a vault that already prunes, moves are its owner's choice
			offerMoves(r, func(feature string) error { return c.allowClasses(g, feature, next, known) })
		}
		if err = c.allowClasses(g, retain.FeatureFor(r.Ops), next, known); err == nil && tip.Next != before { // the classes name their records
			next, err = judge()
		}
	}
	r.tableMarkers = tx.TableMarkers
	return next, refusedByRule(err)
}

// timeOf returns the time for a request's record. Facts get the time by which they were judged, because verifiers would
// reject a record whose approval has expired in between.
func (c *committer) timeOf(r *Request) time.Time {
	if r.dated.Before(c.ledger.Tip.Time) {
		return c.now()
	}
	return r.dated
}

// forRule describes a request to the rule.
func (v *Vault) forRule(r *Request, wide bool, now time.Time) *retain.Tx {
	return &retain.Tx{
		Actor: r.actor, Class: v.ledger.ClassName(r.class), DefaultClass: v.ledger.Genesis.Class, Ops: r.Ops, Wide: wide, Time: now,
		Value: func(op int) ([]byte, error) { return r.Contents[op].bytes, nil }, DataKeys: r.dataKeys, New: true,
		Pseudonym: v.ledger.DataKeys.Pseudonym,
	}
}

// JudgeFacts returns what the rule says now about a transaction of facts. It writes nothing.
func (v *Vault) JudgeFacts(tx *Tx) error {
	w := v.View()
	facts, err := w.Retention()
	if err == nil {
		trial := v.forRule(&Request{actor: tx.Actor, Ops: tx.ops, Contents: tx.contents}, false, v.Clock().Trusted())
		trial.Rehearsal = true
		_, err = facts.Judge(w.Facts(), trial)
	}
	return refusedByRule(err)
}

func refusedByRule(err error) error {
	switch b, is := errors.AsType[*retain.Breach](err); {
	case !is:
		return err
	case b.Stale:
		return fmt.Errorf("%w: %w; nothing was written, so try again", base.ErrBusy, err)
	}
	return fmt.Errorf("%w: %w", base.ErrDenied, err)
}

// allowClasses writes the policy in force again, if it lacks a feature or a class that has just got rules.
func (c *committer) allowClasses(g *group, feature string, next, known *ledger.Retention) error {
	flag := "--retention"
	switch feature {
	case retain.ProtectionFeature, retain.WriteOffFeature:
		flag = "--protection"
	case retain.PruneFeature:
		flag = "--pruning"
	case retain.MoveFeature:
		flag = "--moves"
	case retain.RecordsFeature, retain.MetadataFeature:
		flag = "--records"
	}
	return c.extendPolicy(g, feature, flag, next.ChangedSince(known.Classes)...)
}

// markUses writes the markers that a request's data keys and tables need, directly before its record.
func (c *committer) markUses(g *group, r *Request, wide bool) (written bool, err error) {
	if len(r.tableMarkers)+len(r.shared) == 0 && (len(r.dataKeys) == 0 || len(r.dataKeys) == 1 && !wide && r.dataKeys[0] == g.marked && c.ledger.Tip.Next <= g.markedAt+retain.Window) {
		return false, nil // a shred begins its group, so that marker is still live
	}
	keys, err := retain.Unmarked(c.ledger.FactsBefore(c.ledger.Tip.Next), r.dataKeys, wide, c.ledger.Tip.Time)
	marksOne := len(r.dataKeys) == 1 && len(keys) > 0
	facts, unshared := c.sharedFacts(r)
	for _, key := range append(keys, r.tableMarkers...) {
		facts[key] = nil
	}
	if err = cmp.Or(err, unshared); err != nil || len(facts) == 0 {
		return false, refusedByRule(err)
	}
	tx := ownTx()
	for _, key := range slices.Sorted(maps.Keys(facts)) {
		tx.Put([]byte(key), Bytes(facts[key]), PutOptions{})
	}
	if err = c.sequenceOwn(g, tx); err == nil && marksOne {
		g.marked, g.markedAt = r.dataKeys[0], c.ledger.Tip.Next-1
	}
	return err == nil, err
}

// ownTx begins a transaction of the vault's own bookkeeping.
func ownTx() *Tx {
	tx := &Tx{own: true}
	tx.In(record.SpaceSystem)
	return tx
}

func (c *committer) sequenceOwn(g *group, tx *Tx) error {
	r, err := c.vault.Encode(tx)
	if err != nil {
		return err
	}
	return c.sequence(g, r)
}

// finishShreds destroys the keys that a durable group has shredded. If that fails, reads already refuse the keys, reports
// list the keyring as pending, and the next startup tries again.
func (c *committer) finishShreds(g *group) {
	if g.after.Policy.Retains() && slices.ContainsFunc(g.touched, func(key []byte) bool { return key[0] == record.SpaceSystem && string(key[1:]) == retain.ErasureKey }) {
		c.vault.finishShreds()
	}
}

func (v *Vault) finishShreds() {
	if err := v.ledger.DataKeys.FinishShreds(); err != nil {
		v.ledger.Options.Logger.Error("shredded data keys are still in the keyring; will retry at the next shred or startup", "vault", v.ledger.Name, "err", err)
	}
}
