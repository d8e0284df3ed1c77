package keybackup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/retain"
)

// Saved describes a backup of one vault's keys.
type Saved struct {
	Size        uint64       `json:"size"`  // the records whose keys it has
	Files       int          `json:"files"` // of data keys
	SigningKeys []SigningKey `json:"signingKeys"`
	// Repaired counts the files that were damaged, or that had vanished.
	Repaired int `json:"repaired,omitempty"`
	// PutBack says that some of those had lost keys to a shred that this ledger lacks.
	PutBack bool `json:"putBack,omitempty"`
	// DroppedRecoveryKey says that the replacement of a recovery key is complete.
	DroppedRecoveryKey bool `json:"droppedRecoveryKey,omitempty"`
	// Waiting says that an earlier recovery key stays until the store's other vaults have the new one. Save again then.
	Waiting bool `json:"-"`
	// Sole says that no other copy of the vault claims the backup. It is also set for a mirror, which claims none.
	Sole bool `json:"-"`
}

// DroppedKeyNote explains [Saved.DroppedRecoveryKey].
const DroppedKeyNote = "the recovery key is replaced, and the earlier one no longer opens the key backup"

// Save brings the backup of a vault's keys up to date, and compares every file. Another process may be writing the vault.
// If some keys cannot be saved, it saves the others and returns an error.
func Save(ctx context.Context, v *vault.Vault, place Place, to Recipients) (Saved, error) {
	s := newSaver(v, place, to)
	err := s.save(ctx)
	if err == nil {
		_ = recovery.NoteKeysSaved(v) // in a read-only store, the status shows an earlier backup
	}
	return s.saved, err
}

// Warnings returns what the last backup to a place, or restore from it, has left for an operator to do.
func Warnings(v *vault.Vault, place string) []notice.Notice {
	return v.Ledger().DataKeys.Copy(place).Warnings()
}

// saver saves one open vault. After its first round it looks only at what has changed, and at a sample of the rest.
type saver struct {
	vaultFiles
	v          *vault.Vault
	keys       *ledger.DataKeys
	wanted     Recipients
	to         Recipients // of this round; also the earlier keys while they are replaced
	unreadable error      // why this round must leave intact files with their recovery keys
	continuous bool
	every      time.Duration // the longest pause of a continuous saver

	rights       datakeys.Rights // of this round
	watchedUntil time.Time       // see [datakeys.Request.Watching]

	saved   Saved
	state   state           // as this saver last wrote it
	text    string          // the same, encoded
	covered position        // what the vault was last told
	signed  map[uint64]bool // the authorities whose keys it has saved
	// lacking says that a key is unsaved which an earlier recovery point may need.
	lacking bool
	// restarted says that the backup has begun again, without the signing keys of earlier authorities.
	restarted bool
	batchProgress
}

func newSaver(v *vault.Vault, place Place, to Recipients) *saver {
	return &saver{vaultFiles: vaultFiles{place, v.ID().String()}, v: v, keys: v.Ledger().DataKeys, wanted: to, to: to, signed: map[uint64]bool{}}
}

func (s *saver) save(ctx context.Context) error {
	if err := s.saveAndReplace(ctx); err != nil {
		return fmt.Errorf("key backup %v: %w", s.place, err)
	}
	return nil
}

// round saves the keys of a view, at which the keyring had some number of files.
func (s *saver) round(ctx context.Context, w *ledger.View, files int) error {
	found, err := s.saveBatches(ctx, w, files)
	if err != nil {
		return err
	}
	problem := cmp.Or(s.saveSigningKeys(ctx, w), found.problem, s.saveStoreKey(ctx), s.unreadable)
	s.lacking = found.problem != nil && (s.lacking || found.full)
	now := position{w.Size(), w.Head().Root.String()}
	// A crash before this write leaves files that the state does not claim yet.
	if err := s.changeState(ctx, func(st *state) {
		if s.rights.Outlived { // the checkpoint of a test copy would make a complete restore look like a loss
			delete(st.Checkpoints, w.Head().Origin)
		}
		st.see(w)
		if s.rights.Sole { // whoever claimed to continue this origin was a test copy
			delete(st.Ended, w.Head().Origin)
		}
		if st.Name = s.v.Name(); !found.unshredded {
			st.Shreds = now
		}
		if problem == nil {
			st.Keys, st.Files, st.Recipients = now, files, s.to.ids
		}
	}); err != nil {
		return err
	}
	s.saved.Size, s.saved.Files = s.state.Keys.Size, s.state.Files
	if found.withheld && !s.continuous { // a server has a warning instead, and its recovery point advances
		problem = cmp.Or(problem, datakeys.Withheld.Err())
	}
	return errors.Join(problem, s.note(w, s.state))
}

