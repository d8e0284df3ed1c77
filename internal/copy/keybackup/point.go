package keybackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
)

const (
	// retryEvery is the longest pause after a failure.
	retryEvery = 10 * time.Second
	// leaderWithin is how long a node leaves a shred to the vault's leader, whose folder may be another than its own.
	leaderWithin = 5 * time.Second
)

// followed is an open vault while this node leads it, or while it does not.
type followed struct {
	*saver
	public  *vault.Vault
	store   archive.Store // of the vault; may be nil
	options *FollowOptions
	leads   bool

	tried     time.Time
	urgent    [2]uint64         // the newest shred and authority at that time
	waiting   time.Time         // since when the leader has not carried out a shred
	kept      recovery.Progress // in the vault's folder
	told      recovery.Note     // in the place, or tried since the last round
	unmounted bool              // the last round found the place without its disk
	progress
	shown progress // for the metrics and the status
}

type progress struct {
	point     recovery.Note
	failure   string // of the last round
	failures  uint64
	succeeded time.Time
	report    recovery.Progress // also has what earlier runs achieved
}

func newFollowed(v *vault.Vault, o *FollowOptions, leads bool) *followed {
	t := &followed{saver: newSaver(v, o.Place, o.Recipients), public: v, options: o, leads: leads}
	t.report = o.resume(v)
	t.continuous, t.every, t.point = true, o.Every, t.report.Note
	t.shown = t.progress
	return t
}

func (t *followed) step(ctx context.Context, size uint64, archived archiveResult) {
	switch {
	case t.options.InArchive && size == 0 && archived.size == 0: // the folder may be missing, or that of another store
		if t.point.HeldBack = archived.failure; archived.damaged {
			t.point.Size = 0
		}
	case t.leads:
		if t.isDue() || size > t.state.Keys.Size {
			t.record(ctx, t.saveIfMounted(ctx))
			t.told = recovery.Note{}
		}
		t.advance(ctx, archived)
	case t.isDue():
		t.record(ctx, t.observe(ctx))
		t.point.HeldBack = cmp.Or(t.failure, t.point.HeldBack)
	}
	if sameDisk := t.options.ArchiveSameDisk; sameDisk != nil {
		t.point.Filled, t.point.ArchiveSameDisk = t.point.Filled || archived.size > 0, sameDisk()
	}
	t.keepReport(archived)
}

// isDue reports whether the place must be asked now.
func (t *followed) isDue() bool {
	w, before, pause := t.v.View(), t.urgent, t.options.Every
	shred, _ := lastShred(w, w.Size()) // the round reports an unreadable ledger
	switch t.urgent = [2]uint64{shred, w.Authority().Number}; {
	case t.failure == "" && !t.waiting.IsZero():
		pause = 0
	case t.failure != "", t.saved.Waiting, !t.leads && t.point.Size < w.Size():
		pause = min(pause, retryEvery)
	}
	return t.urgent != before || time.Since(t.tried) >= pause
}

// record counts the result of a round. It logs a failure once, and its end.
func (t *followed) record(ctx context.Context, err error) {
	if errors.Is(ctx.Err(), context.Canceled) || t.public.Removed() {
		return
	}
	log, failure := t.options.Logger.With("vault", t.v.Name()), ""
	if t.tried = time.Now(); err == nil {
		t.succeeded = t.tried
	} else {
		t.failures, failure = t.failures+1, err.Error()
	}
	t.noteSite(ctx)
	if t.saved.Repaired > 0 && err == nil {
		log.Warn("the key backup had lost files, which were written again; check that the right disk or bucket is in use", "place", t.place.String(), "files", t.saved.Repaired)
	}
	if t.saved.DroppedRecoveryKey {
		log.Info(DroppedKeyNote, "place", t.place.String())
	}
	switch {
	case failure == t.failure:
	case err != nil:
		log.Error("the key backup failed", "err", err)
	default:
		log.Info("the key backup works again")
	}
	t.failure, t.saved.Repaired, t.saved.DroppedRecoveryKey = failure, 0, false
}

