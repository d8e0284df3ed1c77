//go:build linux

package tenants

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// DefaultTimeout is the default of [Supervisor.Timeout].
const DefaultTimeout = 30 * time.Second

const (
	// beats is how many heartbeats a process sends in one timeout.
	beats = 10
	// busyTimeouts is how many timeouts a busy process may stay silent. It ends a loop that spins
	// with a lock held.
	busyTimeouts = 20
	// busyShare: a process is busy if it uses at least one part in so many of a processor.
	busyShare = 10
)

// activity is what the kernel knows about the work of a process.
type activity struct {
	cpu     time.Duration // used since it started
	working bool          // a thread is running, or waits for a processor or a disk
}

// watchdog decides whether a process hangs. It counts ticks and not time, so a machine that was
// suspended kills nothing when it resumes.
type watchdog struct {
	tick   time.Duration
	silent int                  // ticks since the last heartbeat
	cpu    [beats]time.Duration // at the last ticks, by silent modulo beats
}

// hangs is called at each tick. heard says whether a heartbeat came since the tick before.
func (w *watchdog) hangs(heard bool, look func() activity) bool {
	if heard {
		w.silent = 0
		return false
	}
	now, at := look(), w.silent%beats
	used := now.cpu - w.cpu[at]
	w.cpu[at] = now.cpu
	if w.silent++; w.silent <= beats {
		return false
	}
	busy := now.working || used*busyShare >= beats*w.tick
	return !busy || w.silent > beats*busyTimeouts
}

// activityOf reads /proc. A process that cannot be read there counts as idle.
func activityOf(pid int) (a activity) {
	const (
		state, user, system = 0, 11, 12             // fields of stat after the name, see proc_pid_stat(5)
		clockTick           = 10 * time.Millisecond // USER_HZ is 100 on all supported systems
	)
	fields := func(name string) [][]byte {
		text, _ := os.ReadFile(name)
		return bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
	}
	if f := fields(fmt.Sprintf("/proc/%d/stat", pid)); len(f) > system {
		for _, i := range []int{user, system} {
			n, _ := strconv.ParseInt(string(f[i]), 10, 64)
			a.cpu += time.Duration(n) * clockTick
		}
	}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, name := range threads {
		if f := fields(name); len(f) > state && (f[state][0] == 'R' || f[state][0] == 'D') {
			a.working = true
		}
	}
	return a
}
