package object

import (
	"encoding/json"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// storedTags replaces the tags that a version was written with.
type storedTags struct {
	V    int               `json:"v"`
	Tags map[string]string `json:"tags,omitempty"`
}

// Tags returns the present tags of a version. There are none if they were erased.
func (b *Bucket) Tags(info *Info) (map[string]string, error) {
	e, err := b.view.In(record.SpaceTags).Get(hiddenKey(info.Entry))
	if errors.Is(err, base.ErrNotFound) {
		return info.Tags, nil
	}
	var text []byte
	if err == nil {
		text, err = b.read(e)
	}
	if errors.Is(err, retention.ErrErased) {
		return nil, nil
	}
	var stored storedTags
	if err == nil && (json.Unmarshal(text, &stored) != nil || stored.V != 1) {
		err = fmt.Errorf("%w: the tags in record %d are not of version 1; upgrade Graven", base.ErrUnsupported, e.Seq)
	}
	return stored.Tags, err
}

// SetTags adds new tags of the version to a transaction. They are encrypted as the version is, for a data subject that
// the caller has found to be the version's.
func (p *Protection) SetTags(tx *vault.Tx, tags map[string]string, subject string) {
	text, _ := json.Marshal(storedTags{1, tags}) // it has only strings
	value := vault.Bytes(text)
	if p.encryptedIn != "" {
		value = value.Encrypted(p.encryptedIn, subject)
	}
	p.bucket.requireVisible(tx, p.entry)
	tx.In(record.SpaceTags)
	tx.Put(hiddenKey(p.entry), value, vault.PutOptions{Type: "application/json"})
	tx.In(record.SpaceUser)
}
