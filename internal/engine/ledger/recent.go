package ledger

import (
	"maps"
	"slices"
	"sort"
	"sync"

	"graven/internal/format/record"
)

// idempotencyWindow is how many transactions back an id is remembered. It is
// counted in records, not in time, so that every replica and every restart
// decides alike.
const idempotencyWindow = 1 << 20

// IdemKey is the scope of an idempotency id within a vault.
type IdemKey struct{ Actor, Id string }

// idemEntry is the transaction that an id stands for.
type idemEntry struct {
	Seq    uint64
	Req    record.ID
	number uint64 // of the transaction, counted from the vault's first
}

// within reports whether an id still counts after so many transactions.
func (e *idemEntry) within(count uint64) bool { return e.number+idempotencyWindow >= count }

// recent is what the vault remembers of the records that no index segment covers
// yet, besides keys and artifacts. The committer fills it; others look things up
// beside it. Of older records the index knows the same: see [vault.Vault.usedID],
// [vault.Vault.spent].
type recent struct {
	mu    sync.Mutex // guards what follows
	count uint64     // transactions since genesis
	ids   map[IdemKey]idemEntry
	// signed has the request of every signed transaction, and its record. A
	// signature is for one effect: whoever finds it in the log cannot use it again.
	signed map[record.ID]uint64
	// The same, and the records of other kinds than tx and commit, by rising seq.
	idRows     []idRow
	signedRows []signedRow
	others     []otherRow
}

type (
	idRow struct {
		key IdemKey
		idemEntry
	}
	signedRow struct {
		req record.ID
		seq uint64
	}
	otherRow struct {
		seq, v uint64
		kind   string
	}
)

func newRecent(count uint64) *recent {
	return &recent{count: count, ids: map[IdemKey]idemEntry{}, signed: map[record.ID]uint64{}}
}

// Transaction counts one and remembers its id, and its request if that is signed.
func (d *recent) Transaction(key IdemKey, seq uint64, req record.ID, signed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if signed {
		d.signed[req] = seq
		d.signedRows = append(d.signedRows, signedRow{req, seq})
	}
	if key.Id != "" {
		e := idemEntry{Seq: seq, Req: req, number: d.count}
		d.ids[key] = e
		d.idRows = append(d.idRows, idRow{key, e})
	}
	d.count++
}

// Other remembers a record of another kind than tx and commit.
func (d *recent) Other(seq uint64, kind string, v uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.others = append(d.others, otherRow{seq, v, kind})
}

// lookup finds what an id stands for, if it is within the window.
func (d *recent) lookup(key IdemKey) (idemEntry, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e, ok := d.ids[key]
	return e, ok && e.within(d.count)
}

// spent finds the record of a signed request.
func (d *recent) spent(req record.ID) (seq uint64, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	seq, ok = d.signed[req]
	return seq, ok
}

// Transactions is how many there are since genesis.
func (d *recent) Transactions() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.count
}

// Cut takes back the records from a seq on, of which so many were transactions:
// their group was refused before its first byte.
func (d *recent) Cut(seq, txs uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count -= txs
	ids := d.idsBefore(seq)
	for _, r := range d.idRows[ids:] {
		delete(d.ids, r.key)
	}
	signed := d.signedBefore(seq)
	for _, r := range d.signedRows[signed:] {
		delete(d.signed, r.req)
	}
	d.idRows, d.signedRows, d.others = d.idRows[:ids], d.signedRows[:signed], d.others[:d.othersBefore(seq)]
}

// forget lets go of the records before a seq: the index has them.
func (d *recent) forget(seq uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids := d.idsBefore(seq)
	for _, r := range d.idRows[:ids] {
		if d.ids[r.key].Seq == r.Seq {
			delete(d.ids, r.key)
		}
	}
	signed := d.signedBefore(seq)
	for _, r := range d.signedRows[:signed] {
		delete(d.signed, r.req)
	}
	// Copied, so that the old rows can go from memory. A map does not shrink either.
	d.ids, d.signed = maps.Collect(maps.All(d.ids)), maps.Collect(maps.All(d.signed))
	d.idRows, d.signedRows = slices.Clone(d.idRows[ids:]), slices.Clone(d.signedRows[signed:])
	d.others = slices.Clone(d.others[d.othersBefore(seq):])
}

// weight returns about how many bytes the rows and their entries in the maps take.
func (d *recent) weight() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int64(280*len(d.idRows) + 120*len(d.signedRows) + 32*len(d.others))
}

// idsBefore counts the rows before a seq. Callers of this and its likes hold mu.
func (d *recent) idsBefore(seq uint64) int {
	return sort.Search(len(d.idRows), func(i int) bool { return d.idRows[i].Seq >= seq })
}

func (d *recent) signedBefore(seq uint64) int {
	return sort.Search(len(d.signedRows), func(i int) bool { return d.signedRows[i].seq >= seq })
}

func (d *recent) othersBefore(seq uint64) int {
	return sort.Search(len(d.others), func(i int) bool { return d.others[i].seq >= seq })
}

// UsedID finds what an id stands for, if it is within the window.
func (l *Ledger) UsedID(key IdemKey) (idemEntry, bool, error) {
	e, ok := l.Recent.lookup(key)
	if ok || key.Id == "" {
		return e, ok, nil
	}
	row, ok, err := l.Index.ID(key.Actor, key.Id)
	if err != nil || !ok {
		return idemEntry{}, false, l.Damaged(err)
	}
	e = idemEntry{Seq: row.Seq, Req: row.Req, number: row.Number}
	return e, e.within(l.Recent.Transactions()), nil
}

// Spent finds the record of a signed request.
func (l *Ledger) Spent(req record.ID) (seq uint64, ok bool, err error) {
	if seq, ok = l.Recent.spent(req); ok {
		return seq, true, nil
	}
	seq, ok, err = l.Index.Spent(req)
	return seq, ok, l.Damaged(err)
}

// ofKind returns the remembered records of a kind in this version, the newest first.
func (d *recent) ofKind(kind string) (seqs []uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range slices.Backward(d.others) {
		if r.kind == kind && r.v == record.Version {
			seqs = append(seqs, r.seq)
		}
	}
	return seqs
}
