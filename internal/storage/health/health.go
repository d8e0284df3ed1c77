// Package health finds out whether a process can write to its store: whether the disk is full, stalled or failing,
// and whether the signer answers.
//
// A [Monitor] wraps the store's disk. It sees every call that fails for lack of space and every call that does not
// return. It also tests the disk with a short-lived file, but only while there is a fault or somebody asks, so an idle
// disk stays idle.
//
// The wrapped disk is also an [fsx.Headroom], so that deletes and disposals work while it is full.
//
// Time is counted in looks, the calls of [Monitor.Look], and not by a clock. A process that is paused or starved of CPU
// therefore does not blame its disk.
//
// No method waits for the disk or the signer longer than it says, so a stalled disk can be reported.
//
//	m := health.New(host.Disk, options.Signer, host.After, health.Period)
//	host.Disk = m.Disk()
//	go m.Run(ctx)
//	...
//	fmt.Println(m.Check().Reasons())
package health

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/storage/fsx"
)

// Faults is a set of faults. The zero value is a healthy process.
type Faults uint8

const (
	// Full means that the disk has less than a few MiB free.
	Full Faults = 1 << iota
	// Stalled means that a write or a sync has not returned for seconds.
	Stalled
	// Failing means that the disk refuses to create a file, with an I/O error or because it has become read-only.
	Failing
	// NoSigner means that the signer process does not answer, or reports that it cannot sign.
	NoSigner
)

var descriptions = []struct {
	fault        Faults
	name, reason string
}{
	{Full, "disk_full", "the disk is full"},
	{Stalled, "disk_stalled", "the disk is stalled: a write or a sync does not return"},
	{Failing, "disk_failing", "the disk refuses writes with an error"},
	{NoSigner, "no_signer", "the signer cannot be reached, or cannot sign"},
}

// Reasons describes each fault in a sentence that anyone may read.
func (f Faults) Reasons() (reasons []string) {
	for _, d := range descriptions {
		if f&d.fault != 0 {
			reasons = append(reasons, d.reason)
		}
	}
	return reasons
}

// ByName has a stable name for every known fault, and says whether it is in the set.
func (f Faults) ByName() map[string]bool {
	names := map[string]bool{}
	for _, d := range descriptions {
		names[d.name] = f&d.fault != 0
	}
	return names
}

// Period is the usual time between two looks.
const Period = 300 * time.Millisecond

// These are numbers of looks.
const (
	// stallLooks is how long a call may take on a disk that has been fast so far.
	stallLooks = 8
	// signerLooks is how often the signer is tested.
	signerLooks = 3
	// shortLooks is how long a disk counts as short of space after a write did not fit.
	shortLooks = 200
)

// Signer is the part of a signer that a Monitor tests.
type Signer interface{ Ready() error }

// Monitor watches one disk and one signer. It is safe for concurrent use.
type Monitor struct {
	disk   fsx.Disk
	signer Signer // nil: there is none
	after  func(time.Duration) <-chan time.Time
	period time.Duration

	looks      atomic.Int64
	calls      calls
	reserve    reserve
	headroom   headroom
	overflowed atomic.Bool  // a call has failed for lack of space, and no test has followed yet
	shortUntil atomic.Int64 // a look; see Short
	diskFaults atomic.Uint32
	signerAway atomic.Bool

	diskTest, signerTest Task
	work                 sync.WaitGroup
}

// New returns a monitor for a disk, and for a signer unless that is nil. period is the time between two looks.
func New(disk fsx.Disk, signer Signer, after func(time.Duration) <-chan time.Time, period time.Duration) *Monitor {
	m := &Monitor{disk: disk, signer: signer, after: after, period: period}
	m.looks.Store(1)
	return m
}

// Disk returns the disk that the store must use.
func (m *Monitor) Disk() fsx.Disk { return watchedDisk{m.disk, m} }

// Run calls Look once a period until ctx ends, and then calls Close.
func (m *Monitor) Run(ctx context.Context) {
	defer m.Close()
	for {
		select {
		case <-m.after(m.period):
			m.Look()
		case <-ctx.Done():
			return
		}
	}
}

