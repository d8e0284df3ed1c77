package graven

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"graven/internal/fsx"
	"graven/merkle"
	"graven/record"
)

// recoverFirst lets a reader see what a crash left in the WAL: if no process
// holds the store and the vault was not closed cleanly, it is opened once for
// writing, which recovers it, and closed. It returns that vault, nil if there was none,
// and why it could not recover it.
func (s *Store) recoverFirst(ctx context.Context, name string, dir fsx.Dir) (first *Vault, lapse string, err error) {
	_, err = readVKey(dir, logPub)
	if n, clean := readClean(dir); clean && checkpointSize(dir) == n && err == nil {
		return nil, "", nil
	}
	if err := s.lock.Close(); err != nil {
		return nil, "", err
	}
	s.lock = nil
	o := s.opts
	o.ReadOnly = false
	host := s.host
	host.Close = nil // this store goes on
	rw, err := openStore(ctx, host, o, s.task)
	if err == nil {
		if first, err = rw.Vault(ctx, name); err == nil {
			lapse = first.ledger.readOnly
		}
		err = errors.Join(err, rw.Close())
	}
	// What keeps this process from writing does not keep it from reading what is published.
	if cannotWrite(err) {
		lapse, err = "the vault was not closed cleanly and could not be recovered: "+strings.TrimPrefix(err.Error(), fmt.Sprintf("vault %q: ", name)), nil
	}
	// Also where it failed: a check that follows must know that nobody else writes.
	return first, lapse, errors.Join(err, s.shareLock())
}

// cannotWrite reports whether an error says that this process may not write
// here, which keeps nobody from reading.
func cannotWrite(err error) bool {
	for _, why := range []error{ErrLocked, ErrReadOnly, ErrNoSigner, ErrInvalid, ErrFull, fs.ErrPermission, fsx.ErrReadOnly, fsx.ErrNoSpace} {
		if errors.Is(err, why) {
			return true
		}
	}
	return false
}

const onlyReading = "it was opened for reading"

// openReading loads what is there and changes nothing. Beside a writer, or
// after an unclean end that could not be recovered, it stops at the published
// checkpoint: all below it is synced and can no longer change.
func (r *recovery) openReading(alone bool) error {
	r.ledger.readOnly = onlyReading
	if _, err := r.ledger.dir.Stat(logKey); errors.Is(err, fs.ErrNotExist) && r.ledger.opts.Signer == nil {
		r.ledger.readOnly = noSigner
	}
	if size, marked, err := readRestored(r.ledger.dir); err != nil {
		return err
	} else if marked {
		r.ledger.readOnly = restoredWhy(size)
	}
	if r.vault.mirror != "" {
		r.ledger.readOnly = onlySynced(r.vault.mirror)
	}
	head, note, err := readCheckpoint(r.ledger.dir)
	if r.vault.mirror != "" && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the mirror's checkpoint is missing; run graven sync again, or run graven rebuild if an earlier sync had finished", ErrUnfinished)
	}
	if why := cmp.Or(r.lapse, r.ledger.readOnly); errors.Is(err, fs.ErrNotExist) && why != onlyReading {
		return fmt.Errorf("%w; no command can write to this vault now: %s", err, why)
	}
	if err != nil {
		return err
	}
	// After a clean end nothing may stand behind the checkpoint, or it is an older one.
	limit, until := head.Size, head.Size
	if n, clean := readClean(r.ledger.dir); alone && clean {
		if err := errors.Join(agree(n, head), walWithin(r.ledger.dir, r.ledger.genesis, &r.ledger.opts, n)); err != nil {
			return err
		}
		until = noLimit
	} else if alone && r.vault.mirror != "" {
		r.ledger.note("a sync of this mirror did not finish; only records up to the published checkpoint are read")
	} else if alone {
		why := "the vault was not closed cleanly"
		if r.lapse != "" {
			why, r.ledger.readOnly = r.lapse, r.lapse
		}
		r.ledger.note("%s; only records up to the published checkpoint are read", why)
	}
	r.ledger.startup.longer = until != noLimit
	if err := r.ledger.openDerived(limit); err != nil {
		return err
	}
	s, tail, err := r.ledger.scan(until)
	if err == nil && until == noLimit {
		err = errors.Join(endsAt(limit, s, tail), r.ledger.wasNoLonger(s))
	}
	if err != nil {
		return err
	}
	if s.size != limit || s.next != limit {
		return fmt.Errorf("%w: the log holds %d records up to its last commit, but the published checkpoint has size %d", ErrDamaged, s.size, head.Size)
	}
	if root := s.tree.Root(); root != head.Root {
		return fmt.Errorf("%w: the first %d records of the log have root %v, the published checkpoint says %v", ErrDamaged, limit, root, head.Root)
	}
	if s, err = r.ledger.loadOrStartOver(s, false, r); err != nil {
		return err
	}
	own, both, err := r.ledger.splitNote(note)
	if err != nil {
		return err
	}
	if until == noLimit {
		r.ledger.findMissing()
	}
	if vkeys := r.ledger.tip.authority.vkeys; len(vkeys) > 1 && !signedBy(note, vkeys[1]) {
		r.ledger.note("checkpoint: %s", notCosigned)
	}
	r.vault.publisher.published.Store(head.Size)
	r.ledger.view.Store(r.ledger.viewAt(&r.ledger.tip, s.commit, signedCheckpoint{head: head, note: own, both: both}))
	return nil
}

// findMissing finds what a clean end leaves of derived files and this one, which was
// read just now, does not have.
func (l *Ledger) findMissing() {
	if l.endedRuns() > 0 {
		l.notes.missing = append(l.notes.missing, "index")
	}
	if l.tip.state.Puts() >= l.opts.closePuts {
		l.notes.missing = append(l.notes.missing, "state")
	}
	if _, err := l.dir.Stat("tile"); errors.Is(err, fs.ErrNotExist) && l.tip.next >= merkle.TileWidth {
		l.notes.missing = append(l.notes.missing, "tile")
	}
}

// walWithin refuses a mark of a clean end behind which the WAL holds groups: it
// is an older one. A WAL that cannot be read says nothing.
func walWithin(dir fsx.Dir, g *record.Genesis, o *Options, mark uint64) error {
	w, err := openOwnWAL(dir, g, o, nil)
	if err != nil {
		return nil
	}
	held, err := survey(w)
	if err = errors.Join(err, w.Close()); err == nil && held.next > mark {
		return fmt.Errorf("%w: meta/host/clean says size %d, but the write-ahead log holds records up to %d; the next command that writes recovers them", ErrDamaged, mark, held.next)
	}
	return nil
}
