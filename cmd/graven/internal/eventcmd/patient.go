package eventcmd

import (
	"context"
	"errors"
	"iter"

	"graven/cmd/graven/internal/target"
	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// patientSource lets a search outlast an outage. The position stays the same, so no match is printed twice.
type patientSource struct {
	from     eventsearch.Source
	patience *target.Patience
}

func (s patientSource) Prove(ctx context.Context, kind string, keys record.RangeSubject) (claim proof.Claim, err error) {
	err = s.patience.Do(ctx, func() error {
		claim, err = s.from.Prove(ctx, kind, keys)
		return err
	})
	return claim, err
}

func (s patientSource) Declaration(ctx context.Context, stream string) (claim proof.Claim, err error) {
	err = s.patience.Do(ctx, func() error {
		claim, err = s.from.Declaration(ctx, stream)
		return err
	})
	return claim, err
}

func (s patientSource) Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		rest := list
		err := s.patience.Do(ctx, func() error {
			for value, err := range s.from.Read(ctx, rest) {
				if err != nil && !errors.Is(err, retention.ErrErased) {
					return err
				}
				rest = rest[1:]
				if !yield(value, err) {
					break
				}
			}
			return nil
		})
		if err != nil {
			yield(nil, err)
		}
	}
}
