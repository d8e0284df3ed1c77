//go:build linux || darwin || freebsd

package sandbox

import (
	"sync"

	"github.com/tetratelabs/wazero/experimental"
	"golang.org/x/sys/unix"
)

// populateAhead is how many bytes beyond the guest's memory may already have pages.
const populateAhead = 8 << 20

// memory is the guest's memory, for wazero. A module can have only one.
type memory struct {
	all      []byte // up to the limit
	used     []byte // what the guest has
	exceeded bool

	populated  int // the end of the last range that was given to populate
	populating sync.WaitGroup
}

// reserve takes the address space at once, so that growing never copies. Untouched pages cost nothing.
func (m *memory) reserve(limit uint64) (err error) {
	m.all, err = unix.Mmap(-1, 0, int(limit), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	return err
}

func (m *memory) release() error {
	m.populating.Wait()
	return unix.Munmap(m.all)
}

// span returns a range of the guest's memory, if there is such a range.
func (m *memory) span(address uint32, length uint64) (b []byte, ok bool) {
	size := uint64(len(m.used))
	if length > size || uint64(address) > size-length {
		return nil, false
	}
	return m.used[address:][:length:length], true
}

func (m *memory) Allocate(_, _ uint64) experimental.LinearMemory { return m }

// Reallocate grows the memory. A guest that grows is likely to continue, so another thread takes the
// page faults for the next bytes, which would otherwise stop the guest's only one.
func (m *memory) Reallocate(size uint64) []byte {
	if size > uint64(len(m.all)) {
		m.exceeded = true
		return nil
	}
	if end := int(size); m.used != nil && m.populated-end < populateAhead/2 {
		from := max(m.populated, end)
		m.populated = from + min(end+populateAhead-from, len(m.all)-from)
		next := m.all[from:m.populated]
		m.populating.Go(func() { populate(next) })
	}
	m.used = m.all[:size]
	return m.used
}

func (*memory) Free() {}
