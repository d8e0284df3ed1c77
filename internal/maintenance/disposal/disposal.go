// Package disposal frees the disk space of values that are shredded, expired or pruned (docs/format.md §28 and §52).
//
// # Model
//
// [Run] reads the log once, and finds the blocks whose values may all go. It records one fact for each of them. The
// vault applies the rule of package [retain] to these facts, so a mistake here cannot destroy anything. Every copy of
// the vault removes a block when it publishes a checkpoint over the fact.
//
// # Invariants
//
//   - Only whole sealed blocks go. No block is ever rewritten.
//   - A block stays while it holds the newest version of a key outside the users' key space, such as a live SQL row.
package disposal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
)

// maxBlocks bounds the blocks of one transaction.
const maxBlocks = 2000

// Run disposes of a vault's blocks. shred is the report on the expired data keys, which the caller has shredded first.
func Run(ctx context.Context, v *vault.Vault, r retention.DisposeRequest, shred *retention.Report) (_ *retention.DisposeReport, err error) {
	d := &run{vault: v, request: r}
	d.report = &retention.DisposeReport{
		DryRun: r.DryRun, Clock: shred.Clock, Now: shred.Now, Shred: shred,
		Disposed: []retention.BlockReport{}, Kept: []retention.BlockReport{}, Pending: []retention.PendingFile{},
	}
	for _, k := range shred.Shredded {
		d.report.Current += k.Current
		if id, err := encryption.ParseKeyID(k.DataKey); err == nil && r.DryRun {
			d.assumed = append(d.assumed, id)
		}
	}
	if !d.vault.View().Policy().Retains() {
		return d.report, nil
	}
	if r.DryRun {
		err = d.attempts(ctx)
		d.finish(nil)
		return d.report, err
	}
	pending, unpublished := v.Dispose(func() { err = d.attempts(ctx) })
	if unpublished == nil {
		d.finish(pending)
	}
	return d.report, errors.Join(err, unpublished)
}

func (d *run) attempts(ctx context.Context) error {
	const attempts = 3
	for attempt := 1; ; attempt++ {
		if err := d.attempt(ctx); attempt == attempts || !changed(err) {
			return err
		}
	}
}

// run is one disposal under way.
type run struct {
	vault   *vault.Vault
	request retention.DisposeRequest
	assumed []encryption.KeyID // the data keys that a dry run would have shredded
	clear   bool               // some of the disposed values are not encrypted
	report  *retention.DisposeReport
}

func (d *run) attempt(ctx context.Context) error {
	if err := d.expire(ctx); err != nil {
		return err
	}
	s, err := d.survey(ctx)
	if err != nil {
		return err
	}
	unsealed := "it was not sealed in time; run this again"
	if classes := s.toSeal(); len(classes) > 0 && !d.request.DryRun {
		switch err := d.vault.SealBlocks(ctx, classes); {
		case errors.Is(err, base.ErrNotLeader):
			unsealed = "it is still open, and only the leader of the cluster can seal it; run this on the leader"
		case err != nil:
			return err
		default:
			if s, err = d.survey(ctx); err != nil {
				return err
			}
		}
	}
	free, err := s.sort(d.request.DryRun, unsealed)
	if err != nil {
		return err
	}
	d.report.Now, d.report.Kept = s.now, s.kept
	if len(free) > 0 && !d.request.DryRun && s.view.Policy().Prunes() {
		d.isolateFacts(ctx)
		defer d.isolateFacts(ctx)
	}
	for batch := range slices.Chunk(free, maxBlocks) {
		var seq uint64
		if !d.request.DryRun {
			if seq, err = d.commit(ctx, batch); err != nil {
				return err
			}
		}
		for _, b := range batch {
			b.report.Seq, d.clear = seq, d.clear || b.clear
			d.report.Disposed, d.report.Current = append(d.report.Disposed, b.report), d.report.Current+b.current
		}
	}
	return nil
}

// isolateFacts ends the open block of the default class. The facts of a disposal keep their block for good, and small values
// in the same block could never be pruned. If it fails, they only stay.
func (d *run) isolateFacts(ctx context.Context) {
	_ = d.vault.SealBlocks(ctx, []string{d.vault.Ledger().Genesis.Class})
}

func (d *run) commit(ctx context.Context, blocks []*surveyed) (uint64, error) {
	note, err := retain.Note{Reason: d.request.Reason}.Encode()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	tx, asJSON := &vault.Tx{Actor: d.request.Actor, Sign: d.request.Sign}, vault.PutOptions{Type: "application/json"}
	tx.AllowFacts()
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DisposalKey), vault.Bytes(note), asJSON)
	for _, b := range blocks {
		tx.Put([]byte(retain.DisposeKey(b.Block.ID)), vault.Bytes(b.Disposal.Encode()), asJSON)
	}
	receipt, err := d.vault.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	return receipt.Seq, nil
}

// finish completes the report. pending are the files that could not be removed, those of earlier runs included.
func (d *run) finish(pending map[string]error) {
	for _, file := range slices.Sorted(maps.Keys(pending)) {
		p := retention.PendingFile{File: file, Protected: errors.Is(pending[file], fs.ErrPermission)}
		advice := "fix that and run this again"
		if p.Protected {
			advice = `stop the store's server, run "chattr -i" on the file as root if it is immutable, and run "graven dispose --store DIR" as the store's owner; ` +
				`for a replicated tenant or a cluster node, run "graven --store DIR serve --cluster TICKET" instead until it has applied a write, ` +
				`on one machine at a time (see "Limits" in "graven manual tenants")`
		}
		p.Text = fmt.Sprintf("it could not be removed: %v; %s", pending[file], advice)
		d.report.Pending = append(d.report.Pending, p)
	}
	for _, b := range d.report.Disposed {
		if id, _ := record.ParseID(b.Block); pending[block.SealedFile(id)] == nil {
			d.report.Freed += b.Bytes
		}
	}
	if d.clear {
		d.report.Shred.Warnings = append(d.report.Shred.Warnings, d.vault.Remains()...)
	}
}
