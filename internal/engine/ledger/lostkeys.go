package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// WritesOff reports whether the vault can have write-offs.
func (w *View) WritesOff() bool { return slices.Contains(w.policy.Features, retain.WriteOffFeature) }

// Key is [datakeys.Ring.Key], and explains a key that is gone by what this ledger says.
func (k *DataKeys) Key(id encryption.KeyID) (*encryption.DataKey, error) {
	if key := k.Cached(id); key != nil {
		return key, nil
	}
	if lost, err := k.Lost(id); err != nil || lost != nil { // first, so that a scan does not ask all nodes for each row
		return nil, cmp.Or[error](err, lost)
	}
	key, err := k.Ring.Key(id)
	if erased, is := errors.AsType[*retention.ErasedError](err); is {
		erased.Unrecorded = erased.Time.IsZero()
		if erased.Unrecorded {
			err = cmp.Or(k.Losses().JudgeMark(id), err)
		}
	} else if errors.Is(err, retention.ErrNoKey) && !errors.Is(err, base.ErrReadOnly) && !errors.Is(err, base.ErrDamaged) {
		if k.ledger.inCluster() && !k.ledger.owner.Replica() { // it reads a node's files, and has asked no other node
			return nil, fmt.Errorf("%w (this node may not have received it yet; ask its cluster with --server)", err)
		}
		err = errreason.KeyringIncomplete.Errorf(`%w ("%w", or "%w" if no backup has the key)`, err, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"), notice.Run("graven keyring write-off --reason TEXT"))
	}
	return key, err
}

// Lost returns the write-off of a data key that has been neither restored nor shredded since, or nil.
func (k *DataKeys) Lost(id encryption.KeyID) (*retention.ErasedError, error) {
	lost, err := k.gone(retention.LostKey, id)
	if err != nil || lost == nil {
		return nil, err
	}
	if erased, err := k.shredded(id); err != nil || erased != nil {
		return nil, err
	}
	if back, err := k.ledger.Dir.Exists(datakeys.BatchOf(id).Path()); err != nil || back {
		return nil, err
	}
	return lost, nil
}

// gone returns the record of the fact [retain.GoneKey], or nil.
func (k *DataKeys) gone(loss retention.Loss, id encryption.KeyID) (*retention.ErasedError, error) {
	w := k.ledger.View()
	if loss != "" && !w.WritesOff() {
		return nil, nil
	}
	f, err := w.Facts().Fact(retain.GoneKey(loss, id.String()))
	if err != nil || f.Seq == 0 {
		return nil, err
	}
	at, err := retain.TimeOf(w.Facts(), f.Seq)
	return &retention.ErasedError{Seq: f.Seq, Time: at, DataKey: id.String(), Lost: loss}, err
}

// FormerPseudonyms returns those of a subject under the keys for pseudonyms that were written off and have been
// restored. lostAt is the newest write-off of such a key that is still lost, or 0.
func (k *DataKeys) FormerPseudonyms(subject string) (former []string, lostAt uint64, err error) {
	w, newest := k.ledger.View(), true
	if !w.WritesOff() {
		return nil, 0, nil
	}
	for f, err := range w.Facts().History(retain.PseudonymKey) {
		if err != nil {
			return nil, 0, err
		}
		if newest {
			newest = false
			continue
		}
		id, err := retain.PseudonymKeyOf(w.Facts(), f)
		if err != nil {
			return nil, 0, err
		}
		pseudonym, err := k.pseudonymUnder(id, subject)
		switch lost, is := errors.AsType[*retention.ErasedError](err); {
		case is:
			lostAt = max(lostAt, lost.Seq)
		case err != nil:
			return nil, 0, err
		default:
			former = append(former, pseudonym)
		}
	}
	return former, lostAt, nil
}
