package ledger

import (
	"bytes"
	"slices"
	"sync"

	"graven/internal/engine/datakeys"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// suspectBatches are files about which the ledger and the keyring may disagree. A key is durable before its first use, and
// a shred before its mark, so the list is made once and then only shrinks.
type suspectBatches struct {
	sync.Mutex
	listed bool
	asOf   uint64 // the list is made again when this changes
	ids    []datakeys.BatchID
}

// PseudonymKey returns the id of the key for pseudonyms. The error matches [base.ErrNotFound] if there is none.
func (k *DataKeys) PseudonymKey() (encryption.KeyID, error) { return k.pseudonymKey() }

// CountAbsent sums what count returns for each file that the keyring lacks. It forgets a file whose count is 0, so it
// costs nothing once the keyring is complete. It opens no file of the keyring.
func (k *DataKeys) CountAbsent(count func(datakeys.BatchID) (int, error)) (sum int, err error) {
	return k.absent.sum(0, k.listAbsent, func(id datakeys.BatchID) (int, error) {
		if there, err := k.ledger.Dir.Exists(id.Path()); err != nil || there {
			return 0, err
		}
		return count(id)
	})
}

// CountMarked sums what count returns for each key that the keyring marks as shredded. The first call reads all files of
// the keyring, and later calls only those whose count was not 0.
func (k *DataKeys) CountMarked(count func(encryption.KeyID) (int, error)) (int, error) {
	return k.marked.sum(k.MarksTaken(), k.Batches, func(id datakeys.BatchID) (sum int, _ error) {
		keys, err := k.Marked(id)
		for _, key := range keys {
			n, err := count(key)
			if err != nil {
				return 0, err
			}
			sum += n
		}
		return sum, err
	})
}

func (a *suspectBatches) sum(asOf uint64, list func() ([]datakeys.BatchID, error), count func(datakeys.BatchID) (int, error)) (sum int, err error) {
	a.Lock()
	defer a.Unlock()
	if !a.listed || a.asOf != asOf {
		if a.ids, err = list(); err != nil {
			return 0, err
		}
		a.listed, a.asOf = true, asOf
	}
	var still []datakeys.BatchID
	for _, id := range a.ids {
		n, err := count(id)
		if err != nil {
			return 0, err
		}
		if sum += n; n > 0 {
			still = append(still, id)
		}
	}
	a.ids = still
	return sum, nil
}

// listAbsent reads one marker of each batch.
func (k *DataKeys) listAbsent() (absent []datakeys.BatchID, err error) {
	log := k.ledger.View().Facts()
	present, err := k.Batches()
	if err != nil {
		return nil, err
	}
	for from := retain.MarkerPrefix; ; {
		f, err := log.FirstFact(retain.MarkerPrefix, from)
		if err != nil || f.Seq == 0 {
			return absent, err
		}
		key, err := retain.ParseMarker(f.Key)
		if err != nil {
			return nil, err
		}
		id := datakeys.BatchOf(key.ID)
		if _, there := slices.BinarySearchFunc(present, id, func(a, b datakeys.BatchID) int { return bytes.Compare(a[:], b[:]) }); !there {
			absent = append(absent, id)
		}
		from = retain.MarkerPrefix + id.String() + "g" // after all hex digits
	}
}
