package vault

// A server's disk keeps headroom for the writes that end a full disk; see [fsx.Headroom]. It changes only whether a
// reservation succeeds, so the order of writes and syncs is the same with and without it.

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/fsx"
)

// claimOf returns the claim of a transaction, or with no ops that of a document or an errand.
func claimOf(ops []record.Op) fsx.Claim {
	facts, others := false, false
	for i := range ops {
		switch op := &ops[i]; {
		case retain.IsFact(op):
			facts = true
		case op.IsAuthorship():
		case op.HasValue() && (op.Space == record.SpaceTags || retain.KindOf(op) != retain.Structure):
			return fsx.NoClaim
		case op.Kind.WritesKey():
			others = true
		}
	}
	if facts && !others {
		return fsx.FullClaim
	}
	return fsx.HalfClaim
}

func (tx *Tx) headroomClaim() fsx.Claim {
	if tx == nil {
		return fsx.NoClaim
	}
	return claimOf(tx.ops)
}

// headroomClaim returns the greatest claim in a group. A replica must apply all that precedes a disposal.
func (g *group) headroomClaim() fsx.Claim {
	if g.decided != nil && g.after.Policy.Retains() && ledger.Disposes(g.touched) {
		return fsx.FullClaim
	}
	if g.decided != nil {
		return fsx.HalfClaim
	}
	claim := fsx.NoClaim
	for i := range g.waiting {
		claim = max(claim, claimOf(g.waiting[i].r.Ops))
	}
	return claim
}

// headroomClaim returns the claim of the next Settle, which may have to carry out another replica's disposal.
func (p *publisher) headroomClaim() fsx.Claim {
	if p.disposalEnd.Load() > p.published.Load() {
		return fsx.FullClaim
	}
	return fsx.HalfClaim
}

// borrow is [fsx.Headroom.Borrow] if the disk has a headroom.
func (v *Vault) borrow(c fsx.Claim) (end func()) {
	if v.headroom == nil || c == fsx.NoClaim {
		return func() {}
	}
	return v.headroom.Borrow(c)
}

// admitData refuses n bytes of new data if they would take the headroom.
func (v *Vault) admitData(n int) error {
	if v.headroom == nil {
		return nil
	}
	return v.headroom.Admit(2 * int64(n)) // for the write-ahead log too
}

// sequenceIfItFits refuses new data before it joins a group, so that the group's deletes are not refused with it.
func (c *committer) sequenceIfItFits(g *group, r *Request) error {
	if c.vault.replica.shared != nil || claimOf(r.Ops) != fsx.NoClaim { // a leader may step aside instead: see admitGroup
		return c.sequence(g, r)
	}
	full := c.vault.admitData(r.bytes)
	if full == nil {
		return c.sequence(g, r)
	}
	if done, err := c.seenBefore(g, r); done || err != nil {
		return err
	}
	return c.noSpaceFor(r.bytes, full)
}

// admitGroup refuses a leader's group of new data that would take the headroom.
func (c *committer) admitGroup(g *group) error {
	if c.vault.replica.shared == nil || g.headroomClaim() != fsx.NoClaim {
		return nil
	}
	if err := c.vault.admitData(g.bytes); err != nil {
		return c.noSpaceFor(g.bytes, err)
	}
	return nil
}

func (c *committer) noSpaceFor(n int, cause error) error {
	return fmt.Errorf("vault %q: %w: no disk space for %d bytes; nothing was written; free some space and try again: %w", c.ledger.Name, base.ErrFull, n, cause)
}
