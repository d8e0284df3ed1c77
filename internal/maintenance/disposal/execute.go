package disposal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// maxBlocks bounds the blocks of one transaction.
const maxBlocks = 2000

const changedMeanwhile = "it was written to, or one of its values was, during the disposal; run this again"

// execute carries out a plan, and leaves in it what was done. It never adds to it.
func (d *run) execute(ctx context.Context, p *plan) (err error) {
	lapsed := p.lapsed
	p.lapsed = nil
	defer func() {
		undone := func(h *hiding) bool { return !h.done }
		p.hidings, p.markers = slices.DeleteFunc(p.hidings, undone), slices.DeleteFunc(p.markers, undone)
		p.free = slices.DeleteFunc(p.free, func(b *surveyed) bool { return b.report.Seq == 0 })
	}()
	if err := d.seal(ctx, p); err != nil {
		return err
	}
	if err := d.hideAll(ctx, p.view.Seq(), p.hidings); err != nil {
		return err
	}
	p.dropIf(retention.KeptShared, changedMeanwhile, func(b *surveyed) bool {
		return slices.ContainsFunc(b.shown, func(v *shownVersion) bool { return !v.of.done })
	})
	if err := d.disposeAll(ctx, p); err != nil {
		return err
	}
	if err := d.hideMarkers(ctx, p.markers); err != nil {
		return err
	}
	p.lapsed, err = d.deleteLapsed(ctx, lapsed)
	return err
}

// dropIf takes some blocks out of the plan, and reports them as kept.
func (p *plan) dropIf(because retention.KeptBecause, text string, drops func(*surveyed) bool) {
	p.free = slices.DeleteFunc(p.free, func(b *surveyed) bool {
		if !drops(b) {
			return false
		}
		p.drop(b, because, text)
		return true
	})
}

func (p *plan) drop(b *surveyed, because retention.KeptBecause, text string) {
	p.keep(b, because, text)
	for _, v := range b.shown {
		if marker := v.of.marker; marker != nil {
			marker.postponed = true
		}
	}
}

// openClasses returns the classes whose open block the plan disposes of.
func (p *plan) openClasses() (classes []string) {
	for _, b := range p.free {
		if b.Record == 0 && !slices.Contains(classes, b.report.Class) {
			classes = append(classes, b.report.Class)
		}
	}
	return classes
}

// seal ends the open blocks of a plan, and gives them their records.
func (d *run) seal(ctx context.Context, p *plan) error {
	classes := p.openClasses()
	if len(classes) == 0 {
		return nil
	}
	unsealed := "it was not sealed in time; run this again"
	if err := d.vault.SealBlocks(ctx, classes); errors.Is(err, base.ErrNotLeader) {
		unsealed = "it is still open, and only the leader of the cluster can seal it; run this on the leader"
	} else if err != nil {
		return err
	}
	if err := p.addSeals(d.vault.View(), p.free); err != nil {
		return err
	}
	p.dropIf(retention.KeptBusy, unsealed, func(b *surveyed) bool { return b.Record == 0 })
	p.dropIf(retention.KeptShared, changedMeanwhile, func(b *surveyed) bool { return b.Block.Number != nil && b.Block.Count != b.report.Values })
	for _, b := range p.free {
		if err := p.complete(b); err != nil {
			return err
		}
	}
	return nil
}

func (d *run) disposeAll(ctx context.Context, p *plan) error {
	if len(p.free) > 0 && p.view.Policy().Prunes() {
		d.isolateFacts(ctx)
		defer d.isolateFacts(ctx)
	}
	s := step[*surveyed]{
		commit: func(blocks []*surveyed) error { return d.commit(ctx, blocks, nil) },
		review: func(blocks []*surveyed) ([]*surveyed, error) { return d.stillFree(p, blocks) },
	}
	var whole, moving []*surveyed
	for _, b := range p.free {
		if b.report.Moved > 0 {
			moving = append(moving, b)
		} else {
			whole = append(whole, b)
		}
	}
	for batch := range slices.Chunk(whole, maxBlocks) {
		if err := s.run(batch); err != nil {
			return err
		}
	}
	return d.moveAll(p, s, moving)
}

// stillFree judges planned blocks on the newest view.
func (d *run) stillFree(p *plan, blocks []*surveyed) ([]*surveyed, error) {
	s, err := d.begin()
	if err != nil {
		return nil, err
	}
	var left []*surveyed
	for _, b := range blocks {
		other, err := s.view.DisposalOf(b.Block.ID)
		if err != nil {
			return nil, err
		}
		if other.Seq == 0 {
			left = append(left, b)
		}
	}
	return s.allowed(left, p.drop)
}

// step commits a part of a plan while others write.
type step[T any] struct {
	commit func([]T) error
	// review returns the items that can still be done.
	review func([]T) ([]T, error)
}

// run commits all items but those that other writes overtake. If that keeps happening, it commits them in halves, which
// are overtaken less often. It gives up only if no item is to blame for the refusals.
func (s step[T]) run(items []T) error {
	const attempts = 3
	var refusal error
	planned := len(items)
	for range attempts {
		if len(items) == 0 {
			return nil
		}
		if refusal = s.commit(items); !changed(refusal) {
			return refusal
		}
		var err error
		if items, err = s.review(items); err != nil {
			return err
		}
	}
	if len(items) == planned {
		return refusal
	}
	if err := s.run(items[:len(items)/2]); err != nil {
		return err
	}
	return s.run(items[len(items)/2:])
}

// changed reports whether an attempt has failed only because the vault changed after its survey.
func changed(err error) bool {
	return errors.As(err, new(*retain.Breach)) || errors.Is(err, base.ErrConflict)
}

// isolateFacts ends the open block of the default class. The facts of a disposal keep their block for good, and small values
// in the same block could be pruned only by moving them. If it fails, they only stay.
func (d *run) isolateFacts(ctx context.Context) {
	_ = d.vault.SealBlocks(ctx, []string{d.vault.Ledger().Genesis.Class})
}

// commit disposes of some blocks. add, unless it is nil, puts more ops into the transaction.
func (d *run) commit(ctx context.Context, blocks []*surveyed, add func(*vault.Tx) error) error {
	note, err := retain.Note{Reason: d.request.Reason}.Encode()
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	tx, asJSON := &vault.Tx{Actor: d.request.Actor, Sign: d.request.Sign}, vault.PutOptions{Type: "application/json"}
	tx.AllowFacts()
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DisposalKey), vault.Bytes(note), asJSON)
	for _, b := range blocks {
		tx.Put([]byte(retain.DisposeKey(b.Block.ID)), vault.Bytes(b.Disposal.Encode()), asJSON)
	}
	if add != nil {
		if err := add(tx); err != nil {
			return err
		}
	}
	receipt, err := d.vault.Commit(ctx, tx)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		b.report.Seq = receipt.Seq
	}
	return nil
}
