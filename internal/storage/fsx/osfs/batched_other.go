//go:build darwin || freebsd || windows

package osfs

import "graven/internal/storage/fsx/syncbatch"

// newBatcher returns nil: files are synced one by one on these systems.
func newBatcher() *syncbatch.Batcher { return nil }