// Close waits for the tests that are running, and frees the reserve. No test starts afterwards.
func (m *Monitor) Close() {
	m.diskTest.Stop()
	m.signerTest.Stop()
	m.work.Wait()
	m.reserve.close()
	m.headroom.close()
}

// Look lets one period pass, and starts the tests that are due. It does not wait.
func (m *Monitor) Look() {
	now := m.looks.Add(1)
	m.calls.look()
	if m.overflowed.Load() || m.diskFaults.Load() != 0 || m.reserve.missing() > 0 {
		m.diskTest.Start(&m.work, now, m.testDisk)
	}
	if m.signer != nil && (now%signerLooks == 0 || m.signerAway.Load()) {
		m.signerTest.Start(&m.work, now, m.testSigner)
	}
}

// Faults returns what is known now. It does not wait.
func (m *Monitor) Faults() Faults {
	f := Faults(m.diskFaults.Load())
	if m.calls.stalled.Load() {
		f |= Stalled
	}
	if m.signerAway.Load() || m.signer != nil && m.signerTest.Age(m.looks.Load()) > stallLooks {
		f |= NoSigner
	}
	return f
}

// Check tests the disk and the signer, unless that was done in this period, and returns the faults. It waits at most
// one period for the tests.
func (m *Monitor) Check() Faults { return m.check(false) }

// Recheck is Check for a caller whose write has just failed. It does not reuse a finished test.
func (m *Monitor) Recheck() Faults { return m.check(true) }

func (m *Monitor) check(again bool) Faults {
	now := m.looks.Load()
	timeout := m.after(m.period)
	wait := func(t *Task, test func()) bool {
		if again {
			t.Forget()
		}
		done := t.Start(&m.work, now, test)
		if t.Age(now) > 1 { // it hangs, and earlier callers have waited for it
			return true
		}
		select {
		case <-done:
			return true
		case <-timeout:
			return false
		}
	}
	if wait(&m.diskTest, m.testDisk) && m.signer != nil {
		wait(&m.signerTest, m.testSigner)
	}
	return m.Faults()
}

// Current is Faults, after a Recheck if a call has failed for lack of space since the last test.
func (m *Monitor) Current() Faults {
	if m.overflowed.Load() {
		return m.Recheck()
	}
	return m.Faults()
}

// Short reports whether a write has not fitted within the last minute, although the disk is not full.
func (m *Monitor) Short() bool { return m.overflowed.Load() || m.looks.Load() < m.shortUntil.Load() }

func (m *Monitor) testSigner() { m.signerAway.Store(m.signer.Ready() != nil) }

// LeastFree is how many bytes a disk must have free. A full disk needs twice as many to recover.
const LeastFree = 4 << 20

// testDisk tries to reserve space in a new file.
func (m *Monitor) testDisk() {
	overflowed, wasFull := m.overflowed.Load(), m.Faults()&Full != 0
	need := LeastFree + m.reserve.missing()
	if wasFull {
		need += LeastFree
	}
	m.headroom.mu.Lock()
	need += m.headroom.size.Load() - m.headroom.held
	call := m.calls.begin(0)
	f, err := m.scratchFile("space")
	if err == nil {
		err = errors.Join(f.Reserve(0, need), f.Close())
	}
	if err == nil {
		m.reserve.fill(m)
	}
	m.calls.end(call)
	m.headroom.mu.Unlock()
	var found Faults
	switch {
	case errors.Is(err, fsx.ErrNoSpace):
		found = Full
	case errors.Is(err, fsx.ErrIO), errors.Is(err, fsx.ErrReadOnly):
		found = Failing
	case wasFull:
		m.shortUntil.Store(0)
	case overflowed:
		m.shortUntil.Store(m.looks.Load() + shortLooks)
	}
	m.diskFaults.Store(uint32(found))
	if overflowed {
		m.overflowed.Store(false)
	}
}

// scratchFile creates an empty file and removes its name, so that its space is freed when it is closed or the process
// ends. If a crash leaves the name, the next startup removes it like every temporary name in that folder.
func (m *Monitor) scratchFile(purpose string) (fsx.File, error) {
	name := "vaults/.new-0-" + purpose
	f, err := m.disk.Open(name, fsx.Create)
	if err != nil {
		_ = m.disk.Remove(name) // an earlier attempt may have left it
		return nil, err
	}
	if err := m.disk.Remove(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
