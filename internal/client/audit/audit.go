package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/cache"
	"graven/internal/util/private"
)

// Auditor audits logs. Once, Follow and Close are for one goroutine at a time; its metrics may be
// collected meanwhile.
type Auditor struct {
	o       Options
	disk    io.Closer
	lock    io.Closer
	dir     fsx.Dir
	http    *http.Client
	pages   *cache.Pages // of all states
	metrics metrics
	places  []*place   // URLs that are not known to be of one log
	telling sync.Mutex // held while Options.Report or Options.Progress runs

	mu      sync.Mutex // guards what follows, and what changes of a target
	targets []*target  // only grows
	byURL   map[string]*target
}

// Open opens the folder of an auditor, which is the only one there until Close. It asks no server
// yet. Errors wrap [ErrOptions], or are the disk's.
func Open(o Options) (*Auditor, error) {
	if err := o.settle(); err != nil {
		return nil, err
	}
	a := &Auditor{o: o, pages: cache.NewPages(o.Memory / 2), metrics: newMetrics(), byURL: map[string]*target{}}
	a.http = &http.Client{Transport: line{o.Transport, o.Stall}}
	for _, url := range o.URLs {
		if err := a.name(url); err != nil {
			return nil, err
		}
	}
	if err := private.MkdirAll(o.Dir); err != nil { // a state has the names of keys
		return nil, err
	}
	disk, err := osfs.Open(o.Dir)
	if err != nil {
		return nil, err
	}
	a.disk, a.dir = disk, fsx.NewDir(disk, rules)
	if a.lock, err = disk.Lock(lockFile, fmt.Sprint("auditor, pid ", os.Getpid())); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", o.Dir, err), disk.Close())
	}
	if err := a.recall(); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Close gives the folder back.
func (a *Auditor) Close() error { return errors.Join(a.lock.Close(), a.disk.Close()) }

// Once makes one round over each log. Nil: all were finished, and found nothing. Else the error is
// the first [*Finding], or that of ctx, or wraps that of a round which was not finished: [ErrAway]
// only if there is no other.
func (a *Auditor) Once(ctx context.Context) error {
	s := a.newShift(ctx)
	defer s.stop()
	s.start(true)
	s.rounds.Wait()
	if err := cmp.Or(s.found, context.Cause(ctx)); err != nil || s.unfinished <= 1 {
		return cmp.Or(err, s.why)
	}
	return fmt.Errorf("%w; %d rounds in total did not finish", s.why, s.unfinished)
}

// listEvery is after how many rounds a server is asked again which vaults it has: that costs more than
// a probe of each.
const listEvery = 10

// Follow begins a round over each log so often, unless the last one still runs, until ctx ends or
// there is a finding. It returns the first [*Finding], or nil. Rounds that are not finished are
// reported and tried again; only if options or keys fit no log at all does that end it.
func (a *Auditor) Follow(ctx context.Context, every time.Duration) error {
	if every <= 0 {
		return fmt.Errorf("%w: the interval between rounds is %v, expected more than 0", ErrOptions, every)
	}
	s := a.newShift(ctx)
	defer s.stop()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for n := 0; s.ctx.Err() == nil; n++ {
		s.start(n%listEvery == 0)
		select {
		case <-tick.C:
		case <-s.ctx.Done():
		}
	}
	s.rounds.Wait()
	if s.found == nil && ctx.Err() == nil {
		return s.why
	}
	return s.found
}

// shift is one call of Once or Follow.
type shift struct {
	*Auditor
	ctx     context.Context
	stop    func()
	workers chan struct{} // has a place for each
	rounds  sync.WaitGroup

	// Guarded by mu:
	found      error            // the first finding
	why        error            // a round was not finished
	unfinished int              // so many were not
	unfit      map[*target]bool // logs that options or keys do not fit
}

func (a *Auditor) newShift(ctx context.Context) *shift {
	s := &shift{Auditor: a, workers: make(chan struct{}, a.o.Workers), unfit: map[*target]bool{}}
	s.ctx, s.stop = context.WithCancel(ctx)
	return s
}

// start begins a round over each log that is not in one, as workers come free.
func (s *shift) start(list bool) {
	for _, p := range s.places {
		if list || !p.listed {
			err := s.explore(s.ctx, p)
			if p.listed = err == nil; err != nil {
				s.end(nil, Report{URL: p.url, Err: fmt.Errorf("%s: %w", p.url, unfinished(err))})
			}
		}
	}
	for _, t := range s.targets { // which only this goroutine changes
		if s.ctx.Err() != nil || !t.busy.CompareAndSwap(false, true) {
			continue
		}
		s.workers <- struct{}{} // rounds end with ctx
		s.rounds.Go(func() {
			s.end(t, s.round(s.ctx, t))
			t.busy.Store(false)
			<-s.workers
		})
	}
}

// end takes note of a round; t is nil if it was not found out what is at a URL.
func (s *shift) end(t *target, r Report) {
	result := resultOf(r.Err)
	found := result == resultEvidence || result == resultAlarm
	if r.Err != nil && !found && s.ctx.Err() != nil {
		return // it was stopped
	}
	s.metrics.count(result, r)
	s.mu.Lock()
	switch {
	case found:
		s.found = cmp.Or(s.found, r.Err)
	case r.Err != nil:
		if s.unfinished++; s.why == nil || result != resultAway {
			s.why = r.Err
		}
	}
	if t != nil {
		t.seen.note(r, found)
		if delete(s.unfit, t); errors.Is(r.Err, ErrOptions) || errors.Is(r.Err, ErrKey) {
			s.unfit[t] = true
		}
		if found && !s.o.KeepGoing || len(s.unfit) == len(s.targets) {
			s.stop()
		}
	}
	s.mu.Unlock()
	if s.o.Report != nil {
		s.telling.Lock()
		defer s.telling.Unlock()
		s.o.Report(r)
	}
}
