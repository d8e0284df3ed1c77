package vaulttest

import (
	"fmt"
	"iter"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// EachCut hands every disk that a power cut may leave to examine, on all cores; n counts
// them from 1. It tells the first five that fail, leaves it at that, and returns how many
// there were.
func EachCut(t testing.TB, states iter.Seq[*fsx.CrashState], examine func(state *fsx.CrashState, n int) error) (cuts int) {
	t.Helper()
	var mu sync.Mutex // guards failures
	failures := 0
	enough := func(err error, state *fsx.CrashState) bool {
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			t.Errorf("after operation %d (%s): %v", state.Prefix, state.Desc, err)
			failures++
		}
		return failures >= 5
	}
	type cut struct {
		state *fsx.CrashState
		n     int
	}
	jobs := make(chan cut)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for c := range jobs {
				enough(examine(c.state, c.n), c.state)
			}
		})
	}
	for state := range states {
		cuts++
		jobs <- cut{state, cuts}
		if enough(nil, state) {
			break
		}
	}
	close(jobs)
	workers.Wait()
	tally.Add(t, tally.CrashStates, cuts)
	return cuts
}

// Some takes every so many states, of those that fit. The round chooses which.
func Some(every int, states iter.Seq[*fsx.CrashState], fits func(*fsx.CrashState) bool) iter.Seq[*fsx.CrashState] {
	return func(yield func(*fsx.CrashState) bool) {
		n := 0
		for state := range states {
			if fits != nil && !fits(state) {
				continue
			}
			if n++; tally.Chosen(n, every) && !yield(state) {
				return
			}
		}
	}
}

// Failure is a call of a disk that fails, and how.
type Failure struct {
	Call    int
	Err     error
	Onwards bool // all after it fail too
}

func (f Failure) String() string {
	return fmt.Sprintf("call %d, %v, onwards %v", f.Call, f.Err, f.Onwards)
}

// On wraps a disk.
func (f Failure) On(d fsx.Disk) fsx.Disk { return fsx.Fault(d, fsx.FailCall(f.Call, f.Err, f.Onwards)) }

// EachCall runs a test with every call from one on to the last failing, on all cores. Each
// fails in some of eight ways: four errors, once or from then on; its neighbours in others.
// It takes one call in step. The error that run returns is that of the caller whose
// disk failed: it must be of a kind that he can tell.
func EachCall(t testing.TB, from, calls, ways, step int, run func(f Failure) error) {
	t.Helper()
	errs := []error{fsx.ErrIO, fsx.ErrNoSpace, fsx.ErrTooManyFiles, fsx.ErrShort}
	var next, runs, failed atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for !t.Failed() {
				i := int(next.Add(1) - 1)
				call := from + tally.Offset(step) + i/ways*step
				if call >= calls {
					return
				}
				way := i%ways + tally.Offset(8)
				f := Failure{call, errs[(call+way/2)%4], (call/4+way)%2 == 0}
				runs.Add(1)
				if err := run(f); err != nil {
					failed.Add(1)
					if !IsTyped(err) {
						t.Errorf("%v: %v is of no kind that a caller can tell", f, err)
					}
				}
			}
		})
	}
	workers.Wait()
	tally.Add(t, tally.FailedCalls, int(runs.Load()))
	if failed.Load() < runs.Load()/4 {
		t.Errorf("%d calls failed, and only %d callers were told", runs.Load(), failed.Load())
	}
}