// begin makes sure that the place has a state, and that the vault knows of the place. It returns the state that it found.
func (s *saver) begin(ctx context.Context) (found state, _ error) {
	var id string
	if err := s.update(ctx, datakeys.KeyBackupState, func(f *file) error {
		found = stateOf(*f)
		if id = found.ID; id == "" || f.line != s.text {
			s.done = 0
		}
		if id != "" {
			s.text = f.line
			return nil
		}
		_, exists, err := s.list(ctx)
		if err != nil {
			return err
		}
		if id = s.noted().ID; id != "" || exists || s.text != "" {
			s.saved.Repaired++
		}
		if id == "" || !exists {
			id, s.restarted = strings.ToLower(rand.Text()[:8]), true
			s.state.Point = position{}
			clear(s.signed)
		}
		return s.put(f, state{ID: id, Name: s.v.Name(), Recipients: s.wanted.ids, Checkpoints: s.state.Checkpoints, Ended: s.state.Ended})
	}); err != nil {
		return found, err
	}
	s.state.ID = id
	return found, s.noteCopy(id, s.rights.Note)
}

func (s *saver) put(f *file, st state) error {
	text, err := json.Marshal(st)
	s.text = string(text)
	f.line, f.rest, f.intact = s.text, "", true
	return err
}

// changeState refuses a backup other than the one that the last round began with.
func (s *saver) changeState(ctx context.Context, change func(*state)) error {
	var st state
	err := s.update(ctx, datakeys.KeyBackupState, func(f *file) error {
		if st = stateOf(*f); st.ID == "" || st.ID != s.state.ID {
			return fmt.Errorf("%w: it was emptied or replaced just now; try again", base.ErrBusy)
		}
		if f.line != s.text {
			s.done = 0
		}
		change(&st)
		return s.put(f, st)
	})
	if err == nil {
		s.state = st
	}
	return err
}

// noted returns what the keyring knows of the place.
func (s *saver) noted() datakeys.Copy { return s.keys.Copy(s.place.String()) }

// noteCopy changes that. It creates no keyring folder for a vault that needs none.
func (s *saver) noteCopy(id string, change func(*datakeys.Copy)) error {
	if _, err := s.keys.PseudonymKey(); errors.Is(err, base.ErrNotFound) {
		if batches, err := s.keys.Batches(); len(batches) == 0 { // beside a writer, the keyring can be ahead of the view
			return err
		}
	}
	return s.keys.NoteCopy(s.place.String(), func(c *datakeys.Copy) {
		if c.ID != id {
			*c = datakeys.Copy{ID: id}
			c.Time = s.v.Ledger().Host.Now().UTC()
		}
		c.Continuous, c.InBackup = s.continuous, isInBackup(s.place)
		if change(c); c.Succeeded != "" {
			if me, judged := historyOf(s.v); judged && c.Succeeded == me.Seat.Folder { // a restore to the same path
				c.Succeeded = ""
			}
		}
	})
}

// note tells the vault what a state covers. Positions that its log does not have count for nothing.
func (s *saver) note(w *ledger.View, st state) error {
	ring, err := s.keys.Describe()
	if err != nil {
		return err
	}
	var shredded uint64
	if st.Shreds.in(w) {
		if shredded, err = lastShred(w, st.Shreds.Size); err != nil {
			return err
		}
	}
	covers := st.Keys.in(w)
	if err := s.noteCopy(st.ID, func(c *datakeys.Copy) {
		if st.Shreds.Size <= w.Size() { // otherwise this replica is behind
			c.Shredded = shredded
		}
		if covers {
			c.Files = min(st.Files, ring.Files)
			if st.Keys != s.covered || st.Keys.Size == w.Size() {
				c.Time, s.covered = s.v.Ledger().Host.Now().UTC(), st.Keys
			}
		}
	}); err != nil || !covers || st.Keys.Size <= w.Authority().Seq {
		return err
	}
	return recovery.NoteKeyBackup(s.v, w.Authority().Vkeys)
}

// lastShred returns the newest shred record among the first records of a log, or 0.
func lastShred(w *ledger.View, size uint64) (uint64, error) {
	past, err := w.At(size - 1)
	if err != nil || !w.Policy().Retains() {
		return 0, err
	}
	f, err := past.Facts().Fact(retain.ErasureKey)
	return f.Seq, err
}
