package health

import (
	"sync"
	"sync/atomic"

	"graven/internal/storage/fsx"
)

// reservePieces is in how many pieces the reserve is taken and released.
const reservePieces = 32

// reserve is disk space that is held in a file without a name.
type reserve struct {
	size, held atomic.Int64 // bytes

	mu   sync.Mutex // guards file, and is held while its length changes
	file fsx.File
}

// KeepReserve sets aside size bytes of the disk, or as many as there are. What [Monitor.Release] gives up is taken
// again when the disk has space. Call it once, before the first Look.
func (m *Monitor) KeepReserve(size int64) {
	m.reserve.size.Store(max(1, size/reservePieces) * reservePieces)
	m.reserve.fill(m)
}

// Release frees a piece of the reserve for a write that found the disk full. It reports whether it did.
func (m *Monitor) Release() bool {
	r := &m.reserve
	if !r.mu.TryLock() { // the holder may hang
		return false
	}
	defer r.mu.Unlock()
	rest := r.held.Load() - r.size.Load()/reservePieces
	if r.file == nil || rest < 0 || r.file.Truncate(rest) != nil {
		return false
	}
	r.held.Store(rest)
	return true
}

// ReserveLow reports whether the disk is full and less than half of the reserve is left.
func (m *Monitor) ReserveLow() bool {
	return m.Faults()&Full != 0 && m.reserve.missing() > m.reserve.held.Load()
}

func (r *reserve) missing() int64 { return r.size.Load() - r.held.Load() }

// fill takes pieces until the reserve is complete or the disk refuses.
func (r *reserve) fill(m *Monitor) {
	if r.missing() == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		f, err := m.scratchFile("reserve")
		if err != nil {
			return
		}
		r.file = f
	}
	size, held := r.size.Load(), r.held.Load()
	for held < size && r.file.Reserve(held, size/reservePieces) == nil {
		held += size / reservePieces
	}
	if r.file.Truncate(held) == nil {
		r.held.Store(held)
	}
}

func (r *reserve) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file != nil {
		_ = r.file.Close() // it holds no data
		r.file = nil
	}
}
