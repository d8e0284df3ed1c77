package vault

// The vault that commits a disposal copies its survivors, so a forwarded request carries only the facts. The copies are
// durable before their group is, and the old block goes after it. A crash therefore leaves one or both.

import (
	"context"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// survivors returns the artifacts that a request moves, and the copies that it has so far.
func (v *Vault) survivors(r *Request) (all []retain.Survivor, copies map[retain.Survivor]bool, err error) {
	w := v.View()
	if !r.retention || !w.Policy().Moves() {
		return nil, nil, nil
	}
	copies = map[retain.Survivor]bool{}
	for _, c := range r.Contents[len(r.Ops):] {
		copies[retain.Survivor{Class: c.upload.Class, ID: c.id}] = true
	}
	all, err = retain.Survivors(w.Facts().(retain.VaultLog), r.Ops, func(op int) ([]byte, error) { return r.Contents[op].bytes, nil })
	return all, copies, refusedByRule(err)
}

// copySurvivors stages the copies that a disposal lacks. It has one value in memory at a time.
func (v *Vault) copySurvivors(ctx context.Context, r *Request) error {
	all, copies, err := v.survivors(r)
	for _, s := range all {
		if copies[s] {
			continue
		}
		value, err := v.ReadSurvivor(s)
		if err != nil {
			return err
		}
		if err := v.addCopy(ctx, r, s.Class, wantedCopy{Artifact: block.Artifact{ID: s.ID, Bytes: value}}); err != nil {
			return err
		}
	}
	return err
}

// ReadSurvivor reads and verifies an artifact that a disposal is to move.
func (v *Vault) ReadSurvivor(s retain.Survivor) (value []byte, err error) {
	ref, found, err := v.ledger.Blocks.Lookup(s.Class, s.ID)
	switch {
	case err != nil:
	case !found:
		err = fmt.Errorf("%w: artifact %v is not in any block of class %s", base.ErrDamaged, s.ID, s.Class)
	default:
		value, err = v.ledger.Blocks.Read(ref, s.ID)
	}
	if block.IsDisposed(err) {
		return nil, refusedByRule(&retain.Breach{Text: err.Error(), Stale: true})
	}
	return value, v.ledger.Damaged(err)
}

func (v *Vault) refuseUncopiedMoves(r *Request) error {
	all, copies, err := v.survivors(r)
	if err != nil {
		return err
	}
	return refusedByRule(retain.JudgeCopies(all, copies))
}

// FreeDisposed removes the blocks that the commit of a [Vault.Dispose] has disposed of so far, so that its next copies
// have their space. That call reports the files that stay.
func (v *Vault) FreeDisposed() error {
	err := v.Publish()
	if err == nil {
		v.ledger.RetryDisposals(v.Published(), &v.publisher.settling)
	}
	return err
}

// offerMoves switches [retain.MoveFeature] on with a request that sets a rule of pruning, and does nothing for others.
// allow extends the policy. The rule also works without moves, so a refusal by the gate or the authority is no error.
func offerMoves(r *Request, allow func(feature string) error) {
	for i := range r.Ops {
		if retain.IsFact(&r.Ops[i]) && setsPruning(string(r.Ops[i].Key), r.Contents[i].bytes) {
			_ = allow(retain.MoveFeature)
			return
		}
	}
}

func setsPruning(fact string, value []byte) bool {
	if fact != retain.LifecycleKey {
		return fact == retain.PruningKey
	}
	n, err := retain.ParseNote(value)
	return err == nil && len(n.Prune) > 0
}
