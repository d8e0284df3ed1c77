package eventsearch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"graven/proof"
	"graven/record/encryption"
	"graven/record/events"
	"graven/record/retention"
)

const (
	// A job takes batches until it has so many, or so many bytes. One answer of a server has room for them.
	jobBatches, jobBytes = 256, 1 << 20
	// A search reads so many jobs, and so many bytes, ahead of the one whose matches it delivers.
	aheadJobs, aheadBytes = 8, 2 * events.MaxBatch
	// A job keeps so many matches. A match takes far more memory than the shortest event.
	jobMatches = 16 << 10
)

// job is some neighbouring batches on their way through a search. Its results may be read once done is closed.
type job struct {
	batches []*proof.Present
	size    uint64 // about that of their lines
	most    uint64 // the greatest size that their lines can have
	done    chan struct{}
	tally   events.Tally
	matches []Match
	crowded []crowdedBatch // their matches follow those in matches
	err     error
}

// crowdedBatch is a checked batch whose matches its job had no room for. They are found again when they are delivered.
type crowdedBatch struct {
	*proof.Present
	value []byte
}

func (j *job) weight() int64 { return int64(min(j.most, aheadBytes)) }

func (j *job) add(p *proof.Present) {
	const usualRatio = 6
	size, most := p.Size, p.Size
	if _, rules, _ := events.ParseRules(p.Type); rules.Compress { // running the job reports a wrong type
		size, most = usualRatio*p.Size, events.MaxRatio*p.Size
	}
	j.batches, j.size, j.most = append(j.batches, p), j.size+size, j.most+most
}

func (j *job) run(ctx context.Context, from Source, s *events.Search) error {
	for _, p := range j.batches {
		if p.Size > events.MaxBatch+encryption.Overhead {
			return fmt.Errorf("key %q: %w: a batch cannot have %d bytes", p.Key, events.ErrMisfiled, p.Size)
		}
	}
	read := 0
	for value, err := range from.Read(ctx, j.batches) {
		p := j.batches[read]
		switch read++; {
		case errors.Is(err, retention.ErrErased):
			if _, err := events.ParseBatch(p.Key, p.Type); err != nil {
				return err
			}
			j.tally.Erased++
			continue
		case err != nil:
			return fmt.Errorf("key %q: %w", p.Key, err)
		}
		if err := j.filter(ctx, s, p, value); err != nil {
			return err
		}
	}
	if read != len(j.batches) {
		return fmt.Errorf("the source gave %d of %d batches", read, len(j.batches))
	}
	return nil
}

func (j *job) filter(ctx context.Context, s *events.Search, p *proof.Present, value []byte) error {
	before, crowded := len(j.matches), len(j.crowded) > 0
	err := s.ScanContext(ctx, p.Key, p.Type, value, &j.tally, func(e *events.Event) error {
		crowded = crowded || len(j.matches) == jobMatches
		if !crowded {
			j.matches = append(j.matches, Match{e.Clone(), p.Seq})
		}
		return nil
	})
	if crowded {
		j.matches, j.crowded = j.matches[:before], append(j.crowded, crowdedBatch{p, value})
	}
	return err
}

func (j *job) deliver(ctx context.Context, s *events.Search, found func(*Match) error) error {
	var m Match // a copy, so that the job does not keep what found makes the event remember
	for _, m = range j.matches {
		if err := found(&m); err != nil {
			return err
		}
	}
	for _, b := range j.crowded {
		err := s.ScanContext(ctx, b.Key, b.Type, b.value, &events.Tally{}, func(e *events.Event) error {
			m = Match{*e, b.Seq}
			return found(&m)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// jobsOf gathers batches into jobs.
func jobsOf(list iter.Seq2[*proof.Present, error]) iter.Seq2[*job, error] {
	return func(yield func(*job, error) bool) {
		j := &job{}
		for p, err := range list {
			if err != nil {
				yield(nil, err)
				return
			}
			j.add(p)
			if len(j.batches) < jobBatches && j.size < jobBytes {
				continue
			}
			if !yield(j, nil) {
				return
			}
			j = &job{}
		}
		if len(j.batches) > 0 {
			yield(j, nil)
		}
	}
}

// scan reads and filters batches concurrently, and delivers their matches in order.
func scan(ctx context.Context, from Source, s *events.Search, list func(context.Context) iter.Seq2[*proof.Present, error], found func(*Match) error) (total events.Tally, err error) {
	group, ctx := errgroup.WithContext(ctx)
	ordered, work := make(chan *job, aheadJobs), make(chan *job, aheadJobs+2)
	memory := semaphore.NewWeighted(aheadBytes)
	group.Go(func() error {
		defer close(ordered)
		defer close(work)
		for j, err := range jobsOf(list(ctx)) {
			if err == nil {
				j.done, err = make(chan struct{}), memory.Acquire(ctx, j.weight())
			}
			if err != nil {
				return err
			}
			select {
			case ordered <- j:
				work <- j // it has room for all that is ordered and not delivered
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	for range min(runtime.GOMAXPROCS(0)+1, aheadJobs) {
		group.Go(func() error {
			for j := range work {
				j.err = j.run(ctx, from, s)
				close(j.done)
			}
			return nil
		})
	}
	group.Go(func() error {
		for j := range ordered {
			if <-j.done; j.err != nil {
				return j.err
			}
			total.Add(j.tally)
			if err := j.deliver(ctx, s, found); err != nil {
				return err
			}
			memory.Release(j.weight())
		}
		return nil
	})
	err = group.Wait()
	return total, err
}
