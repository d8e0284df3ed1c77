package datakeys

import (
	"cmp"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record/encryption"
)

// Differences say how a backup's file differs from this keyring after a merge. They are bits.
type Differences uint8

// The differences.
const (
	// Ahead: the backup has a mark that a restore would take.
	Ahead Differences = 1 << iota
	// Lacking: a foreign mark has removed a key, and the writer may not put it back.
	Lacking
	// PutBack: it may. That has happened if the merged text came from the keyring.
	PutBack
	// Withheld: the backup keeps a key that this copy has shredded, because another copy may need it.
	Withheld
	// Spared: the backup keeps a key that a foreign mark has destroyed in this keyring.
	Spared

	// Kept are those for which the result has lines of the replaced file, under that file's key.
	Kept = Withheld | Spared
)

// Has reports whether any of some differences is there.
func (d Differences) Has(some Differences) bool { return d&some != 0 }

// Err says what an operator must do about Lacking, Withheld or Spared. It matches [base.ErrConflict].
func (d Differences) Err() error {
	switch {
	case d.Has(Spared):
		return fmt.Errorf(`%w: the backup has data keys that this keyring has lost without a record; run "%w" with it`, base.ErrConflict, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"))
	case d.Has(Lacking):
		return fmt.Errorf("%w: another copy of this vault has shredded data keys in the backup that this ledger keeps; %w", base.ErrConflict, TakeOverAdvice)
	case d.Has(Withheld):
		return fmt.Errorf("%w: new keys were saved, but shredded keys stay in the backup, because another copy of this vault uses it; %w", base.ErrConflict, TakeOverAdvice)
	}
	return nil
}

// MergeCopy returns a batch's text for a backup, in place of the replaced text. It needs no secret.
func (r *Ring) MergeCopy(id BatchID, text, replaced []byte, rights Rights) ([]byte, Differences, error) {
	b, err := parseBatch(r.Vault, id, text)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %v", base.ErrDamaged, err)
	}
	found, err := r.mergeCopy(b, replaced, rights)
	return b.encode(r.Vault), found, err
}

func (r *Ring) mergeCopy(b *batch, replaced []byte, rights Rights) (all Differences, _ error) {
	own := make([]slot, len(b.slots))
	switch file, err := r.read(r.Dir, b.id); {
	case err == nil:
		copy(own, file.slots)
	case !unusable(err):
		return 0, err
	}
	for i, theirs := range b.slotsIn(replaced) {
		mark, found, err := r.markForCopy(b.id.key(i), own[i], theirs, rights)
		switch {
		case err != nil:
			return 0, err
		case found.Has(Kept):
			b.slots[i] = theirs
		case mark != 0:
			b.slots[i] = slot{shredded: mark}
		}
		all |= found
	}
	return all, nil
}

// markForCopy returns the shred mark that a key gets in a backup, or 0.
func (r *Ring) markForCopy(id encryption.KeyID, own, theirs slot, rights Rights) (uint64, Differences, error) {
	switch shred, err := r.Ledger.ShredRecord(id); {
	case err != nil:
		return 0, 0, err
	case shred != 0 && theirs.hasKey() && shred >= rights.below:
		return 0, Withheld, nil
	case shred != 0:
		return shred, 0, nil
	case own.shredded != 0 && theirs.hasKey():
		return r.passMarkOn(id, own.shredded, rights)
	case theirs.shredded != 0 && own.hasKey():
		return r.meetMark(id, theirs.shredded, rights)
	}
	return cmp.Or(theirs.shredded, own.shredded), 0, nil
}

// passMarkOn is for a mark of this keyring without a record.
func (r *Ring) passMarkOn(id encryption.KeyID, mark uint64, rights Rights) (uint64, Differences, error) {
	switch facts, err := r.markFacts(id, mark); {
	case err != nil:
		return 0, 0, err
	case !facts.Explained():
		return 0, Spared, nil
	case !rights.Sole:
		return 0, Withheld, nil
	}
	return mark, 0, nil
}

// meetMark is for a mark of the backup without a record. One beyond the end of a replica may be from a newer leader.
func (r *Ring) meetMark(id encryption.KeyID, mark uint64, rights Rights) (uint64, Differences, error) {
	switch facts, err := r.markFacts(id, mark); {
	case err != nil:
		return 0, 0, err
	case facts.refusal(&Source{}) == "":
		return mark, Ahead, nil
	case rights.takeOver, rights.Sole && !facts.Later:
		return 0, PutBack, nil
	}
	return mark, Lacking, nil
}
