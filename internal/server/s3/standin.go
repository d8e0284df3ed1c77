package s3

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/s3/object"
)

// writeStandIns makes other APIs show what S3 does of the keys whose versions were deleted. A target fails if its key
// lacks the stand-in, so that the client repeats the delete, which then writes it.
func (q *request) writeStandIns(targets []*target) {
	failed := map[string]error{}
	for _, t := range targets {
		if t.err == nil && t.VersionID != nil {
			failed[t.Key] = nil
		}
	}
	keys := slices.Sorted(maps.Keys(failed))
	if len(keys) == 0 {
		return
	}
	var repeated []string
	_, common := q.commit(Write, []byte(keys[0]), func(b *object.Bucket, tx *vault.Tx) error {
		tx.Reason, tx.ClaimedActor, repeated = "", "", nil // the delete has them
		for _, key := range keys {
			switch s, err := b.StandIn([]byte(key)); {
			case s == nil:
				failed[key] = err
			case s.Repeats:
				repeated = append(repeated, key)
			default:
				s.Delete(tx)
			}
		}
		return nil
	})
	for _, key := range repeated {
		err := q.writeStandIn([]byte(key), true)
		if errors.Is(err, base.ErrBusy) { // a shred has overtaken the plan
			err = q.writeStandIn([]byte(key), true)
		}
		if errors.Is(err, base.ErrDenied) || errors.Is(err, retention.ErrErased) { // as in a closed class, or after a shred
			err = q.writeStandIn([]byte(key), false)
		}
		failed[key] = err
	}
	for _, t := range targets {
		if err := cmp.Or(common, failed[t.Key]); err != nil && t.err == nil && t.VersionID != nil {
			t.err = fmt.Errorf("the version is deleted, but other APIs may show it until the request is repeated: %w", err)
		}
	}
}

// writeStandIn commits the stand-in of one key. Without repeat, it is a delete.
func (q *request) writeStandIn(key []byte, repeat bool) error {
	var value vault.Content
	defer func() { value.Discard() }() // a transaction that is durable keeps it
	_, err := q.commit(Write, key, func(b *object.Bucket, tx *vault.Tx) error {
		value.Discard()
		tx.Reason, tx.ClaimedActor = "", ""
		s, err := b.StandIn(key)
		switch {
		case s == nil:
		case s.Repeats && repeat:
			value, err = s.Put(q.r.Context(), tx)
		default:
			s.Delete(tx)
		}
		return err
	})
	return err
}
