package vault

import (
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
)

var onlyReading = notice.OnlyReading.Of("it was opened for reading")

// openReading loads what is there and changes nothing. Beside a writer, or
// after an unclean end that could not be recovered, it stops at the published
// checkpoint: all below it is synced and can no longer change.
func (r *recovery) openReading(alone bool) error {
	r.ledger.ReadOnly = onlyReading
	if _, err := r.ledger.Dir.Stat(vaultdir.LogKey); errors.Is(err, fs.ErrNotExist) && r.ledger.Options.Signer == nil {
		r.ledger.ReadOnly = vaultdir.NoSigner
	}
	if size, marked, err := vaultdir.ReadRestored(r.ledger.Dir); err != nil {
		return err
	} else if marked {
		r.ledger.ReadOnly = vaultdir.RestoredWhy(size)
	}
	if r.vault.mirror != "" {
		r.ledger.ReadOnly = notice.Of(onlySynced(r.vault.mirror))
	}
	head, note, err := vaultdir.ReadCheckpoint(r.ledger.Dir)
	if r.vault.mirror != "" && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the mirror's checkpoint is missing; run graven sync again, or run %w if an earlier sync had finished", base.ErrUnfinished, notice.Run("graven rebuild"))
	}
	why := r.lapse
	if why.Text == "" {
		why = r.ledger.ReadOnly
	}
	if errors.Is(err, fs.ErrNotExist) && why.Kind != notice.OnlyReading {
		return fmt.Errorf("%w; no command can write to this vault now: %w", err, why)
	}
	if err != nil {
		return err
	}
	// After a clean end nothing may stand behind the checkpoint, or it is an older one.
	limit, until := head.Size, head.Size
	if n, clean := vaultdir.ReadClean(r.ledger.Dir); alone && clean {
		if err := errors.Join(vaultdir.Agree(n, head), vaultdir.WALWithin(r.ledger.Dir, r.ledger.Genesis, &r.ledger.Options, n)); err != nil {
			return err
		}
		until = base.NoLimit
	} else if alone && r.vault.mirror != "" {
		r.ledger.Note("a sync of this mirror did not finish; only records up to the published checkpoint are read")
	} else if alone {
		why := notice.Of("the vault was not closed cleanly")
		if r.lapse.Text != "" {
			why, r.ledger.ReadOnly = r.lapse, r.lapse
		}
		r.ledger.Note("%s; only records up to the published checkpoint are read", why)
	}
	r.ledger.Startup.Longer = until != base.NoLimit
	if err := r.ledger.OpenDerived(limit); err != nil {
		return err
	}
	s, tail, err := r.ledger.Scan(until)
	if err == nil && until == base.NoLimit {
		err = errors.Join(endsAt(limit, s, tail), r.ledger.WasNoLonger(s))
	}
	if err != nil {
		return err
	}
	if s.Size != limit || s.Next != limit {
		return fmt.Errorf("%w: the log holds %d records up to its last commit, but the published checkpoint has size %d", base.ErrDamaged, s.Size, head.Size)
	}
	if root := s.Tree.Root(); root != head.Root {
		return fmt.Errorf("%w: the first %d records of the log have root %v, the published checkpoint says %v", base.ErrDamaged, limit, root, head.Root)
	}
	if s, err = r.ledger.LoadOrStartOver(s, false, r); err != nil {
		return err
	}
	own, both, err := r.ledger.SplitNote(note)
	if err != nil {
		return err
	}
	if until == base.NoLimit {
		r.ledger.FindMissing()
	}
	if vkeys := r.ledger.Tip.Authority.Vkeys; len(vkeys) > 1 && !vaultdir.SignedBy(note, vkeys[1]) {
		r.ledger.Note("checkpoint: %s", vaultdir.NotCosigned)
	}
	r.vault.publisher.published.Store(head.Size)
	r.ledger.Current.Store(r.ledger.ViewAt(&r.ledger.Tip, s.Commit, ledger.SignedCheckpoint{Head: head, Note: own, Both: both}))
	return nil
}
