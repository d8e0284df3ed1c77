package object

import (
	"encoding/json"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Setting is the key in [record.SpaceSystem] of one setting of a bucket. Its value is JSON with the member "v".
type Setting string

// The settings besides the default retention.
const (
	LifecycleSetting Setting = "s3/lifecycle"
	CORSSetting      Setting = "s3/cors"
	TagsSetting      Setting = "s3/tags"
	deletedSetting   Setting = "s3/deleted"
)

type storedSetting[T any] struct {
	V     int `json:"v"`
	Rules []T `json:"rules,omitempty"`
}

// Rules returns the rules of a setting, or nil if it has none.
func Rules[T any](b *Bucket, s Setting) ([]T, error) {
	e, err := b.view.In(record.SpaceSystem).Get([]byte(s))
	if errors.Is(err, base.ErrNotFound) {
		return nil, nil
	}
	var text []byte
	if err == nil {
		text, err = b.read(e)
	}
	var stored storedSetting[T]
	if err == nil && (json.Unmarshal(text, &stored) != nil || stored.V != 1) {
		err = fmt.Errorf("%w: the setting %s in record %d is not of version 1; upgrade Graven", base.ErrUnsupported, s, e.Seq)
	}
	return stored.Rules, err
}

// SetRules adds new rules of a setting to a transaction. If there are none, it removes the setting, unless that is absent.
func SetRules[T any](b *Bucket, tx *vault.Tx, s Setting, rules []T) error {
	if len(rules) == 0 {
		return b.unset(tx, s)
	}
	text, err := json.Marshal(storedSetting[T]{1, rules})
	s.put(tx, text)
	return err
}

func (s Setting) put(tx *vault.Tx, text []byte) {
	tx.In(record.SpaceSystem)
	tx.Put([]byte(s), vault.Bytes(text), vault.PutOptions{Type: "application/json"})
	tx.In(record.SpaceUser)
}

func (b *Bucket) has(s Setting) (bool, error) {
	_, err := b.view.In(record.SpaceSystem).Get([]byte(s))
	if errors.Is(err, base.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (b *Bucket) unset(tx *vault.Tx, s Setting) error {
	has, err := b.has(s)
	if has {
		tx.In(record.SpaceSystem)
		tx.Delete([]byte(s), vault.DeleteOptions{AllowAbsent: true})
		tx.In(record.SpaceUser)
	}
	return err
}

// Empty reports whether S3 shows no version and no delete marker.
func (b *Bucket) Empty() (bool, error) {
	page, _, err := b.List(Query{Versions: true, Limit: 1})
	return err == nil && len(page) == 0, err
}

// Deleted reports whether the bucket was deleted, and is still empty. So a key that any API writes brings it back, and no
// write that raced with the deletion is out of reach.
func (b *Bucket) Deleted() (bool, error) {
	if marked, err := b.has(deletedSetting); !marked {
		return false, err
	}
	return b.Empty()
}

// SetDeleted adds the deletion of an empty bucket to a transaction, or its creation after that. The vault stays as it is.
func (b *Bucket) SetDeleted(tx *vault.Tx, deleted bool) error {
	if !deleted {
		return b.unset(tx, deletedSetting)
	}
	tx.RequireUnchanged(nil, nil, b.Seq())
	deletedSetting.put(tx, []byte(`{"v":1}`))
	return nil
}
