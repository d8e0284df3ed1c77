package ledger

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/engine/datakeys"
	"graven/internal/format/retain"
	"graven/record/encryption"
)

// suspectBatches are files about which the ledger and the keyring may disagree. A key is durable before its first use, and
// a shred before its mark, so the list is made once and then only shrinks.
type suspectBatches struct {
	sync.Mutex
	listed bool
	asOf   uint64 // the list is made again when this changes
	ids    []datakeys.BatchID

	next       nextBatch // gives those that were not compared yet; nil if none is left
	step       atomic.Int64
	unfinished atomic.Bool
}

// nextBatch returns one batch after another, and says whether it is worth a count. At the end, more is false. After an
// error, it tries the same batch again.
type nextBatch func() (id datakeys.BatchID, suspect, more bool, err error)

// CompareInSteps makes each later call of [DataKeys.CountAbsent] and [DataKeys.CountMarked] look at no more than n further
// batches. Their sums may be too low while [DataKeys.IsComparing] is true.
func (k *DataKeys) CompareInSteps(n int) {
	k.absent.step.Store(int64(n))
	k.marked.step.Store(int64(n))
}

// IsComparing reports whether a comparison in steps has begun, and has batches left. It does not wait.
func (k *DataKeys) IsComparing() bool {
	return k.absent.unfinished.Load() || k.marked.unfinished.Load()
}

// PseudonymKey returns the id of the key for pseudonyms. The error matches [base.ErrNotFound] if there is none.
func (k *DataKeys) PseudonymKey() (encryption.KeyID, error) { return k.pseudonymKey() }

// CountAbsent sums what count returns for each file that the keyring lacks. It forgets a file whose count is 0, so it
// costs nothing once the keyring is complete. It opens no file of the keyring.
func (k *DataKeys) CountAbsent(count func(datakeys.BatchID) (int, error)) (sum int, err error) {
	return k.absent.sum(false, 0, k.listAbsent, func(id datakeys.BatchID) (int, error) {
		if there, err := k.ledger.Dir.Exists(id.Path()); err != nil || there {
			return 0, err
		}
		return count(id)
	})
}

// CountMarked sums what count returns for each key that the keyring marks as shredded. The first call reads all files of
// the keyring, and later calls only those whose count was not 0. With complete, it ignores [DataKeys.CompareInSteps].
func (k *DataKeys) CountMarked(complete bool, count func(encryption.KeyID) (int, error)) (int, error) {
	return k.marked.sum(complete, k.MarksTaken(), k.listPresent, func(id datakeys.BatchID) (sum int, _ error) {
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

func (a *suspectBatches) sum(complete bool, asOf uint64, list func() (nextBatch, error), count func(datakeys.BatchID) (int, error)) (sum int, err error) {
	a.Lock()
	defer a.Unlock()
	if !a.listed || a.asOf != asOf {
		if a.next, err = list(); err != nil {
			a.listed = false
			return 0, err
		}
		a.listed, a.asOf, a.ids = true, asOf, nil
	}
	err = a.advance(complete)
	if a.unfinished.Store(a.next != nil && a.step.Load() > 0); err != nil {
		return 0, err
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

// advance adds the suspects of one step, or all of them.
func (a *suspectBatches) advance(complete bool) error {
	for n, step := int64(0), a.step.Load(); a.next != nil && (complete || step == 0 || n < step); n++ {
		switch id, suspect, more, err := a.next(); {
		case err != nil:
			return err
		case !more:
			a.next = nil
		case suspect:
			a.ids = append(a.ids, id)
		}
	}
	return nil
}

// listPresent suspects every file of the keyring.
func (k *DataKeys) listPresent() (nextBatch, error) {
	left, err := k.Batches()
	return func() (id datakeys.BatchID, suspect, more bool, _ error) {
		if len(left) == 0 {
			return id, false, false, nil
		}
		id, left = left[0], left[1:]
		return id, true, true, nil
	}, err
}

// listAbsent reads one marker of each batch. A batch that is newer than the listing is a suspect until its first count.
func (k *DataKeys) listAbsent() (nextBatch, error) {
	present, err := k.Batches()
	from := retain.MarkerPrefix
	return func() (id datakeys.BatchID, suspect, more bool, _ error) {
		f, err := k.ledger.View().Facts().FirstFact(retain.MarkerPrefix, from)
		if err != nil || f.Seq == 0 {
			return id, false, false, err
		}
		key, err := retain.ParseMarker(f.Key)
		if err != nil {
			return id, false, false, err
		}
		id = datakeys.BatchOf(key.ID)
		from = retain.MarkerPrefix + id.String() + "g" // after all hex digits
		_, there := slices.BinarySearchFunc(present, id, func(a, b datakeys.BatchID) int { return bytes.Compare(a[:], b[:]) })
		return id, !there, true, nil
	}, err
}
