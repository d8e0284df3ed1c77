// Package heaptest measures the memory that a test's process has in use.
package heaptest

import "runtime"

// Live returns the bytes of heap that are in use. It collects twice, because the first collection only ages what pools
// and finalizers hold.
//
// What other goroutines allocate during a collection outlasts it, whether it is in use or not. That is subtracted, or
// the result would grow with the load on the machine.
func Live() int64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	runtime.GC()
	runtime.ReadMemStats(&after)
	return int64(after.HeapAlloc) - int64(after.TotalAlloc-before.TotalAlloc)
}
