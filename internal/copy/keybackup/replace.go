package keybackup

// This file replaces the recovery key of a backup. All files are first encrypted to the earlier and the new keys, in
// every vault of the store, and only then to the new ones alone. So one key opens the whole backup at any moment.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/format/notice"
	"graven/internal/format/shellword"
)

// BothKeysAdvice is for a restore that meets files for another recovery key.
const BothKeysAdvice = "if the recovery key was being replaced, repeat the command with both private keys, each after its own --recovery-key"

// ForOneVault returns keys whose replacement does not wait for the store's other vaults.
func (r Recipients) ForOneVault() Recipients {
	r.oneVault = true
	return r
}

// Replacing returns keys that may take the place of those that a backup is encrypted to.
func (r Recipients) Replacing() Recipients {
	r.replacing = true
	return r
}

// includes reports whether the keys have all of some fingerprints.
func (r Recipients) includes(fingerprints string) bool {
	return !slices.ContainsFunc(strings.Split(fingerprints, ","), func(id string) bool { return !strings.Contains(r.ids, id) })
}

// ErrDropsKey refuses to lock out a recovery key unasked.
var ErrDropsKey = fmt.Errorf("%w: a recovery key would be dropped", base.ErrConflict)

// Unfinished is the error of a command that ends with [Saved.Waiting].
func Unfinished(place Place) error {
	return errors.New(recovery.UnfinishedWarning(place.String()))
}

// checkDrop refuses to drop a recovery key of a state, unless the user has asked for that: now, in an unfinished
// replacement, or by replacing the store's own key.
func (s *saver) checkDrop(st state) error {
	noted, command := recovery.RecipientsAt(s.v, s.place.String()), notice.Run("graven keyring backup %s", shellword.Quote(s.place.String()))
	if isInBackup(s.place) {
		command = notice.Run("graven backup %s", shellword.Quote(filepath.Dir(s.place.String())))
		used, err := ParseRecipients([]byte(strings.Join(noted.PublicKeys, "\n")))
		if s.wanted.ofStore && err == nil && (Recipients{ids: used.ids + "," + s.wanted.ids}).includes(st.Recipients) {
			return nil
		}
	}
	if !s.dropsRecoveryKey(st) || s.wanted.replacing || noted.Replacing == s.wanted.ids {
		return nil
	}
	return fmt.Errorf("%w: the backup is encrypted to a key that was not given; name each of its keys with --recovery-key, "+
		"or replace them with: %w", ErrDropsKey, notice.Run("%s --forget-recovery-key --recovery-key PUBLIC_KEY_FILE", command))
}

// saveAndReplace saves the keys, in two rounds if that drops a recovery key. In a read-only store, its notes are left out.
func (s *saver) saveAndReplace(ctx context.Context) error {
	s.saved, s.unreadable = Saved{}, nil
	ring, err := s.keys.Describe()
	if err != nil {
		return err
	}
	w := s.v.View()
	round := func(to Recipients) error {
		if s.to.ids != to.ids {
			s.to, s.done = to, 0
		}
		return s.round(ctx, w, ring.Files)
	}
	if err := s.admit(ctx); err != nil {
		return err
	}
	s.saved.Sole = s.rights.Sole || s.v.Mirror() != ""
	st, err := s.begin(ctx)
	if err != nil {
		return err
	}
	if err := s.checkDrop(st); err != nil {
		return err
	}
	v, place := s.v, s.place.String()
	noted, drops := recovery.RecipientsAt(v, place).With(s.wanted.PublicKeys()), s.dropsRecoveryKey(st)
	if drops {
		noted.Replacing = s.wanted.ids
	}
	_ = recovery.NoteRecipients(v, place, noted)
	if drops {
		if goOn, err := s.prepareReplacement(ctx, st, round); err != nil {
			return fmt.Errorf("%w; the replacement of the recovery key is unfinished, so keep the earlier private key", err)
		} else if !goOn {
			s.saved.Waiting = true
			return nil
		}
	}
	first := s.saved
	s.saved = Saved{Repaired: first.Repaired, PutBack: first.PutBack, Sole: first.Sole}
	if err := round(s.wanted); err != nil {
		return err
	}
	s.saved.DroppedRecoveryKey = noted.Replacing == s.wanted.ids
	_ = recovery.NoteRecipients(v, place, recovery.Recipients{PublicKeys: s.wanted.PublicKeys()})
	return nil
}

