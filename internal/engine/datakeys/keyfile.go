package datakeys

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io/fs"

	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// keyFile reads single keys from a file of the keyring. It is valid only while the files lock is held: the next key comes
// from a new read, which sees what another process has shredded since.
type keyFile struct {
	ring  *Ring
	id    BatchID
	lines [][]byte // those of the keys; nil until the file is read
}

// slot returns the line of a key. The error matches [fs.ErrNotExist] if there is none.
func (f *keyFile) slot(id encryption.KeyID) (slot, error) {
	if f.lines == nil {
		if err := f.read(); err != nil {
			return slot{}, err
		}
	}
	if int(id[15]) >= len(f.lines) {
		return slot{}, fs.ErrNotExist
	}
	return parseSlot(id, string(bytes.TrimSuffix(f.lines[id[15]], []byte{'\r'}))), nil
}

// read parses all lines only if the file has changed. The checksum decides nothing about a key, which has its own MAC.
func (f *keyFile) read() error {
	r := f.ring
	text, err := r.Dir.ReadFile(f.id.file(), maxFile)
	if err != nil {
		return err
	}
	sum := crc32.ChecksumIEEE(text)
	if known, is := r.wellFormed[f.id]; !is || known != sum {
		if _, err := r.parseFile(f.id, text); err != nil {
			return err
		}
		if r.wellFormed == nil || len(r.wellFormed) >= maxCached/maxBatch {
			r.wellFormed = map[BatchID]uint32{}
		}
		r.wellFormed[f.id] = sum
	}
	f.lines = bytes.Split(trimFile(text), []byte{'\n'})[1:]
	return nil
}

// Preload brings keys of one batch into memory with one read of their file. The caller must be about to use them.
// It skips shredded keys, and asks no other node.
func (r *Ring) Preload(batch BatchID, ids []encryption.KeyID) error {
	r.files.Lock()
	defer r.files.Unlock()
	file := keyFile{ring: r, id: batch}
	for _, id := range ids {
		if r.Cached(id) != nil {
			continue
		}
		_, err := r.loadFrom(&file, id)
		if _, erased := errors.AsType[*retention.ErasedError](err); err != nil && !erased {
			return err
		}
	}
	return nil
}
