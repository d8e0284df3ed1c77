package health

import "sync"

// Task is work that may hang. It runs in a goroutine of its own, one run at a time, and callers share its runs.
// The zero value is ready for use.
type Task struct {
	mu      sync.Mutex
	done    chan struct{} // of the newest run; nil: there is none to reuse
	running bool
	began   int64 // the round in which the newest run started
	stopped bool
}

// Start runs do, unless a run is in progress or has started in this round. It returns a channel that is closed when
// that run has ended. Rounds are numbered by the caller.
func (t *Task) Start(work *sync.WaitGroup, round int64, do func()) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running || t.done != nil && t.began == round {
		return t.done
	}
	done := make(chan struct{})
	if t.stopped {
		close(done)
		return done
	}
	t.done, t.running, t.began = done, true, round
	work.Go(func() {
		defer close(done)
		do()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.running = false
	})
	return done
}

// Age returns for how many rounds the present run has been in progress, or 0 if there is none.
func (t *Task) Age(round int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.running {
		return 0
	}
	return round - t.began
}

// Forget lets the next Start begin a new run even in the same round, unless one is in progress.
func (t *Task) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.running {
		t.done = nil
	}
}

// Stop lets no more runs start.
func (t *Task) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
}
