package datakeys

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/record/encryption"
	"graven/record/retention"
)

// merge removes from b every key that the ledger has shredded, or that another file of the same batch marks as
// shredded. The intact lines of a damaged file count too. It reports whether b has changed.
func (r *Ring) merge(b *batch, other []byte) (changed bool, err error) {
	theirs := lines(other)[1:]
	for i, s := range b.slots {
		id := b.id.key(i)
		if s.shredded == 0 && i < len(theirs) {
			text, marked := strings.CutPrefix(theirs[i], id.String()+" shredded ")
			if seq, err := strconv.ParseUint(text, 10, 63); marked && err == nil {
				s.shredded = seq
			}
		}
		erased, err := r.Shredded(id)
		if err != nil {
			return false, err
		}
		if erased != nil {
			s.shredded = erased.Seq
		}
		if s.shredded != b.slots[i].shredded {
			b.slots[i], changed = slot{shredded: s.shredded}, true
		}
	}
	return changed, nil
}

// mergeCopy merges the marks of the ledger, of the keyring's own file and of another file into a copy of a batch. ahead
// reports that the copy lacks a key which this keyring still hands out.
func (r *Ring) mergeCopy(b *batch, other []byte) (ahead bool, err error) {
	own, err := r.read(r.Dir, b.id)
	if err != nil && !unusable(err) {
		return false, err
	}
	if _, err := r.merge(b, other); err != nil || own == nil || slices.Equal(own.marks(), b.marks()) {
		return false, err
	}
	if _, err := r.merge(own, nil); err != nil {
		return false, err
	}
	if _, err := r.merge(b, own.encode(r.Vault)); err != nil {
		return false, err
	}
	return r.merge(own, b.encode(r.Vault))
}

// MergeCopy returns a batch's text for a backup, without the keys that the ledger, this keyring or the replaced text
// know as shredded. It needs no secret. ahead reports that the result lacks a key which this keyring still hands out.
func (r *Ring) MergeCopy(id BatchID, text, replaced []byte) (merged []byte, ahead bool, err error) {
	b, err := parseBatch(r.Vault, id, text)
	if err != nil {
		return nil, false, fmt.Errorf("%w: %v", base.ErrDamaged, err)
	}
	ahead, err = r.mergeCopy(b, replaced)
	return b.encode(r.Vault), ahead, err
}

// TakeMarks destroys the keys that a copy of a batch marks as shredded. The copy may be damaged, or under an unknown key.
func (r *Ring) TakeMarks(id BatchID, text []byte) error {
	r.files.Lock()
	defer r.files.Unlock()
	own, err := r.read(r.Dir, id)
	if unusable(err) {
		return nil
	} else if err != nil {
		return err
	}
	return r.takeMarks(own, text)
}

// TakeShreds destroys the keys that the ledger of another copy of the vault has shredded.
func (r *Ring) TakeShreds(of *Ring) error {
	r.files.Lock()
	defer r.files.Unlock()
	batches, err := list(r.Dir)
	if err != nil {
		return err
	}
	for _, id := range batches {
		b, err := r.read(r.Dir, id)
		changed := false
		if err == nil {
			changed, err = of.merge(b, nil)
		}
		if changed {
			err = r.write(b)
		}
		if err != nil {
			return err
		}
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
func (r *Ring) takeMarks(own *batch, other []byte) error {
	changed, err := r.merge(own, other)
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

func (b *batch) marks() []uint64 {
	marks := make([]uint64, len(b.slots))
	for i, s := range b.slots {
		marks[i] = s.shredded
	}
	return marks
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
