package object

import (
	"cmp"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// maxType is the longest media type that an op can have, in bytes.
const maxType = 255

// Precondition judges the current version of an object. It gets nil if there is none, or if that is a delete marker.
type Precondition func(current *Info) error

// Put is a new version of an object.
type Put struct {
	Key     []byte
	Content vault.Content
	Meta    Meta
	Lock    retention.Lock
	Hold    bool
	If      Precondition // may be nil

	// DataSubject, Reason and ClaimedActor become those of the transaction, unless they are empty.
	DataSubject, Reason, ClaimedActor string
}

// Put adds a new version to a transaction. Without a precondition, a lock and a hold it reads nothing, and cannot conflict.
func (b *Bucket) Put(tx *vault.Tx, p *Put) (err error) {
	var o vault.PutOptions
	if mediaType := p.Meta.Headers["content-type"]; len(mediaType) <= maxType {
		o.Type = mediaType
	}
	var newest ledger.Entry
	if p.If != nil || p.Lock.Mode != "" || p.Hold { // a lock names the version by its number
		if newest, err = b.check(tx, p.Key, p.If); err != nil {
			return err
		}
		o.If = &record.Cond{Kind: record.AtSeq, Seq: newest.Seq}
	}
	tx.DataSubject, tx.Reason = cmp.Or(p.DataSubject, tx.DataSubject), cmp.Or(p.Reason, tx.Reason)
	tx.ClaimedActor = cmp.Or(p.ClaimedActor, tx.ClaimedActor)
	tx.Put(p.Key, p.Content, o)
	tx.In(record.SpaceObject)
	tx.Put(p.Key, vault.Bytes(p.Meta.Encode()), vault.PutOptions{Type: record.TypeObjectMeta})
	tx.In(record.SpaceUser)
	if p.Lock.Mode != "" {
		err = retentionadmin.Lock(tx, retention.VersionScope(p.Key, newest.N+1), p.Lock)
	}
	if p.Hold && err == nil {
		err = retentionadmin.Hold(tx, retention.VersionScope(p.Key, newest.N+1), true)
	}
	return err
}

// Test evaluates a precondition, and returns the current version.
func (b *Bucket) Test(key []byte, cond Precondition) (ledger.Entry, error) {
	current, err := b.Current(key)
	if err != nil {
		return current, err
	}
	return current, b.judge(current, cond)
}

func (b *Bucket) judge(e ledger.Entry, cond Precondition) error {
	if !e.Live {
		return cond(nil)
	}
	info, err := b.Describe(e)
	if err != nil {
		return err
	}
	if err := cond(info); err != nil {
		return cmp.Or(b.Present(e), err) // a client takes a failed If-None-Match for "it is stored"
	}
	return nil
}

// check evaluates a precondition, if there is one, and returns the key's newest version, which may be hidden. The result
// holds as long as that version is the newest.
func (b *Bucket) check(tx *vault.Tx, key []byte, cond Precondition) (newest ledger.Entry, err error) {
	if cond != nil {
		current, err := b.Test(key, cond)
		if err != nil {
			return newest, err
		}
		b.requireVisible(tx, current)
	}
	return first(b.history(key, b.Seq()))
}

// requireVisible makes a transaction fail if a version is hidden first. A range may include a key that the transaction writes.
func (b *Bucket) requireVisible(tx *vault.Tx, e ledger.Entry) {
	if e.Seq != 0 {
		tx.In(record.SpaceHidden)
		tx.RequireUnchanged(hiddenKey(e), append(hiddenKey(e), 0), b.Seq())
		tx.In(record.SpaceUser)
	}
}

// Deletion collects deletes for one transaction. One that is refused leaves the others unaffected.
type Deletion struct {
	bucket   *Bucket
	tx       *vault.Tx
	policy   record.Policy
	marked   map[string]bool
	hidden   []retention.Scope
	unlocked []retention.Scope
	keys     []string // of the hidden versions
}

// Deletion begins the deletes of a transaction.
func (b *Bucket) Deletion(tx *vault.Tx) *Deletion {
	policy, _ := b.vault.Policy()
	return &Deletion{bucket: b, tx: tx, policy: policy, marked: map[string]bool{}}
}

func (d *Deletion) allows(key []byte) error {
	if prefix, once := d.policy.WritesOnce(append([]byte{record.SpaceUser}, key...)); once {
		return errreason.WriteOnce.Errorf("%w: the vault policy makes keys with the prefix %q write-once", base.ErrDenied, prefix)
	}
	return nil
}

// Mark adds a delete marker. cond may be nil.
func (d *Deletion) Mark(key []byte, cond Precondition) error {
	if err := d.allows(key); err != nil {
		return err
	}
	o := vault.DeleteOptions{AllowAbsent: true}
	if cond != nil {
		newest, err := d.bucket.check(d.tx, key, cond)
		if err != nil {
			return err
		}
		o.If = &record.Cond{Kind: record.AtSeq, Seq: newest.Seq}
	}
	if !d.marked[string(key)] {
		d.marked[string(key)] = true
		d.tx.Delete(key, o)
	}
	return nil
}

// Hide deletes the version that a record wrote, and returns it. A version that does not exist is no error, and its Seq
// is 0. cond may be nil. If the version must be kept, the error is a [*LockedError]. With bypass, a lock in governance
// mode is removed instead.
func (d *Deletion) Hide(key []byte, seq uint64, cond Precondition, bypass bool) (ledger.Entry, error) {
	if err := d.allows(key); err != nil {
		return ledger.Entry{}, err
	}
	e, err := d.bucket.Version(key, seq)
	if err != nil || e.Seq == 0 || slices.Contains(d.hidden, scopeOf(e)) {
		return e, err
	}
	if cond != nil {
		if err := d.bucket.judge(e, cond); err != nil {
			return e, err
		}
	}
	if e.Live {
		p, err := d.bucket.Protection(e)
		if err != nil {
			return e, err
		}
		unlock, err := p.allowsDeletion(bypass)
		if err != nil {
			return e, err
		}
		if unlock {
			d.unlocked = append(d.unlocked, scopeOf(e))
		}
	}
	d.hidden, d.keys = append(d.hidden, scopeOf(e)), append(d.keys, string(key))
	return e, nil
}

// Finish completes the transaction. It stays empty if there is nothing to delete.
func (d *Deletion) Finish() error {
	if len(d.hidden) == 0 {
		return nil
	}
	if err := d.hideUncovered(); err != nil {
		return err
	}
	retentionadmin.RequireRules(d.tx, d.bucket.Seq(), d.hidden...)
	d.tx.In(record.SpaceHidden)
	for _, version := range d.hidden {
		d.tx.Put([]byte(version.Value), vault.Bytes(nil), vault.PutOptions{})
	}
	d.tx.In(record.SpaceUser)
	for _, version := range d.unlocked {
		if err := retentionadmin.Lock(d.tx, version, retention.Lock{}); err != nil {
			return err
		}
	}
	if len(d.unlocked) > 0 {
		return retentionadmin.Override(d.tx, bypassReason)
	}
	return nil
}
