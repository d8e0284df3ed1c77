package export

import (
	"cmp"
	"runtime"
	"sync"
	"sync/atomic"

	"graven/internal/util/durable"
)

// writeBackFiles is the number of new files after which an early sync starts.
const writeBackFiles = 8192

// writeBack syncs a large folder while it is being written, so that the final sync has little left to wait for. Only
// Linux can do that without visiting each file.
type writeBack struct {
	files   atomic.Int64 // since the last sync began
	syncing sync.Mutex
	err     error // the kernel reports a failed write only to the first sync
}

// add counts a new file in dir. It is safe for concurrent use.
func (b *writeBack) add(dir string) {
	if runtime.GOOS != "linux" || b.files.Add(1) < writeBackFiles || !b.syncing.TryLock() {
		return
	}
	b.files.Store(0)
	go func() {
		defer b.syncing.Unlock()
		b.err = cmp.Or(b.err, durable.SyncAll(dir))
	}()
}

// wait returns the first error of all syncs, once none is running.
func (b *writeBack) wait() error {
	b.syncing.Lock()
	defer b.syncing.Unlock()
	return b.err
}
