package fsx

// BatchSyncer is implemented by files that can share the work of a sync with other files of
// their disk.
type BatchSyncer interface {
	// SyncBatched promises what File.Sync does, no more and no less: the file gets a sync of
	// its own, and makes no other file durable. It suits small writes that a caller waits for.
	SyncBatched() error
}

// SyncBatched calls [BatchSyncer.SyncBatched], or Sync for other files.
func SyncBatched(f File) error {
	if b, ok := f.(BatchSyncer); ok {
		return b.SyncBatched()
	}
	return f.Sync()
}

// SyncBatched implements BatchSyncer.
func (f sparedFile) SyncBatched() error { return SyncBatched(f.File) }