// prepareReplacement takes nothing from the earlier keys, and reports whether they may be dropped now.
func (s *saver) prepareReplacement(ctx context.Context, st state, round func(Recipients) error) (bool, error) {
	both, possible := s.withEarlierKeys(st)
	if !possible {
		if s.unreadable = s.readAllKeys(); s.unreadable == nil {
			return true, nil
		}
		if err := round(s.wanted); err != nil { // shreds must still reach the place
			return false, err
		}
		return false, s.unreadable
	}
	if err := round(both); err != nil {
		return false, err
	}
	if waits, err := s.waitsForOtherVaults(ctx); err != nil || waits {
		return false, err
	}
	return true, s.changeState(ctx, func(st *state) { st.Recipients = s.wanted.ids })
}

// withEarlierKeys fails if this machine does not know one of the state's public keys, or if age cannot mix them with
// the wanted ones.
func (s *saver) withEarlierKeys(st state) (_ Recipients, possible bool) {
	texts, known := s.wanted.PublicKeys(), recovery.RecipientsAt(s.v, s.place.String()).With(s.wanted.PublicKeys()).PublicKeys
	for id := range strings.SplitSeq(st.Recipients, ",") {
		i := slices.IndexFunc(known, func(key string) bool { return fingerprint(key) == id })
		if i < 0 {
			return Recipients{}, false
		}
		texts = append(texts, known[i])
	}
	both, err := ParseRecipients([]byte(strings.Join(texts, "\n")))
	return both, err == nil
}

// readAllKeys returns why a key that a restore needs cannot be encrypted anew.
func (s *saver) readAllKeys() error {
	w := s.v.View()
	if s.v.Mirror() != "" { // it has no signing keys, and need not have a keyring
		return s.readBatches(s.keys.Batches())
	}
	for i, vkey := range w.Authority().Vkeys {
		if _, err := privateKey(s.v, i, vkey); err != nil {
			return fmt.Errorf("the %s's signing key: %w", keyFiles[i].role, err)
		}
	}
	return s.readBatches(neededBatches(w))
}

func (s *saver) readBatches(ids []datakeys.BatchID, err error) error {
	for _, id := range ids {
		if _, err := s.export(s.v.View(), id); err != nil {
			return err
		}
	}
	return err
}

// waitsForOtherVaults reports whether another vault of the store still depends on a key that this one would drop.
func (s *saver) waitsForOtherVaults(ctx context.Context) (bool, error) {
	if s.wanted.oneVault {
		return false, nil
	}
	ids, err := recovery.VaultsWithRecipients(s.v)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	for _, id := range ids {
		f, err := vaultFiles{s.place, id}.read(ctx, datakeys.KeyBackupState)
		if err != nil {
			return false, err
		}
		if theirs := stateOf(f).Recipients; s.to.sharesKey(theirs) && !s.wanted.sharesKey(theirs) {
			return true, nil
		}
	}
	return false, nil
}

func (r Recipients) sharesKey(fingerprints string) bool {
	return slices.ContainsFunc(strings.Split(r.ids, ","), func(id string) bool { return strings.Contains(fingerprints, id) })
}

// followReplacement keeps the notes of a node that does not write.
func (s *saver) followReplacement(st state) {
	if st.Recipients == s.wanted.ids {
		_ = recovery.NoteRecipients(s.v, s.place.String(), recovery.Recipients{PublicKeys: s.wanted.PublicKeys()})
	}
}
