package object

// Other APIs show a key's newest version, hidden or not. After a delete has hidden that, the key gets a stand-in: a next
// version that repeats what S3 shows, and that its own record hides.
//
// It needs a transaction of its own. A transaction has one class, and one with an encrypted value cannot have the
// conditions on retention that a delete has.

import (
	"context"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// StandIn is the next version that a key needs.
type StandIn struct {
	bucket          *Bucket
	newest, current ledger.Entry
	// Repeats is set if S3 shows an object whose value can be read.
	Repeats bool
}

// StandIn returns nil if other APIs already show of a key what S3 does.
func (b *Bucket) StandIn(key []byte) (*StandIn, error) {
	newest, err := first(b.history(key, b.Seq()))
	if err != nil {
		return nil, err
	}
	current, err := b.Current(key)
	if err != nil || current.Seq == newest.Seq {
		return nil, err
	}
	s := &StandIn{bucket: b, newest: newest, current: current}
	if current.Live {
		then, err := b.At(newest.Seq)
		if err != nil {
			return nil, err
		}
		if shown, err := then.Current(key); err != nil || newest.Live && shown.Seq == current.Seq {
			return nil, err
		}
		where, err := b.Locate(current)
		if err != nil {
			return nil, err
		}
		s.Repeats = !where.Gone()
	}
	if !s.Repeats && !newest.Live {
		return nil, nil
	}
	return s, nil
}

// Put adds the current object's value to an empty transaction. Discard the result after the commit.
func (s *StandIn) Put(ctx context.Context, tx *vault.Tx) (value vault.Content, err error) {
	if value, tx.Class, err = s.bucket.vault.StageAgain(ctx, s.current); err == nil {
		tx.Put(s.newest.Key, value, vault.PutOptions{Type: s.current.Type, If: s.hide(tx)})
	}
	return value, err
}

// Delete makes the key absent, unless it is.
func (s *StandIn) Delete(tx *vault.Tx) {
	if s.newest.Live {
		tx.Delete(s.newest.Key, vault.DeleteOptions{If: s.hide(tx)})
	}
}

// hide hides the key's next version, and returns the condition under which that is the stand-in.
func (s *StandIn) hide(tx *vault.Tx) *record.Cond {
	s.bucket.requireVisible(tx, s.current)
	tx.In(record.SpaceHidden)
	tx.Put([]byte(retention.VersionScope(s.newest.Key, s.newest.N+1).Value), vault.Bytes(nil), vault.PutOptions{})
	tx.In(record.SpaceUser)
	return &record.Cond{Kind: record.AtSeq, Seq: s.newest.Seq}
}
