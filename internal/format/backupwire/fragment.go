package backupwire

import (
	"context"
	"io"
)

// Fragment is a stored range of a backup's file, from any backup that its place has held. Nothing in it is verified.
type Fragment struct {
	Name         string // of the file
	Offset, Size int64  // in the file
	// Open reads length bytes from an offset in the fragment.
	Open func(ctx context.Context, offset, length int64) (io.ReadCloser, error)
}
