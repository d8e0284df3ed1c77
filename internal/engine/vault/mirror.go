package vault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
)

// ShownView is the view of a mirror that is followed, under its published checkpoint. It is nil unless
// the log ends with that one.
func (v *Vault) ShownView() *ledger.View {
	note, err := vaultdir.ReadNote(v.ledger.Dir)
	if err != nil {
		return nil
	}
	view, err := v.ViewUnder(note)
	if err != nil {
		return nil
	}
	return view
}

// NewFront is what readers of this process get of a mirror that is followed: a vault that refuses
// writes, over the same rooms, whose view is that of the published checkpoint. In the middle of a
// sync the first one is that of a reader of the folder, which is closed with the front.
func (v *Vault) NewFront(view *ledger.View, early *Vault) *Vault {
	f := &Vault{mirror: v.mirror, front: true, early: early, newTask: v.newTask, damage: v.damage}
	f.attach(v.ledger.Share(onlySynced(v.mirror), owner{f}))
	if early != nil {
		f.ledger.Notes.Found = early.ledger.Notes.Found
	}
	f.Present(view)
	f.start()
	return f
}

// onlySynced says why a mirror cannot be written.
func onlySynced(of string) string {
	return "the vault is a mirror of " + of + "; only graven sync can add to it"
}

// Present moves a front to a view that was published.
func (v *Vault) Present(view *ledger.View) {
	v.ledger.Current.Store(view)
	v.publisher.published.Store(view.Size())
	v.grown.ring()
}

// ViewUnder is the newest view of a mirror under a checkpoint of its source, which the key must
// have signed that is in force there.
func (v *Vault) ViewUnder(note []byte) (*ledger.View, error) {
	view := v.View()
	head, err := view.Authority().Open(note)
	if err != nil {
		return nil, err
	}
	if head != view.Head() {
		return nil, fmt.Errorf("%w: the mirror has %d records with root %v, the checkpoint says %d and %v", base.ErrDamaged, view.Head().Size, view.Head().Root, head.Size, head.Root)
	}
	own, both, err := v.ledger.SplitNote(note)
	return view.WithNotes(own, both), err
}

// showAgain publishes the checkpoint that the last sync went to, if the mirror got so far
// and has lost its own.
func (p *publisher) showAgain() error {
	if exists, err := p.ledger.Dir.Exists("checkpoint"); exists || err != nil {
		return err
	}
	note, err := p.ledger.Dir.ReadFile(vaultdir.IncomingFile, vaultdir.MaxCheckpoint)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it never had one
	}
	if err != nil {
		return err
	}
	head, err := vaultdir.OpenNote(note, p.ledger.View().Authority().Vkeys...)
	ctx, stop := context.WithTimeout(context.Background(), ledger.OpenPatience)
	defer stop()
	if err != nil || head.Size > p.ledger.Tip.Next || p.ledger.ConfirmDisposals() != nil || p.ledger.View().HoldsLarge(ctx, 0, head.Size) != nil {
		return nil // the next sync brings a good one
	}
	p.ledger.Made("checkpoint", "the file was missing")
	return p.show(head, note)
}

// show publishes a checkpoint of the source over records that the mirror has,
// durably. From here on readers see them.
func (p *publisher) show(head proof.Checkpoint, note []byte) error {
	if err := p.Settle(); err != nil {
		return err
	}
	root, err := p.ledger.RootAt(head.Size)
	if err != nil {
		return err
	}
	if root != head.Root {
		return fmt.Errorf("%w: the mirror's root at size %d is %v, the checkpoint says %v", base.ErrDamaged, head.Size, root, head.Root)
	}
	if err := p.announce(p.ledger.View().Authority(), note); err != nil {
		return p.behind("publishing the source's checkpoint", err)
	}
	p.shown = head.Size
	if err := p.dropSealed(p.shown); err != nil {
		return p.behind("finishing a sealed block", err)
	}
	p.ledger.FinishDisposals(p.shown)
	return nil
}

// The methods from here on are for a sync, on a mirror that was opened with [Config.Following].

// Follow applies groups that the source has written, as many as become durable together. It returns how many.
func (v *Vault) Follow(ctx context.Context, groups []*logscan.Group, from Origin) (int, Moved, error) {
	f := &follower{v: v, from: from}
	n, err := f.apply(ctx, groups...)
	return n, f.move, err
}

// Shown is the size of the source's checkpoint that the mirror has published.
func (v *Vault) Shown() uint64 { return v.publisher.shown }

// Show publishes a checkpoint of the source, once the mirror holds all that it covers.
func (v *Vault) Show(head proof.Checkpoint, note []byte) error {
	if err := v.publisher.show(head, note); err != nil {
		return err
	}
	v.committer.tryWipe()
	return nil
}

// Announce brings the files of keys and authority in step with the published checkpoint.
func (v *Vault) Announce(a *rules.Authority) error { return v.publisher.announce(a, nil) }

// Behind judges the error of a write that follows the records. A full disk passes; anything else poisons the vault.
func (v *Vault) Behind(doing string, err error) error { return v.publisher.behind(doing, err) }
