package ledger

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/subjects"
)

// DataKeys joins a vault's keyring with what its ledger says about the keys. It is safe for concurrent use.
type DataKeys struct {
	*datakeys.Ring
	ledger     *Ledger
	pseudonyms atomic.Pointer[namedKey]         // the key for pseudonyms, once it was read; only a write-off changes it
	proposed   atomic.Pointer[encryption.KeyID] // see ProposePseudonymKey
	losses     atomic.Pointer[KeyLosses]        // see Losses
	used       atomic.Bool                      // see View.usedDataKeys
	unusedAt   atomic.Uint64                    // a size of the log at which no key was used

	shredding sync.Mutex // held by FinishShreds
	absent    suspectBatches
	marked    suspectBatches

	mu      sync.Mutex // guards current; it is held while a key is looked up or made
	current map[purpose]currentKey
}

// namedKey is a key with the record that names it.
type namedKey struct {
	id  encryption.KeyID
	seq uint64
}

// purpose is what a data key is shared by.
type purpose struct {
	class, pseudonym string
	// dates numbers the stretch of own dates, in a class that counts from those.
	dates int64
}

type currentKey struct {
	id    encryption.KeyID
	first time.Time // when it was first used
}

// maxCurrent bounds the subjects whose present key is remembered.
const maxCurrent = 1 << 16

// NewDataKeys returns the keyring of a ledger whose genesis is known. No file is read.
func NewDataKeys(l *Ledger) *DataKeys {
	k := &DataKeys{ledger: l, current: map[purpose]currentKey{}}
	k.Ring = datakeys.New(datakeys.Config{Dir: l.Dir.Sub(datakeys.Folder), Vault: l.Genesis.Vault, Rand: l.Host.Rand, Options: l.Options, Shredded: k.shredded, Ledger: k})
	return k
}

func (k *DataKeys) shredded(id encryption.KeyID) (*retention.ErasedError, error) {
	if erased, err := k.gone("", id); err != nil || erased != nil {
		return erased, err
	}
	return k.gone(retention.LostShred, id)
}

// ShredRecord implements [datakeys.Ledger].
func (k *DataKeys) ShredRecord(id encryption.KeyID) (uint64, error) {
	w := k.ledger.View()
	f, err := w.Facts().Fact(retain.GoneKey("", id.String()))
	if err == nil && f.Seq == 0 && w.WritesOff() {
		f, err = w.Facts().Fact(retain.GoneKey(retention.LostShred, id.String()))
	}
	return f.Seq, err
}

