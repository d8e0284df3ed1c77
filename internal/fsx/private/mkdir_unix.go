//go:build unix

package private

import "graven/internal/fsx/owner"

func mkdirAll(path string) error { return owner.MkdirAll(path, 0o700) }
