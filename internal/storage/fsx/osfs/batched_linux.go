package osfs

import "graven/internal/storage/fsx/syncbatch"

func newBatcher() *syncbatch.Batcher { return syncbatch.New(syncbatch.Linux{}) }

// SyncBatched implements fsx.BatchSyncer.
func (f *file) SyncBatched() error { return named("sync", f.name, control(f.f, f.syncs.Sync)) }

// StartWriteback implements fsx.WritebackStarter.
func (f *file) StartWriteback() error {
	return named("write", f.name, control(f.f, syncbatch.Linux{}.StartWriteback))
}
