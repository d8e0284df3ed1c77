package syncbatch

import (
	"errors"
	"slices"
	"sync"
	"testing"
)

var (
	errDevice = errors.New("the device failed")
	errQueue  = errors.New("the queue failed")
)

// fakeSystem counts the syncs of each file. Those of file bad fail.
type fakeSystem struct {
	bad      int
	noQueues bool
	accepts  int           // syncs that a queue takes of a batch
	reports  int           // results that a queue gives before it fails
	waiting  chan struct{} // if not nil, Wait sends to it, and then waits for release
	release  chan struct{}

	mu                       sync.Mutex
	syncs                    map[int]int
	started, made, destroyed int
}

func newFake() *fakeSystem {
	return &fakeSystem{bad: -1, accepts: maxBatch, reports: maxBatch, syncs: map[int]int{}}
}

func (s *fakeSystem) count(n *int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*n++
}

func (s *fakeSystem) StartWriteback(int) error {
	s.count(&s.started)
	return nil
}

func (s *fakeSystem) Sync(fd int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.syncs[fd]++
	if fd == s.bad {
		return errDevice
	}
	return nil
}

func (s *fakeSystem) NewQueue(int) (Queue, error) {
	if s.noQueues {
		return nil, errors.ErrUnsupported
	}
	s.count(&s.made)
	return &fakeQueue{system: s}, nil
}

type fakeQueue struct {
	system  *fakeSystem
	results []error
}

func (q *fakeQueue) Submit(fds []int) int {
	q.results = nil
	for _, fd := range fds[:min(len(fds), q.system.accepts)] {
		q.results = append(q.results, q.system.Sync(fd))
	}
	return len(q.results)
}

// Wait reports the last sync first.
func (q *fakeQueue) Wait(n int, done func(int, error)) error {
	if q.system.waiting != nil {
		q.system.waiting <- struct{}{}
		<-q.system.release
	}
	for i, err := range slices.Backward(q.results) {
		if n-i > q.system.reports {
			return errQueue
		}
		done(i, err)
	}
	return nil
}

func (q *fakeQueue) Close() error {
	q.system.count(&q.system.destroyed)
	return nil
}

// runBatch runs one batch of the given files, and returns what each caller is told.
func runBatch(b *Batcher, fds ...int) []error {
	t := &batch{fds: fds}
	for range fds {
		t.results = append(t.results, make(chan error, 1))
	}
	results := slices.Clone(t.results)
	b.run(t)
	var errs []error
	for _, result := range results {
		errs = append(errs, <-result)
	}
	return errs
}

func TestEachCallerGetsItsOwnResult(t *testing.T) {
	self := errNotSubmitted
	for name, c := range map[string]struct {
		change func(*fakeSystem)
		want   []error
	}{
		"one file fails":    {func(s *fakeSystem) { s.bad = 11 }, []error{nil, errDevice, nil, nil, nil}},
		"no queues":         {func(s *fakeSystem) { s.noQueues = true }, []error{self, self, self, self, self}},
		"some are refused":  {func(s *fakeSystem) { s.accepts = 2 }, []error{nil, nil, self, self, self}},
		"all are refused":   {func(s *fakeSystem) { s.accepts = 0 }, []error{self, self, self, self, self}},
		"results get lost":  {func(s *fakeSystem) { s.reports = 2 }, []error{errQueue, errQueue, errQueue, nil, nil}},
		"lost, and refused": {func(s *fakeSystem) { s.accepts, s.reports = 3, 1 }, []error{errQueue, errQueue, nil, self, self}},
	} {
		s := newFake()
		c.change(s)
		b := New(s)
		if got := runBatch(b, 10, 11, 12, 13, 14); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, expected %v", name, got, c.want)
		}
		if err := b.Close(); err != nil || s.made != s.destroyed {
			t.Errorf("%s: %d queues made, %d released: %v", name, s.made, s.destroyed, err)
		}
	}
}

// TestOneSyncForEachCall holds however the callers fall into batches.
func TestOneSyncForEachCall(t *testing.T) {
	const files, calls = 2 * maxBatch, 5
	for _, accepts := range []int{0, 3, maxBatch} {
		s := newFake()
		s.bad, s.accepts = 7, accepts
		b := New(s)
		var callers sync.WaitGroup
		for fd := range files {
			callers.Go(func() {
				for call := range calls {
					if err := b.Sync(fd); (err != nil) != (fd == s.bad) {
						t.Errorf("file %d: %v", fd, err)
					}
					s.mu.Lock()
					if s.syncs[fd] != call+1 {
						t.Errorf("file %d: %d syncs after %d calls", fd, s.syncs[fd], call+1)
					}
					s.mu.Unlock()
				}
			})
		}
		callers.Wait()
		if err := b.Close(); err != nil || s.made != s.destroyed || s.made > maxQueues {
			t.Errorf("%d queues made, %d released: %v", s.made, s.destroyed, err)
		}
		if err := b.Sync(files); err != nil || s.syncs[files] != 1 {
			t.Errorf("after Close: %d syncs, %v", s.syncs[files], err)
		}
	}
}

func TestLoneFileJoinsNoBatch(t *testing.T) {
	s := newFake()
	b := New(s)
	for range 10 {
		if err := b.Sync(3); err != nil {
			t.Fatal(err)
		}
	}
	if s.syncs[3] != 10 || s.started != 0 || s.made != 0 {
		t.Errorf("%d syncs, %d writebacks, %d queues", s.syncs[3], s.started, s.made)
	}
}

// TestStuckBatchesDelayNobodyElse syncs while every queue waits for a device.
func TestStuckBatchesDelayNobodyElse(t *testing.T) {
	s := newFake()
	s.waiting, s.release = make(chan struct{}), make(chan struct{})
	b := New(s)
	var stuck sync.WaitGroup
	for range maxQueues {
		stuck.Go(func() { runBatch(b, 1, 2, 3, 4) })
		<-s.waiting
	}
	if got := runBatch(b, 5, 6, 7, 8); !slices.Equal(got, slices.Repeat([]error{errNotSubmitted}, 4)) {
		t.Errorf("a batch without a queue: %v", got)
	}
	if err := errors.Join(b.Sync(5), b.Sync(6)); err != nil {
		t.Error(err)
	}
	close(s.release)
	stuck.Wait()
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}
