package ledger

import (
	"bytes"
	"slices"

	"graven/internal/engine/datakeys"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/retain"
)

const (
	// maxQueuedBytes bounds the values in a [decryptQueue].
	maxQueuedBytes = 256 << 10
	// For so many keys of one file, a list of its markers is cheaper than a lookup of each.
	listMarkersFrom = 12
)

// decryptQueue collects encrypted values of a bulk read, so that they share the reads of the keyring.
type decryptQueue struct {
	view    *View
	entries []Entry
	deliver func(i int, value []byte) error

	values []queuedValue
	size   int
}

type queuedValue struct {
	entry  int
	key    encryption.KeyID
	stored []byte // verified
}

// decryptsInBulk excludes the cases in which [View.Value] checks more than [View.ReadValues] has: rows, and newer formats.
func (w *View) decryptsInBulk() bool {
	return w.mayEncrypt() && !w.policy.Newer && w.space != record.SpaceSQL
}

func (q *decryptQueue) add(entry int, stored []byte) error {
	id, _ := encryption.KeyIDOf(stored)
	q.values, q.size = append(q.values, queuedValue{entry, id, bytes.Clone(stored)}), q.size+len(stored)
	if q.size < maxQueuedBytes {
		return nil
	}
	return q.flush()
}

// flush delivers the values in order.
func (q *decryptQueue) flush() error {
	if len(q.values) == 0 {
		return nil
	}
	ids := make([]encryption.KeyID, len(q.values))
	for i, v := range q.values {
		ids[i] = v.key
	}
	q.view.loadKeys(ids)
	for _, v := range q.values {
		plain, err := q.decrypt(v)
		if err == nil {
			err = q.deliver(v.entry, plain)
		}
		if err != nil {
			return err
		}
	}
	q.values, q.size = q.values[:0], 0
	return nil
}

func (q *decryptQueue) decrypt(v queuedValue) ([]byte, error) {
	data := q.view.ledger.DataKeys.Cached(v.key)
	if data == nil || events.IsShared(q.entries[v.entry].Type) {
		return q.view.valueBytes(q.entries[v.entry])
	}
	key := data.Derive(*encryption.SaltOf(v.stored))
	return key.CryptInPlace(v.stored), nil
}

// loadKeys leaves every problem to [View.Value].
func (w *View) loadKeys(ids []encryption.KeyID) {
	ring := w.ledger.DataKeys
	var files []datakeys.BatchID
	needed := map[datakeys.BatchID][]encryption.KeyID{}
	for _, id := range ids {
		file := datakeys.BatchOf(id)
		if ring.Cached(id) != nil || slices.Contains(needed[file], id) {
			continue
		}
		if needed[file] == nil {
			files = append(files, file)
		}
		needed[file] = append(needed[file], id)
	}
	for _, file := range files {
		if ids := needed[file]; len(ids) > 1 && ring.Preload(file, w.keysInUse(file, ids)) != nil {
			return
		}
	}
}

// keysInUse returns those keys of one file whose markers it finds. A value that names another key is clear text.
func (w *View) keysInUse(file datakeys.BatchID, ids []encryption.KeyID) (used []encryption.KeyID) {
	log := factLog{w.ledger, w.head.Size}
	if len(ids) < listMarkersFrom {
		return slices.DeleteFunc(ids, func(id encryption.KeyID) bool {
			_, marker, err := retain.MarkerOf(log, id)
			return err != nil || marker.Seq == 0
		})
	}
	for f, err := range log.Facts(retain.MarkerPrefix + file.String()) {
		if err != nil {
			break
		}
		if key, err := retain.ParseMarker(f.Key); err == nil && slices.Contains(ids, key.ID) {
			used = append(used, key.ID)
		}
	}
	return used
}
