package vault

// A shared batch of events is encrypted line by line, under the data key of each event's subject (docs/format.md §58). Its writer
// sends the plaintext, as for any value.

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/retain"
)

// maxShared bounds the plaintext in bytes, because a client gets it in one answer with a proof.
const maxShared = 1 << 20

// sharedBatch is what the committer records of one, directly before its transaction.
type sharedBatch struct {
	Value record.ID        `json:"value"`
	Lines []retain.DataKey `json:"lines"`
}

var errNoSharing = fmt.Errorf("%w: the vault's policy lacks the feature %s, which a shared batch needs; file the events again", base.ErrConflict, retain.MetadataFeature)

// SharesBatches reports whether the vault's policy allows shared batches.
func (v *Vault) SharesBatches() bool {
	return slices.Contains(v.View().Policy().Features, retain.MetadataFeature)
}

// encryptShared is [encrypter.encrypt] for a shared batch. The batch itself gets no data subject.
func (e *encrypter) encryptShared(ctx context.Context, i int, f filing) error {
	op, original := &e.plain.ops[i], e.edit().contents[i]
	plain, err := e.vault.plaintext(original)
	if err != nil {
		return err
	}
	subjects, err := e.subjectsOfLines(op, plain, f)
	if err != nil {
		return err
	}
	lines, keys := make([]retain.DataKey, len(subjects)), make([]*encryption.DataKey, len(subjects))
	for n, subject := range subjects {
		pseudonym, err := e.pseudonym(filing{subject: subject})
		if err == nil {
			keys[n], err = e.vault.ledger.DataKeys.For(ctx, e.classes.Get(f.class), pseudonym, op)
		}
		if err != nil {
			return err
		}
		lines[n] = retain.DataKey{ID: keys[n].ID, Class: f.class, Pseudonym: pseudonym}
	}
	if original.upload != nil {
		e.replaced = append(e.replaced, original)
	}
	e.tx.contents[i] = Bytes(plain)
	if err := e.encrypt(ctx, i, filing{class: f.class}, keys...); err != nil {
		return err
	}
	e.tx.shared = append(e.tx.shared, sharedBatch{e.tx.ops[i].Value, lines})
	return nil
}

// subjectsOfLines returns that of each event in a shared batch.
func (e *encrypter) subjectsOfLines(op *record.Op, plain []byte, f filing) (subjects []string, err error) {
	b, err := events.ParseBatch(op.Key, op.Type)
	if err == nil {
		err = b.Each(plain, func(event *events.Event) error {
			subjects = append(subjects, event.CertainSubject(b.SubjectField))
			return event.CheckSubject(b.SubjectField)
		})
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	case !e.vault.SharesBatches():
		return nil, errNoSharing
	case len(plain) > maxShared:
		return nil, &base.LimitError{Field: "shared batch of events", Value: uint64(len(plain)), Limit: maxShared}
	case len(subjects) > encryption.MaxLines:
		return nil, &base.LimitError{Field: "events in a shared batch", Value: uint64(len(subjects)), Limit: encryption.MaxLines}
	case len(subjects) != bytes.Count(plain, []byte("\n")) || slices.Contains(subjects, ""):
		return nil, fmt.Errorf("%w: each line of a shared batch must be an event that names its data subject", base.ErrInvalid)
	case f.subject != "" && f.subject != events.KeyPrefix(b.Stream): // that stands in where a binding requires one
		return nil, fmt.Errorf("%w: a shared batch cannot have a data subject of its own", base.ErrInvalid)
	}
	return subjects, nil
}

// sharedFacts returns the facts of a request's shared batches, and the markers that their lines need.
func (c *committer) sharedFacts(r *Request) (map[string][]byte, error) {
	facts, next := map[string][]byte{}, c.ledger.Tip.Next
	var keys []retain.DataKey
	seen := map[encryption.KeyID]bool{}
	for _, b := range r.shared {
		key, text := retain.SharedFact(next+1, b.Value, b.Lines)
		facts[key] = text
		for _, line := range b.Lines {
			if !seen[line.ID] {
				seen[line.ID], keys = true, append(keys, line)
			}
		}
	}
	markers, err := retain.Unmarked(c.ledger.FactsBefore(next), keys, false, c.ledger.Tip.Time)
	for _, key := range markers {
		facts[key] = nil
	}
	return facts, err
}
