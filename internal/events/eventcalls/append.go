package eventcalls

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"graven/internal/events/eventfiling"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Vault is where events are appended. It must be safe for concurrent use.
type Vault interface {
	// Open returns a stream with its class, and creates a new one. Unless fresh is set, the answer may be an earlier one.
	Open(ctx context.Context, name string, fresh bool) (*events.Stream, error)
	// Commit puts batches in one transaction, and returns its Seq, Replayed and Warnings.
	Commit(ctx context.Context, id, class string, batches []eventfiling.Batch) (*events.Appended, error)
	// Transaction returns the verified id and ops of a record.
	Transaction(ctx context.Context, seq uint64) (id string, ops []record.Op, err error)
	// Value returns the verified plaintext of an op of a record.
	Value(ctx context.Context, seq uint64, number int, op *record.Op) ([]byte, error)
	// Explain classifies an error of Open or Commit.
	Explain(err error) Failure
}

// Call is one transaction with events.
type Call struct {
	Stream string
	Events []Event
	ID     string
	Time   time.Time
}

// NewCall checks the arguments of a library's call. The error matches [events.ErrInvalid].
func NewCall(stream string, list []any, o events.AppendOptions) (c *Call, err error) {
	c = &Call{Stream: stream, ID: o.ID, Time: o.Time}
	if c.ID == "" {
		c.ID = rand.Text()
	}
	if c.Time.IsZero() {
		c.Time = time.Now()
	} else if year := c.Time.UTC().Year(); year < 1970 || year > 2261 {
		return nil, fmt.Errorf("%w: the time of the call is in the year %d, expected 1970 to 2261", events.ErrInvalid, year)
	}
	if len(c.ID) > record.MaxName || !utf8.ValidString(c.ID) {
		return nil, fmt.Errorf("%w: id %.40q: expected at most %d bytes of UTF-8", events.ErrInvalid, c.ID, record.MaxName)
	}
	if err := events.CheckName(stream); err != nil {
		return nil, fmt.Errorf("%w: %w", events.ErrInvalid, err)
	}
	c.Events, err = EncodeAll(list)
	return c, err
}

// Append stores the events of a call once. One of its results is nil.
func (c *Call) Append(ctx context.Context, v Vault) (*events.Appended, *Failure) {
	const refilings = 3 // others may keep changing the settings
	unknown := false
	s, f := c.open(ctx, v, false)
	for stale := 0; f == nil; stale++ {
		var done *events.Appended
		if done, f = c.commit(ctx, v, s); f == nil {
			return done, nil
		}
		unknown = unknown || f.Unknown
		if f.Cause != Stale && f.Cause != Denied || stale == refilings {
			break
		}
		now, failed := c.open(ctx, v, true)
		if failed == nil && *now == *s && f.Cause == Denied {
			break
		}
		s, f = now, failed
	}
	f.Unknown = unknown
	return nil, f
}

func (c *Call) open(ctx context.Context, v Vault, fresh bool) (*events.Stream, *Failure) {
	s, err := v.Open(ctx, c.Stream, fresh)
	if err == nil {
		err = eventfiling.CheckZone(s.Zone)
	}
	if err == nil {
		return s, nil
	}
	f := &Failure{Err: fmt.Errorf("open the stream %q: %w", c.Stream, err)}
	if v.Explain(err).Cause == Temporary {
		f.Cause = Temporary
	}
	return nil, f
}

// commit files the events by some settings, and commits them.
func (c *Call) commit(ctx context.Context, v Vault, s *events.Stream) (*events.Appended, *Failure) {
	filer := eventfiling.NewFiler(s, c.Time)
	filer.Origin = eventfiling.Program
	sum := sha256.Sum256([]byte(c.ID))
	filer.Tag = base32.StdEncoding.EncodeToString(sum[:])[:10]
	for _, line := range Lines(s, c.Events, c.Time) {
		_ = filer.Continue("") // no event takes the time of the one before it; only a lead can be malformed
		filer.Add(line)
	}
	batches := filer.Finish()

	var f Failure
	done, err := v.Commit(ctx, c.ID, s.Class, batches) // a named class puts the batches into blocks that expire together
	if err != nil {
		f = v.Explain(err)
	}
	if f.Cause == Denied && s.Class != "" { // some hours may be bound to another class
		unknown := f.Unknown
		if done, err = v.Commit(ctx, c.ID, "", batches); err != nil {
			f = v.Explain(err)
			f.Unknown = f.Unknown || unknown
		}
	}
	switch {
	case err == nil:
	case f.Cause == UsedKey:
		f.Err = &events.UsedIDError{ID: c.ID}
		return nil, &f
	case f.Cause == UsedID:
		same, unreadable := c.isStoredIn(ctx, v, f.Seq)
		if unreadable != nil {
			f.Err = fmt.Errorf("%w (%w)", &events.UsedIDError{ID: c.ID, Seq: f.Seq}, unreadable)
			return nil, &f
		}
		if !same {
			f.Err = &events.UsedIDError{ID: c.ID, Seq: f.Seq, Different: true}
			return nil, &f
		}
		done = &events.Appended{Seq: f.Seq, Replayed: true}
	default:
		return nil, &f
	}
	done.ID, done.Warnings = c.ID, slices.Concat(notice.Texts(filer.Warnings(s)), done.Warnings)
	return done, nil
}

// isStoredIn reports whether a record has exactly the call's events, as a call at another moment would have stored them.
func (c *Call) isStoredIn(ctx context.Context, v Vault, seq uint64) (bool, error) {
	id, ops, err := v.Transaction(ctx, seq)
	if err != nil {
		return false, err
	}
	if id != c.ID {
		return false, fmt.Errorf("record %d has another id", seq)
	}
	var first events.Batch
	var stored [][]byte
	size := 0
	for i := range ops {
		op := &ops[i]
		if op.Type == events.PointerType {
			continue
		}
		b, err := events.ParseBatch(op.Key, op.Type)
		isBatch := err == nil && op.Kind == record.OpPut && op.Space == record.SpaceUser && op.Size <= 2*events.MaxBatch
		if !isBatch || b.Stream != c.Stream || size > events.MaxAppendBytes+len(c.Events)*maxStamp {
			return false, nil
		}
		value, err := v.Value(ctx, seq, i, op)
		if err == nil {
			value, err = b.Lines(value)
		}
		if err != nil {
			return false, err
		}
		if len(stored)+bytes.Count(value, []byte("\n")) > len(c.Events) {
			return false, nil
		}
		first = b
		for line := range bytes.Lines(value) {
			if len(line) == 1 && b.Shared {
				return false, fmt.Errorf("an event of record %d: %w", seq, retention.ErrErased)
			}
			event := b.EventOf(line[:len(line)-1])
			stored, size = append(stored, event), size+len(event)+1
		}
	}
	slices.SortFunc(stored, bytes.Compare)
	// A stored batch can have an earlier version that reads it alike, which may not be the version that decided about a missing time.
	s := &events.Stream{Settings: first.Settings, Rules: first.Rules}
	for _, s.Version = range []int{events.BatchVersion, events.Version, 0} {
		own := Lines(s, c.Events, first.Arrived)
		slices.SortFunc(own, bytes.Compare)
		if slices.EqualFunc(own, stored, bytes.Equal) {
			return true, nil
		}
	}
	return false, nil
}