// Pseudonym returns what the ledger has in place of a data subject's name. The error matches [base.ErrNotFound] if
// the vault has no encrypted class.
func (k *DataKeys) Pseudonym(subject string) (string, error) {
	if err := (retention.Scope{Kind: retention.OfDataSubject, Value: subject}).Check(); err != nil {
		return "", fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	id, err := k.pseudonymKey()
	if err != nil {
		return "", err
	}
	return k.pseudonymUnder(id, subject)
}

func (k *DataKeys) pseudonymUnder(id encryption.KeyID, subject string) (string, error) {
	key, err := k.Key(id)
	if err != nil {
		return "", fmt.Errorf("the key for the pseudonyms of data subjects: %w", err)
	}
	mac := hmac.New(sha256.New, key.Secret[:])
	mac.Write([]byte(subjects.Canonical(subject)))
	return hex.EncodeToString(mac.Sum(nil)[:16]), nil
}

// NeededBatches returns the files of the keyring that hold a key which a log has in use, and has not written off.
func NeededBatches(log retain.Log) (needed []datakeys.BatchID, err error) {
	f, err := log.Fact(retain.PseudonymKey)
	if err != nil || !f.Live {
		return nil, err
	}
	id, err := retain.PseudonymKeyOf(log, f)
	if err != nil {
		return nil, err
	}
	needed = append(needed, datakeys.BatchOf(id))
	for f, err := range log.Facts(retain.MarkerPrefix) { // in the order of their ids
		var b retain.DataKey
		if err == nil {
			b, err = retain.ParseMarker(f.Key)
		}
		if err != nil {
			return nil, err
		}
		if batch := datakeys.BatchOf(b.ID); f.Live && batch != needed[0] && batch != needed[len(needed)-1] {
			if lost, _, err := retain.WrittenOff(log, b.ID); err != nil {
				return nil, err
			} else if !lost.Live {
				needed = append(needed, batch)
			}
		}
	}
	return needed, nil
}

// Lacking returns how many files that the ledger needs are not in the keyring.
func (k *DataKeys) Lacking() (int, error) {
	w := k.ledger.View()
	if !w.policy.Retains() {
		return 0, nil
	}
	needed, err := NeededBatches(w.Facts())
	lacking := 0
	for i := 0; i < len(needed) && err == nil; i++ {
		var there bool
		if there, err = k.ledger.Dir.Exists(needed[i].Path()); !there {
			lacking++
		}
	}
	return lacking, err
}

func (k *DataKeys) pseudonymKey() (id encryption.KeyID, err error) {
	w, known := k.ledger.View(), k.pseudonyms.Load()
	if known != nil && !w.WritesOff() {
		return known.id, nil
	}
	f, err := w.Facts().Fact(retain.PseudonymKey)
	if err != nil {
		return id, err
	}
	if !f.Live || !w.policy.Retains() {
		return id, fmt.Errorf("data subjects: %w: the vault has no encrypted class", base.ErrNotFound)
	}
	if known != nil && known.seq == f.Seq {
		return known.id, nil
	}
	if id, err = retain.PseudonymKeyOf(w.Facts(), f); err == nil {
		k.pseudonyms.Store(&namedKey{id, f.Seq})
	}
	return id, err
}

// For returns the data key for a new value of a class and a subject, which may be [retain.NoSubject]. A key is
// shredded when its newest value expires, so it takes only values whose periods start within [retain.Slack].
func (k *DataKeys) For(ctx context.Context, c *retention.Class, pseudonym string, op *record.Op) (*encryption.DataKey, error) {
	if c.FromEvent && pseudonym == retain.NoSubject {
		return k.Fresh(ctx) // each value may have an event of its own
	}
	p, now := purpose{class: c.Name, pseudonym: pseudonym}, k.ledger.Host.Now()
	if c.FromOwnDate {
		start := now
		if own, claims := retain.ClaimedDate(op); claims && own.Before(now) {
			start = own
		}
		p.dates = start.Truncate(retain.Slack(c)).Unix()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	current, known := k.current[p]
	if !known && !c.FromOwnDate { // a listing does not say for which dates its key is
		var err error
		if current, known, err = k.newest(p); err != nil {
			return nil, err
		}
	}
	lost, err := k.gone(retention.LostKey, current.id) // even if it is back: its write-off must not cover later values
	if err != nil {
		return nil, err
	}
	var key *encryption.DataKey
	if age := now.Sub(current.first); known && lost == nil && age.Abs() < retain.Slack(c) {
		var err error
		if key, err = k.Key(current.id); err != nil && !errors.Is(err, retention.ErrErased) && !errors.Is(err, retention.ErrNoKey) {
			return nil, err
		}
	}
	if key == nil {
		var err error
		if key, err = k.Fresh(ctx); err != nil {
			return nil, err
		}
		current = currentKey{key.ID, now}
	}
	if len(k.current) >= maxCurrent {
		clear(k.current)
	}
	k.current[p] = current
	return key, nil
}

// newest returns the data key that the ledger lists last for a purpose.
func (k *DataKeys) newest(p purpose) (currentKey, bool, error) {
	q := Query{Prefix: []byte(retain.SubjectPrefix + p.pseudonym + "/" + p.class + "/"), Reverse: true, Limit: 1}
	for e, err := range k.ledger.View().In(record.SpaceSystem).List(q) {
		if err != nil {
			return currentKey{}, false, err
		}
		b, first, err := retain.ParseListing(string(e.Key))
		return currentKey{b.ID, first}, err == nil, err
	}
	return currentKey{}, false, nil
}

// FinishShreds removes from the keyring the keys of all shred records that it has not carried out yet. It runs after
// each such record, and at every startup for writing.
func (k *DataKeys) FinishShreds() error {
	w := k.ledger.View()
	if !w.policy.Retains() {
		return nil
	}
	k.shredding.Lock()
	defer k.shredding.Unlock()
	log, done := w.Facts(), k.Progress()
	var newest datakeys.Progress
	var errs []error
	for f, err := range log.History(retain.ErasureKey) {
		if err != nil {
			return err
		}
		line, err := log.Line(f.Seq)
		if err != nil {
			return err
		}
		this := datakeys.Progress{Seq: f.Seq, Leaf: merkle.LeafHash(line).String()}
		if this == done {
			break
		}
		if newest.Seq == 0 {
			newest = this
		}
		errs = append(errs, k.destroyKeysOf(log, f.Seq))
	}
	if err := errors.Join(errs...); err != nil || newest.Seq == 0 {
		return err
	}
	// A crash before this line repeats the work at the next startup.
	return k.SetProgress(newest)
}

func (k *DataKeys) destroyKeysOf(log retain.Log, seq uint64) error {
	ops, err := log.Ops(seq)
	if err != nil {
		return err
	}
	var ids []encryption.KeyID
	for i := range ops {
		if text, ok := strings.CutPrefix(string(ops[i].Key), retain.ShredPrefix); ok && retain.IsFact(&ops[i]) {
			id, err := encryption.ParseKeyID(text)
			if err != nil {
				return fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
			}
			ids = append(ids, id)
		}
	}
	return k.Destroy(ids, seq)
}

// ProposePseudonymKey returns the key for pseudonyms of a vault that has none yet, or has lost the key old. Every call
// returns the same key, so that a request which names it is still valid when a remote actor has signed it.
func (k *DataKeys) ProposePseudonymKey(ctx context.Context, old encryption.KeyID) (*encryption.KeyID, error) {
	if earlier := k.proposed.Load(); earlier == nil || *earlier == old {
		key, err := k.Fresh(ctx)
		if err != nil {
			return nil, err
		}
		k.proposed.CompareAndSwap(earlier, new(key.ID))
	}
	return k.proposed.Load(), nil
}
