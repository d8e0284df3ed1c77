package vault

// A vault's default retention locks every new version of a user's key. Clients verify, and actors sign, the digest of
// their own ops. So the locks are a separate record after the transaction, and become durable in the same group.
// If the vault may not write that record, it refuses the transaction.

import (
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

func putsUserKey(op *record.Op) bool { return op.Kind == record.OpPut && op.Space == record.SpaceUser }

// readDefault reads the default retention at the tip.
func (c *committer) readDefault() (*retain.Default, error) {
	log := c.ledger.FactsBefore(c.ledger.Tip.Next)
	setting, err := log.Fact(retain.DefaultKey)
	if err != nil || !setting.Live {
		return &retain.Default{}, err
	}
	if setting.Seq >= c.vault.View().Size() {
		return nil, errNotFirst
	}
	return parseDefault(log, setting)
}

func parseDefault(log retain.Log, setting retain.Fact) (*retain.Default, error) {
	text, err := log.Value(setting)
	d, known := retain.ParseDefault(text)
	if err == nil && !known {
		err = fmt.Errorf("%w: the default retention in record %d is not of version 1; upgrade Graven", base.ErrUnsupported, setting.Seq)
	}
	return &d, err
}

// dueLocks are the keys of locks that are still to be written, with the setting that demands them.
type dueLocks struct {
	keys []string
	rule *retain.Default
}

// defaultLocks returns the locks that a request's versions need.
func (c *committer) defaultLocks(g *group, r *Request, chain []rules.Link) (due dueLocks, err error) {
	own := map[string]bool{} // the facts that the request writes, and the locks of the stand-ins, which need none
	for i := range r.Ops {
		if op := &r.Ops[i]; op.Space == record.SpaceSystem && op.Kind.WritesKey() {
			own[string(op.Key)] = true
		} else if op.Space == record.SpaceHidden && op.Kind == record.OpPut {
			own[retain.LockKey(retention.Scope{Kind: retention.OfVersion, Value: string(op.Key)})] = true
		} else if putsUserKey(op) && g.defaultLock == nil {
			d, err := c.readDefault()
			if err != nil {
				return due, err
			}
			g.defaultLock = d
		}
	}
	due.rule = g.defaultLock
	if own[retain.DefaultKey] {
		g.defaultLock = nil
	}
	if due.rule == nil || due.rule.Mode == "" {
		return due, nil
	}
	for i := range r.Ops {
		if !putsUserKey(&r.Ops[i]) {
			continue
		}
		key := retain.LockKey(retention.VersionScope(r.Ops[i].Key, chain[i].N))
		if earlier, err := c.ledger.FactsBefore(c.ledger.Tip.Next).Fact(key); err != nil {
			return due, err
		} else if !earlier.Live && !own[key] {
			due.keys = append(due.keys, key)
		}
	}
	if len(due.keys) == 0 {
		return due, nil
	}
	if err := c.allowLocks(g, r); err != nil {
		return due, fmt.Errorf("the bucket's default retention cannot lock this write: %w", err)
	}
	return due, nil
}

// allowLocks makes sure that the policy accepts the vault's own record of locks.
func (c *committer) allowLocks(g *group, r *Request) error {
	tip := &c.ledger.Tip
	if err := tip.Policy.Allows(c.ledger.Genesis.Vault, "", "", record.ID{}, nil, r.Ops); err != nil {
		return fmt.Errorf("%w: the policy refuses the vault's own record of the lock, which has no signature; "+
			`run "%w", under which listed actors must still sign`, base.ErrDenied, notice.Run("graven policy set --others allow"))
	}
	if tip.Policy.Retains() {
		return c.extendPolicy(g, retain.LocksFeature, "--retention")
	}
	err := c.watchClock(g, r)
	if err == nil {
		err = c.extendPolicy(g, retain.LocksFeature, "--retention")
	}
	if err == nil {
		tip.Retention = &ledger.Retention{}
	}
	return err
}

// writeLocks records the locks of the transaction that was just sequenced.
func (c *committer) writeLocks(g *group, due dueLocks) error {
	const perRecord = 10_000 // within the limits of a transaction, also for the longest keys
	for keys := range slices.Chunk(due.keys, perRecord) {
		lock := due.rule.Lock(c.ledger.Tip.Time)
		note, err := retain.Note{Mode: lock.Mode, Until: lock.Until}.Encode()
		if err != nil {
			return err
		}
		tx, value := ownTx(), Bytes(note)
		for _, key := range keys {
			tx.Put([]byte(key), value, PutOptions{Type: "application/json"})
		}
		if err := c.sequenceOwn(g, tx); err != nil {
			return err
		}
	}
	return nil
}

// RefusesDefaultLocks reports whether the vault has a default retention whose locks its policy does not allow.
func (v *Vault) RefusesDefaultLocks() bool {
	w := v.View()
	if !w.Policy().Refuse {
		return false
	}
	setting, err := w.Facts().Fact(retain.DefaultKey)
	if err != nil || !setting.Live {
		return false
	}
	rule, err := parseDefault(w.Facts(), setting)
	return err == nil && rule.Mode != ""
}
