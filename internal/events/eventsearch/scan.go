package eventsearch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"graven/internal/format/proof"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

const (
	// A job takes batches until it has so many, or so many bytes. One answer of a server has room for them.
	jobBatches, jobBytes = 256, 1 << 20
	// A search reads at least so many jobs, and at most so many bytes, ahead of the one whose result it delivers.
	aheadJobs, aheadBytes = 8, 4 * events.MaxBatch
)

// lister yields the batches of a search in the order of their results.
type lister func(context.Context) iter.Seq2[*proof.Present, error]

// result is what a job makes of its batches.
type result interface {
	// take scans a batch. It runs concurrently with other jobs.
	take(ctx context.Context, by *Scanner, p *proof.Present, value []byte, t *events.Tally) error
	// deliver runs after the last batch, and after that of each earlier job.
	deliver(ctx context.Context) error
}

// job is some neighbouring batches on their way through a search. Its results may be read once done is closed.
type job struct {
	batches []*proof.Present
	size    uint64 // about that of their lines
	most    uint64 // the greatest size that their lines can have
	done    chan struct{}
	tally   events.Tally
	result  result
	err     error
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

func (j *job) run(ctx context.Context, from Source, by *Scanner) error {
	for _, p := range j.batches {
		if p.Size > events.MaxBatch+encryption.Overhead {
			return fmt.Errorf("key %q: %w: a batch cannot have %d bytes", p.Key, events.ErrMisfiled, p.Size)
		}
		if p.Enc == "" && events.IsShared(p.Type) { // nothing would prove that its empty lines are erased
			return fmt.Errorf("key %q: %w: a shared batch must be encrypted", p.Key, events.ErrMisfiled)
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
		if err := j.result.take(ctx, by, p, value, &j.tally); err != nil {
			return err
		}
	}
	if read != len(j.batches) {
		return fmt.Errorf("the source gave %d of %d batches", read, len(j.batches))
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

// scan reads and filters batches concurrently, and delivers their results in order.
func scan(ctx context.Context, from Source, s *events.Search, list lister, newResult func() result) (total events.Tally, err error) {
	group, ctx := errgroup.WithContext(ctx)
	workers := runtime.GOMAXPROCS(0) + 1 // one may be waiting for a disk or a server
	ahead := max(aheadJobs, 2*workers)
	ordered, work := make(chan *job, ahead), make(chan *job, ahead+2)
	memory := semaphore.NewWeighted(aheadBytes)
	group.Go(func() error {
		defer close(ordered)
		defer close(work)
		for j, err := range jobsOf(list(ctx)) {
			if err == nil {
				j.done, j.result = make(chan struct{}), newResult()
				err = memory.Acquire(ctx, j.weight())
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
	for range workers {
		group.Go(func() error {
			by := NewScanner(s)
			defer by.Close()
			for j := range work {
				j.err = j.run(ctx, from, by)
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
			if err := j.result.deliver(ctx); err != nil {
				return err
			}
			memory.Release(j.weight())
		}
		return nil
	})
	err = group.Wait()
	return total, err
}
