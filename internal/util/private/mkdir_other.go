//go:build !unix && !windows

package private

import "os"

func mkdirAll(path string) error { return os.MkdirAll(path, 0o700) }
