package health

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"graven/internal/storage/catalogue"
	"graven/internal/storage/fsx"
)

const (
	// Headroom is the usual limit for [Monitor.KeepHeadroom], in bytes. The survivors of a block fit into it.
	Headroom = 64 << 20
	// headroomShare is the greatest fraction of a disk that the headroom takes.
	headroomShare = 16
	// headroomPiece is the unit, in bytes, in which it is taken and released. btrfs frees only whole extents.
	headroomPiece = 256 << 10
	// resumeAt is how many bytes a disk that was full must have free before it takes data again. A write that is
	// admitted and then fails takes the deletes of its group with it.
	resumeAt = 1 << 20
)

// headroom is the space behind [fsx.Headroom]: one file without a name for the whole store.
type headroom struct {
	size  atomic.Int64                    // bytes; 0 if there is none
	short atomic.Bool                     // some is missing, or the disk was full after the last write was admitted
	loans [fsx.FullClaim + 1]atomic.Int32 // by claim

	// mu guards what follows. Whoever tests for free space holds it, so that no borrower fails because of a test.
	mu   sync.Mutex
	file fsx.File
	held int64
}

// KeepHeadroom sets aside up to limit bytes, if the disk knows its size. Call it once, when the store is open.
func (m *Monitor) KeepHeadroom(limit int64) {
	disk, is := m.disk.(fsx.Sizer)
	if !is {
		return
	}
	total, free := disk.Space()
	h, size := &m.headroom, inPieces(min(limit, total/headroomShare))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.size.Store(size)
	_ = h.resize(m, min(size, inPieces(free/2))) // vaults may have to recover first; Admit takes what is missing
	h.short.Store(h.held < size)
}

// Claim returns the greatest claim on the headroom of the work that is under way.
func (m *Monitor) Claim() fsx.Claim {
	for c := fsx.FullClaim; c > fsx.NoClaim && m.headroom.size.Load() > 0; c-- {
		if m.headroom.loans[c].Load() > 0 {
			return c
		}
	}
	return fsx.NoClaim
}

func inPieces(n int64) int64 { return n / headroomPiece * headroomPiece }

// Borrow implements [fsx.Headroom].
func (d watchedDisk) Borrow(c fsx.Claim) (end func()) {
	loans := &d.m.headroom.loans[c]
	loans.Add(1)
	return func() { loans.Add(-1) }
}

// Admit implements [fsx.Headroom]. It allocates the space, because reports of free space lag, and omit some quotas.
func (d watchedDisk) Admit(n int64) error {
	h := &d.m.headroom
	if !h.short.Load() || h.size.Load() == 0 {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	size := h.size.Load()
	if size == 0 { // it was closed meanwhile
		return nil
	}
	err := d.m.watch(size+n, func() error { return h.resize(d.m, size+resumeAt+inPieces(n)) })
	if errors.Is(err, fsx.ErrNoSpace) {
		return err
	}
	_ = h.resize(d.m, min(h.held, size)) // the write itself meets any other fault of the disk
	h.short.Store(false)
	return nil
}

// resize holds size bytes, or after an error as many as before.
func (h *headroom) resize(m *Monitor, size int64) (err error) {
	if size == h.held {
		return nil
	}
	if h.file == nil {
		if h.file, err = m.scratchFile("headroom"); err != nil {
			return err
		}
	}
	err = h.file.Truncate(size)
	for off := h.held; err == nil && off < size; off += headroomPiece {
		err = h.file.Reserve(off, headroomPiece)
	}
	if err != nil {
		return errors.Join(err, h.file.Truncate(h.held))
	}
	h.held = size
	return nil
}

// allocate is watch for a call that needs space for a name, and can be repeated. That excludes every sync.
func (m *Monitor) allocate(name string, bytes int64, call func() error) error {
	err := m.watch(bytes, call)
	if err == nil || !errors.Is(err, fsx.ErrNoSpace) {
		return err
	}
	claim := m.Claim()
	if claim == fsx.NoClaim || !mayBorrow(name) {
		return err
	}
	h := &m.headroom
	h.mu.Lock()
	defer h.mu.Unlock()
	floor := int64(0)
	if claim == fsx.HalfClaim {
		floor = h.size.Load() / 2
	}
	for {
		err = m.watch(bytes, call)
		if !errors.Is(err, fsx.ErrNoSpace) || h.held <= floor || h.resize(m, h.held-headroomPiece) != nil {
			return err
		}
	}
}

// mayBorrow reports whether a commit or a disposal can depend on a name of the store. The others are written in the
// background, and can wait.
func mayBorrow(name string) bool {
	rest, inVault := strings.CutPrefix(name, "vaults/")
	vault, rest, _ := strings.Cut(rest, "/")
	switch folder, _, _ := strings.Cut(rest, "/"); folder {
	case "index", "valueindex", "termindex", "state", "snapshots":
		return false
	case "tmp":
		return rest == "tmp" || rest == "tmp/spare"
	}
	return inVault && !strings.HasPrefix(vault, ".") && !strings.HasPrefix(rest, catalogue.Folder)
}

func (h *headroom) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.size.Store(0)
	if h.file != nil {
		_ = h.file.Close() // it holds no data
		h.file, h.held = nil, 0
	}
}
