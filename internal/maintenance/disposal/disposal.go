// Package disposal frees the disk space of values that are shredded, expired or pruned (docs/format.md §28 and §52).
//
// # Model
//
// [Run] finds the blocks that hold a due value (find.go), reads their records (read.go), and makes a plan: the versions that
// S3 is to hide, and the blocks whose values may all go. A dry run ends there. Otherwise it records one fact for each
// block, except for those that other writes overtake. The vault applies the rule of package [retain] to these facts, so a
// mistake here cannot destroy anything. Every copy of the vault removes a block when it publishes a checkpoint over the fact.
//
// [Destroy] plans for the blocks of some versions instead, and commits all of them at once (destroy.go).
//
// Indexes only propose the records to read. A memo tells the next disposal why blocks stayed (memory.go).
//
// # Invariants
//
//   - Only whole sealed blocks go. No block is ever rewritten, but its survivors may be moved into copies.
//   - The newest version of a key outside the users' key space stays, such as a live SQL row, unless it is pruned.
package disposal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/fsx"
)

// Run disposes of a vault's blocks. shred is the report on the expired data keys, which the caller has shredded first.
func Run(ctx context.Context, v *vault.Vault, r retention.DisposeRequest, shred *retention.Report) (_ *retention.DisposeReport, err error) {
	d := newRun(v, r, shred)
	for _, k := range shred.Shredded {
		d.report.Current += k.Current
		if id, err := encryption.ParseKeyID(k.DataKey); err == nil && r.DryRun {
			d.assumed = append(d.assumed, id)
		}
	}
	if !d.vault.View().Policy().Retains() {
		return d.report, nil
	}
	err = d.carryOut(func() error { return d.dispose(ctx) })
	if slices.ContainsFunc(d.gone, func(b *surveyed) bool { return b.readable }) {
		shred.Warnings = append(shred.Warnings, notice.Disposal.Each(v.Remains())...)
	}
	return d.report, err
}

func newRun(v *vault.Vault, r retention.DisposeRequest, shred *retention.Report) *run {
	return &run{vault: v, request: r, report: &retention.DisposeReport{
		DryRun: r.DryRun, Clock: shred.Clock, Now: shred.Now, Shred: shred, Places: slices.Clone(shred.Places),
		Disposed: []retention.BlockReport{}, Kept: []retention.BlockReport{}, Pending: []retention.PendingFile{},
	}}
}

// carryOut calls dispose, has the files of its blocks removed, and completes the report.
func (d *run) carryOut(dispose func() error) (err error) {
	if d.request.DryRun {
		err = dispose()
		d.finish(nil)
		d.foreseeRefusal()
		d.foreseeFullDisk()
		return err
	}
	if err := d.vault.CheckHoldsConfirmed(); err != nil { // before a block is sealed, or a lifecycle rule deletes an object
		return err
	}
	pending, unpublished := d.vault.Dispose(func() { err = dispose() })
	if unpublished == nil {
		d.finish(pending)
	}
	if unpublished == nil && d.saveMemo != nil {
		d.saveMemo()
	}
	return errors.Join(err, unpublished)
}

// run is one disposal under way.
type run struct {
	vault   *vault.Vault
	request retention.DisposeRequest
	assumed []encryption.KeyID // the data keys that a dry run would have shredded
	gone    []*surveyed        // the blocks that it disposed of
	report  *retention.DisposeReport
	search  *ledger.Search // of the plan
	// saveMemo is nil until the plan is made. It is called last, so that it takes no space from the disposal.
	saveMemo func()
}

func (d *run) closeSearch() {
	if d.search != nil {
		d.search.Close()
	}
}

func (d *run) dispose(ctx context.Context) error {
	defer d.closeSearch()
	p, err := d.plan(ctx)
	if err != nil {
		return err
	}
	if !d.request.DryRun {
		err = d.execute(ctx, p)
	}
	p.describe(d.report)
	d.gone = p.free
	return err
}

// foreseeRefusal corrects the report of a dry run if the disk would not let the blocks go.
func (d *run) foreseeRefusal() {
	disk, guarded := fsx.As[fsx.Guarded](d.vault.Ledger().Host.Disk)
	if !guarded || len(d.gone) == 0 {
		return
	}
	if err := disk.MayDispose(); err != nil {
		d.report.Freed = 0
		d.report.Shred.Warnings = append(d.report.Shred.Warnings, notice.Disposal.Sprintf("the values would become unreadable, but their blocks would stay on the disk: %v", err))
	}
}

// finish completes the report. pending are the files that could not be removed, those of earlier runs included.
func (d *run) finish(pending map[string]error) {
	for _, file := range slices.Sorted(maps.Keys(pending)) {
		p := retention.PendingFile{File: file, Protected: errors.Is(pending[file], fs.ErrPermission)}
		advice := "fix that and run this again"
		if p.Protected {
			advice = `if the file is immutable and the store is not served as a tenant, run "chattr -i" on it as root; then run this again`
		}
		p.Text = fmt.Sprintf("it could not be removed: %v; %s", pending[file], advice)
		d.report.Pending = append(d.report.Pending, p)
	}
	d.report.Freed = freedBy(d.gone, pending)
	if !d.request.DryRun {
		d.report.Pending = append(d.report.Pending, d.setAside()...)
	}
}

// setAside returns the damaged copies of disposed blocks that a repair has kept. Only a person may delete those.
func (d *run) setAside() (files []retention.PendingFile) {
	l := d.vault.Ledger()
	kept, _ := l.Dir.ReadDir(vaultdir.CutFolder) // Vault.Remains reports a failure
	for _, e := range kept {
		hex, _, isBlock := strings.Cut(e.Name, ".blk-")
		if f, err := l.FactsBefore(l.View().Size()).Fact(retain.DisposePrefix + hex); isBlock && (err != nil || f.Seq != 0) {
			files = append(files, retention.PendingFile{
				File: vaultdir.CutFolder + "/" + e.Name, Text: "a repair has kept this damaged copy of a disposed block; delete it from the vault's folder",
			})
		}
	}
	return files
}
