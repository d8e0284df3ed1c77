package datakeys

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// merge removes from b every key that the ledger has shredded, and those whose marks in another file of the batch it may
// take. It reports whether b has changed.
func (r *Ring) merge(b *batch, other []byte, from *Source) (changed bool, err error) {
	theirs := b.slotsIn(other)
	for i, s := range b.slots {
		id := b.id.key(i)
		erased, err := r.Shredded(id)
		if err != nil {
			return false, err
		}
		if erased != nil {
			s.shredded = erased.Seq
		} else if s.hasKey() && theirs[i].shredded != 0 {
			if s.shredded, err = r.judge(id, theirs[i].shredded, from); err != nil {
				return false, err
			}
		}
		if s.shredded != b.slots[i].shredded {
			b.slots[i], changed = slot{shredded: s.shredded}, true
		}
	}
	return changed, nil
}

// judge returns a mark without a record if it may destroy its key, and otherwise 0.
func (r *Ring) judge(id encryption.KeyID, mark uint64, from *Source) (uint64, error) {
	facts, err := r.markFacts(id, mark)
	if err != nil {
		return 0, err
	}
	if reason := facts.refusal(from); reason != "" {
		from.refuse(id, reason)
		return 0, nil
	}
	r.marksTaken.Add(1)
	return mark, nil
}

// MarksTaken returns a number that changes whenever the keyring gets a shred mark from elsewhere.
func (r *Ring) MarksTaken() uint64 { return r.marksTaken.Load() }

// isForeign reports whether a mark of this keyring has destroyed a key without authority.
func (r *Ring) isForeign(id encryption.KeyID, mark uint64) (bool, error) {
	facts, err := r.markFacts(id, mark)
	return !facts.Explained(), err
}

// TakeMarks takes only the shred marks of a copy of a batch. The copy may be damaged, or under an unknown key.
func (r *Ring) TakeMarks(id BatchID, text []byte, from *Source) error {
	r.files.Lock()
	defer r.files.Unlock()
	own, err := r.read(r.Dir, id)
	if unusable(err) {
		return nil
	} else if err != nil {
		return err
	}
	return r.takeMarks(own, text, from)
}

// TakeShreds takes the shreds of a longer copy of the ledger as marks. The error matches [base.ErrConflict] if any is refused.
func (r *Ring) TakeShreds(of *Ring) error {
	r.files.Lock()
	defer r.files.Unlock()
	batches, err := list(r.Dir)
	if err != nil {
		return err
	}
	var from Source
	for _, id := range batches {
		own, err := r.read(r.Dir, id)
		if err != nil {
			return err
		}
		later := &batch{id, slices.Clone(own.slots)}
		changed, err := of.merge(later, nil, &from)
		if changed {
			err = r.takeMarks(own, later.encode(r.Vault), &from)
		}
		if err != nil {
			return err
		}
	}
	if refused := from.Refused(); refused.Text != "" {
		return fmt.Errorf("%w: the newest backup: %w", base.ErrConflict, refused)
	}
	return nil
}

// Marked returns the keys that a file marks as shredded, or none if it is missing or damaged. It needs no secret.
func (r *Ring) Marked(id BatchID) (keys []encryption.KeyID, _ error) {
	r.files.Lock()
	defer r.files.Unlock()
	b, err := r.read(r.Dir, id)
	if unusable(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for i, s := range b.slots {
		if s.shredded != 0 {
			keys = append(keys, id.key(i))
		}
	}
	return keys, nil
}

// takeMarks leaves the keyring's own file durable, with the marks of another.
func (r *Ring) takeMarks(own *batch, other []byte, from *Source) error {
	changed, err := r.merge(own, other, from)
	if err != nil {
		return err
	}
	if !changed {
		return r.Dir.Sync(own.id.file())
	}
	return r.write(own)
}

// uncache drops the shredded keys of a batch from memory.
func (r *Ring) uncache(b *batch) {
	r.cacheMu.Lock()
	defer r.cacheMu.Unlock()
	for i, s := range b.slots {
		if s.shredded != 0 {
			delete(r.cache, b.id.key(i))
		}
	}
}

// RenewMaster gives a keyring whose master file is lost or damaged a new one. The caller then imports the batches in
// coming, which must include all that the keyring has.
func (r *Ring) RenewMaster(coming map[BatchID]bool) error {
	r.files.Lock()
	defer r.files.Unlock()
	_, err := readMasters(r.Dir, masterFile, r.Vault, &r.Options)
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, base.ErrDamaged) {
		return err
	}
	batches, err := list(r.Dir)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(batches, func(id BatchID) bool { return !coming[id] }); i >= 0 {
		return fmt.Errorf("%w: the keyring has lost its master key, and the backup cannot replace the file %s; move that file away, keep it, and try again",
			retention.ErrNoKey, batches[i].Path())
	}
	masters := make([]secret, 1)
	if _, err := io.ReadFull(r.Rand, masters[0][:]); err != nil {
		return err
	}
	r.masters = nil
	return r.writeMasters(masters, &r.Options)
}
