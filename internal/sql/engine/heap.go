package engine

import (
	"sync"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// maxHeap bounds what SQLite keeps of all statements: their programs, values of rows, and what it has of them in parts.
const maxHeap = 1 << 30

// heap is the memory of SQLite: its own, but all pieces are counted (https://www.sqlite.org/malloc.html).
type heap struct {
	Room
	before allocator
	own    allocator // it lives as long as SQLite calls it

	compiling compilations
}

// allocator is what SQLite wants of one.
type allocator struct {
	get    func(tls *libc.TLS, n int32) uintptr
	change func(tls *libc.TLS, p uintptr, n int32) uintptr
	free   func(tls *libc.TLS, p uintptr)
	size   func(tls *libc.TLS, p uintptr) int32
}

// heaps: a process has one. A program that has used SQLite before has it without a bound.
var heaps = sync.OnceValue(func() *heap {
	tls := libc.NewTLS()
	defer tls.Close()
	h := &heap{Room: Room{most: maxHeap}}
	own := libc.Xcalloc(tls, 1, libc.Tsize_t(unsafe.Sizeof(sqlite3.Tsqlite3_mem_methods{})))
	args := libc.Xcalloc(tls, 1, libc.Tsize_t(unsafe.Sizeof(own)))
	if own == 0 || args == 0 || sqlite3.Xsqlite3_config(tls, sqlite3.SQLITE_CONFIG_GETMALLOC, libc.VaList(args, own)) != sqlite3.SQLITE_OK {
		return h
	}
	m := inC[sqlite3.Tsqlite3_mem_methods](own)
	h.own = allocator{h.get, h.change, h.free, nil}
	m.FxMalloc = swap(m.FxMalloc, &h.before.get, h.own.get)
	m.FxRealloc = swap(m.FxRealloc, &h.before.change, h.own.change)
	m.FxFree = swap(m.FxFree, &h.before.free, h.own.free)
	h.before.size = fromC[func(*libc.TLS, uintptr) int32](m.FxSize)
	sqlite3.Xsqlite3_config(tls, sqlite3.SQLITE_CONFIG_MALLOC, libc.VaList(args, own))
	return h
})

// swap keeps a function of SQLite, and gives it ours.
func swap[F any](f uintptr, before *F, ours F) uintptr {
	*before = fromC[F](f)
	return forC(ours)
}

func (h *heap) get(tls *libc.TLS, n int32) uintptr {
	if h.compiling.abandoned(tls) || !h.Change(0, int64(n)) {
		return 0
	}
	p := h.before.get(tls, n)
	h.settle(tls, p, n, 0)
	return p
}

func (h *heap) change(tls *libc.TLS, p uintptr, n int32) uintptr {
	old := h.before.size(tls, p)
	if !h.Change(int64(old), int64(n)) {
		return 0
	}
	p = h.before.change(tls, p, n)
	h.settle(tls, p, n, old)
	return p
}

// settle corrects the n bytes that were counted for a piece to the size that free will give back. If there is no new
// piece, that is the size of the old one.
func (h *heap) settle(tls *libc.TLS, p uintptr, n, old int32) {
	size := old
	if p != 0 {
		size = h.before.size(tls, p)
	}
	if size != n {
		h.taken.Add(int64(size) - int64(n))
	}
}

func (h *heap) free(tls *libc.TLS, p uintptr) {
	h.Change(int64(h.before.size(tls, p)), 0)
	h.before.free(tls, p)
}
