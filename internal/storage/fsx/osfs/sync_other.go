//go:build darwin || freebsd || windows

package osfs

import (
	"os"

	"graven/internal/util/durable"
)

// syncData makes content and length durable.
func syncData(f *os.File) error { return durable.Sync(f) }

// reserve does nothing: the standard library offers no such call here.
func reserve(*os.File, int64, int64) error { return nil }
