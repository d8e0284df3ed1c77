//go:build unix

package private

import "graven/internal/util/owner"

func mkdirAll(path string) error { return owner.MkdirAll(path, 0o700) }
