package vault

// Only batches of events may be written under the prefix of a declared stream (docs/format.md §54). Its keys are write-once,
// so anything else would fail the searches of its hour for good. The rule needs the plaintext, so it runs in the caller's
// goroutine, before encryption. Verifiers apply it when they search.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/subjects"
)

// checkEvents refuses a transaction that would change a stream, or file an event wrongly.
func (v *Vault) checkEvents(tx *Tx) error {
	if tx == nil {
		return nil
	}
	var stream, declared string // of the last op under the prefix of any stream
	pointers := pointersOf(tx)
	for i := range tx.ops {
		op := &tx.ops[i]
		if op.Space != record.SpaceUser && op.Space != record.SpaceHidden || !op.Kind.WritesKey() {
			continue
		}
		name := events.StreamOf(op.Key)
		if name == "" {
			continue
		}
		if name != stream {
			e, err := v.View().In(record.SpaceSystem).Get([]byte(events.Prefix + name))
			if err != nil && !errors.Is(err, base.ErrNotFound) {
				return err
			}
			stream, declared = name, e.Type
		}
		if declared == "" {
			continue
		}
		var err error
		if op.Space == record.SpaceHidden { // its key begins with that of the version
			err = v.checkHiding(op)
		} else {
			err = v.checkBatch(tx, i, declared, pointers)
		}
		if err != nil {
			return &base.OpError{Op: i, Err: err}
		}
	}
	return nil
}

// checkHiding refuses to delete a batch the way S3 deletes a version, after which pruning would destroy it.
func (v *Vault) checkHiding(op *record.Op) error {
	key, _ := retention.Scope{Kind: retention.OfVersion, Value: string(op.Key)}.VersionKey()
	e, err := v.View().Get([]byte(key))
	if errors.Is(err, base.ErrNotFound) {
		return nil
	}
	if err == nil && op.Kind == record.OpPut && e.Live && retention.VersionScope(e.Key, e.N).Value == string(op.Key) {
		return errEventsStay(e.Key)
	}
	return err
}

func errEventsStay(key []byte) error {
	return fmt.Errorf("%w: key %s belongs to the event stream %q, whose events cannot be deleted", base.ErrDenied, base.KeyText(key), events.StreamOf(key))
}

// streamHour is an hour of a stream, by its start in seconds.
type streamHour struct {
	stream string
	start  int64
}

// pointersOf returns the spans of the valid pointers that a transaction puts.
func pointersOf(tx *Tx) (spans map[streamHour][]events.Span) {
	for i := range tx.ops {
		op := &tx.ops[i]
		if op.Type != events.PointerType || op.Kind != record.OpPut || op.Space != record.SpaceUser {
			continue
		}
		if p, err := events.ParsePointer(op.Key, op.Type); err == nil {
			if spans == nil {
				spans = map[streamHour][]events.Span{}
			}
			at := streamHour{p.Stream, p.Hour.Unix()}
			spans[at] = append(spans[at], p.Span)
		}
	}
	return spans
}

func (v *Vault) checkBatch(tx *Tx, i int, declared string, pointers map[streamHour][]events.Span) error {
	op, c := &tx.ops[i], tx.contents[i]
	stream := events.StreamOf(op.Key)
	b, err := events.ParseBatch(op.Key, op.Type)
	isPointer := events.IsPointer(op.Key) && events.HasPointers(declared) && c.Size() == 0
	if isPointer {
		_, err = events.ParsePointer(op.Key, op.Type)
	}
	isPointed := func(s events.Span) bool { return s.Covers(b.Span()) }
	switch _, once := v.View().Policy().WritesOnce(op.StoredKey()); {
	case op.Kind == record.OpDelete:
		return errEventsStay(op.Key)
	case err != nil:
		return fmt.Errorf(`%w: key %s belongs to the event stream %q, which takes only batches of events; use "%w"`, base.ErrDenied, base.KeyText(op.Key), stream, notice.Run("graven events add %s FILE", stream))
	case isPointer && once:
		return nil
	case !fitsStream(&b, declared) || !once:
		return fmt.Errorf("%w: the settings of the event stream %q have changed; file the events again", base.ErrConflict, stream)
	case b.Shared && !v.SharesBatches():
		return errNoSharing
	case c.Size() > events.MaxBatch:
		return &base.LimitError{Field: "batch of events", Value: c.Size(), Limit: events.MaxBatch}
	case events.HasPointers(declared) && (!b.Counted || b.Doubtful() && !slices.ContainsFunc(pointers[streamHour{stream, b.Hour.Unix()}], isPointed)):
		return fmt.Errorf("%w: stream %q: a search by dates would miss events with an uncertain time, because their batch has no pointer; "+
			"upgrade the program that adds them to 0.6.0", base.ErrUnsupported, stream)
	}
	if b.Version > v.NewestBatches() {
		if err := v.replica.peers.Admit(formatgate.StoredTimes); err != nil { // another node may have known more
			return fmt.Errorf("%w: file the events again: %v", base.ErrConflict, err)
		}
	}
	value, err := v.plaintext(c)
	if err != nil {
		return err
	}
	subject := cmp.Or(cmp.Or(c.secret, &secret{}).subject, tx.DataSubject)
	err = checkBatchEvents(&b, value, subject)
	if err == nil && b.Counted && b.Doubted > 0 { // the key has both counts
		err = checkBatchEvents(new(b.WithoutDoubts()), value, subject)
	}
	if errors.Is(err, events.ErrSeveralSubjects) {
		return fmt.Errorf("%w: stream %q: %w", base.ErrInvalid, stream, err)
	}
	if err != nil {
		return fmt.Errorf("%w: key %s: %w", base.ErrDenied, base.KeyText(op.Key), err)
	}
	return nil
}

// NewestBatches returns the newest version of batches that every replica is known to read.
func (v *Vault) NewestBatches() int {
	if peers := v.replica.peers; peers != nil && !peers.Have(formatgate.StoredTimes) {
		return events.BatchVersion
	}
	return events.StoredTimes
}

func checkBatchEvents(b *events.Batch, value []byte, subject string) error {
	var guesses events.Guesses
	err := b.Each(value, func(e *events.Event) error {
		guesses.Count(e)
		if own := e.Subject(b.SubjectField); own != "" && !b.Shared && !subjects.Same(own, subject) {
			return fmt.Errorf("%w: an event is about another data subject than its batch", events.ErrMisfiled)
		}
		return e.CheckSubject(b.SubjectField)
	})
	if err == nil && b.Counted && guesses != b.Guesses {
		return fmt.Errorf("%w: the counts at the end of the key are not those of its events", events.ErrMisfiled)
	}
	return err
}

// fitsStream reports whether a stream with a declared media type takes a batch. Compression is up to the writer. So is version 1,
// which the clients of 0.5.0 write, unless the stream says how to read its times. Every stream takes the later
// versions.
func fitsStream(b *events.Batch, declared string) bool {
	settings, rules, err := events.ParseRules(declared)
	if err != nil || settings != b.Settings {
		return false
	}
	if b.Version < events.Version {
		return rules.Automatic()
	}
	own := b.Rules
	own.Version, own.Compress, own.Shared = rules.Version, rules.Compress, false
	return own == rules
}

// plaintext returns the bytes of a value that is not committed yet.
func (v *Vault) plaintext(c Content) (value []byte, err error) {
	if c.upload == nil {
		return c.bytes, nil
	}
	err = v.readStaged(c, c.stagedKey() != nil, func(r io.Reader) (err error) {
		value, err = io.ReadAll(r)
		return err
	})
	return value, err
}
