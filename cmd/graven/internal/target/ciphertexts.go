package target

import (
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// maxRemembered bounds the records and values that a [Ciphertexts] keeps.
const maxRemembered = 1 << 18

// Ciphertexts finds out which versions of one listing are encrypted, without their data keys. It remembers records,
// because the ops of a large transaction are costly to read. The zero value is ready for use.
type Ciphertexts struct {
	records    map[uint64]recordEncryption
	remembered int
}

type recordEncryption struct {
	mostly     bool // most of the record's values are encrypted
	exceptions map[record.ID]bool
	err        error
}

// Has reports whether a version that w has returned is encrypted.
func (c *Ciphertexts) Has(w View, e ledger.Entry) (bool, error) {
	if e.Size < encryption.Overhead {
		return false, nil
	}
	if r, remote := w.(*remoteView); remote { // the caller may have no right to read the record
		_, is := r.encrypted.Load(e.Value)
		return is, nil
	}
	r, known := c.records[e.Seq]
	if !known {
		if c.records == nil || c.remembered > maxRemembered {
			c.records, c.remembered = map[uint64]recordEncryption{}, 0
		}
		r = readEncryption(w, e.Seq)
		c.records[e.Seq] = r
		c.remembered += 1 + len(r.exceptions)
	}
	return r.mostly != r.exceptions[e.Value], r.err
}

func readEncryption(w View, seq uint64) recordEncryption {
	ops, err := w.Ops(seq)
	encrypted := 0
	for i := range ops {
		if ops[i].Enc != "" {
			encrypted++
		}
	}
	r := recordEncryption{mostly: encrypted > len(ops)/2, exceptions: map[record.ID]bool{}, err: err}
	for i := range ops {
		if (ops[i].Enc != "") != r.mostly {
			r.exceptions[ops[i].Value] = true
		}
	}
	return r
}
