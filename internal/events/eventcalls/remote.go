package eventcalls

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"sync"

	"connectrpc.com/connect"

	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Remote is the [eventsearch.Source] of a server's vault at a record. Its functions are calls
// of a verifying client, whose package imports this one.
type Remote struct {
	At uint64
	// Claim proves a subject. With values, it also returns those plaintexts that the answer had.
	Claim func(ctx context.Context, subject string, values bool) (proof.Claim, map[record.ID][]byte, error)
	// Value reads the plaintext of a key.
	Value func(ctx context.Context, p *proof.Present) io.ReadCloser
	// Translate gives the client's errors their kinds. It may be nil.
	Translate func(error) error

	erased sync.Map // the name of a data key → the verified error that says it is shredded
}

func (r *Remote) translated(err error) error {
	if r.Translate == nil {
		return err
	}
	return r.Translate(err)
}

// Prove returns the claim of a list or a count.
func (r *Remote) Prove(ctx context.Context, kind string, s record.RangeSubject) (proof.Claim, error) {
	s.At = r.At
	claim, _, err := r.Claim(ctx, kind+":"+s.Format(), false)
	return claim, r.translated(err)
}

// Declaration returns no claim if the server refuses it, as one of 0.5.0 does for most callers. Its streams have no pointers.
func (r *Remote) Declaration(ctx context.Context, stream string) (proof.Claim, error) {
	claim, _, err := r.Claim(ctx, eventsearch.DeclarationSubject(stream), false)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return nil, nil
	}
	return claim, r.translated(err)
}

// Read gets the values with one list of their range. One that the answer lacks is requested by itself, which tells why.
func (r *Remote) Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		first := slices.MinFunc(list, func(a, b *proof.Present) int { return bytes.Compare(a.Key, b.Key) }).Key // the list may descend
		s := record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(events.KeyPrefix(events.StreamOf(first))), From: first, Limit: uint64(len(list)), At: r.At}
		_, values, err := r.Claim(ctx, "list:"+s.Format(), true)
		if err = r.translated(err); err != nil && !errors.Is(err, retention.ErrErased) {
			yield(nil, err)
			return
		}
		for _, p := range list {
			value, has := values[p.Value]
			if err = nil; !has {
				value, err = r.read(ctx, p)
			}
			if !yield(value, err) {
				return
			}
		}
	}
}

func (r *Remote) read(ctx context.Context, p *proof.Present) ([]byte, error) {
	if err, is := r.erased.Load(p.Enc); is {
		return nil, err.(error)
	}
	from := r.Value(ctx, p)
	defer from.Close()
	value := bytes.NewBuffer(make([]byte, 0, p.Size+bytes.MinRead))
	_, err := value.ReadFrom(from)
	if err = r.translated(err); errors.Is(err, retention.ErrErased) {
		if by, is := errors.AsType[*retention.ErasedError](err); is && by.DataKey != "" && p.Enc != "" {
			r.erased.Store(p.Enc, err)
		}
	}
	return value.Bytes(), err
}
