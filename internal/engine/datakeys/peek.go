package datakeys

import (
	"graven/internal/format/record/encryption"
)

// Peek reports whether the files have a key and a master key, or else the record in the key's shred mark, if it has one.
// It needs no secret, and asks neither the ledger nor other nodes. [Ring.Key] explains a file that cannot be read.
func (r *Ring) Peek(id encryption.KeyID) (present bool, mark uint64) {
	r.files.Lock()
	defer r.files.Unlock()
	file := keyFile{ring: r, id: BatchOf(id)}
	s, err := file.slot(id)
	if err != nil {
		return false, 0
	}
	mark = s.shredded
	hasMaster, _ := r.Dir.Exists(masterFile)
	return hasMaster && mark == 0, mark
}
