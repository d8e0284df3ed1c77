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

// WritebackStarter is implemented by files that can start to write their changes without waiting.
type WritebackStarter interface {
	// StartWriteback makes nothing durable, but shortens the next Sync. An error is a failed write.
	StartWriteback() error
}

// startWriteback calls [WritebackStarter.StartWriteback], and does nothing for other files.
func startWriteback(f File) error {
	if w, ok := f.(WritebackStarter); ok {
		return w.StartWriteback()
	}
	return nil
}

// StartWriteback implements WritebackStarter.
func (f sparedFile) StartWriteback() error { return startWriteback(f.File) }