// advance moves the recovery point to the archive's size if the keys for it are saved, and tells the other nodes.
func (t *followed) advance(ctx context.Context, archived archiveResult) {
	w, p := t.v.View(), &t.point
	if t.restarted {
		p.Size, t.restarted = 0, false
	}
	if t.state.Archive == p.Archive && t.state.Point.Size > p.Size && t.state.Point.in(w) { // from the last leader
		p.Size = t.state.Point.Size
	}
	authority := w.Authority()
	for authority.Before != nil && authority.Seq >= archived.size {
		authority = authority.Before
	}
	if t.failure == "" && archived.size <= t.state.Keys.Size && t.signed[authority.Number] {
		p.Size = max(p.Size, archived.size)
	}
	// A folder keeps no earlier backup, so it is of no use with a rotation whose keys are not saved.
	folderIsAhead := t.options.ArchiveSameDisk != nil && archived.size > p.Size
	unsavedRotation := folderIsAhead && authority.Before != nil && authority.Seq >= p.Size && !t.signed[authority.Number]
	if t.lacking || t.unmounted || archived.damaged || unsavedRotation {
		p.Size = 0
	}
	if p.HeldBack = cmp.Or(t.failure, archived.failure); p.Archive == "" {
		p.HeldBack = cmp.Or(t.failure, "the keys are saved, but the server has no --archive for the ledger")
	}
	if st := t.state; t.told == *p || st.ID == "" || st.Point.Size == p.Size && st.Archive == p.Archive && st.HeldBack == p.HeldBack {
		return
	}
	t.told = *p
	var at position
	var err error
	if p.Size > 0 {
		at, err = positionOf(w, p.Size)
	}
	if err == nil {
		err = t.changeState(ctx, func(st *state) { st.Point, st.Archive, st.HeldBack = at, p.Archive, p.HeldBack })
	}
	if err != nil && t.failure == "" {
		t.record(ctx, fmt.Errorf("key backup %v: %w", t.place, err))
	}
}

// observe learns from the place what the leader has saved.
func (t *followed) observe(ctx context.Context) error {
	f, err := t.read(ctx, datakeys.KeyBackupState)
	if err != nil {
		return fmt.Errorf("key backup %v: %w", t.place, err)
	}
	w, st := t.v.View(), stateOf(f)
	if st.ID == "" {
		t.waiting, t.point.Size = time.Time{}, 0
		t.point.HeldBack = fmt.Sprintf("the vault's leader has saved no keys in %v; all nodes need the same --key-backup", t.place)
		return nil
	}
	t.followReplacement(st)
	if t.point.HeldBack = st.HeldBack; st.Archive == t.point.Archive && (st.Point.Size == 0 || st.Point.in(w)) {
		t.point.Size = st.Point.Size
	}
	switch err := cmp.Or(t.followOwner(ctx), t.note(w, st)); {
	case err != nil:
		return err
	case !t.shredPending(w), t.noted().Shared:
		t.waiting = time.Time{}
	case t.waiting.IsZero() || st.Shreds != t.state.Shreds:
		t.waiting, t.state.Shreds = time.Now(), st.Shreds
	case time.Since(t.waiting) >= leaderWithin:
		return t.save(ctx)
	}
	return nil
}

// shredPending reports whether the place may still have a shredded key.
func (t *followed) shredPending(w *ledger.View) bool {
	shred, err := lastShred(w, w.Size())
	noted := t.noted()
	return err != nil || noted.ID != "" && noted.Shredded < shred
}

// shredPendingElsewhere reports the same of the backups that have vanished from the place, and are not forgotten.
func (t *followed) shredPendingElsewhere(w *ledger.View) bool {
	shred, err := lastShred(w, w.Size())
	return err != nil || slices.ContainsFunc(t.keys.Copies(), func(c datakeys.Copy) bool {
		return c.Name == t.place.String()+"#"+c.ID && c.Shredded < shred
	})
}
