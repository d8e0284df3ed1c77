package cli

import "path/filepath"

// Overlap reports whether two directories are the same, or one is inside the other. They need not exist. Links are followed.
func Overlap(x, y string) bool {
	x, errX := realPath(x)
	y, errY := realPath(y)
	if errX != nil || errY != nil {
		return false // opening them reports the error
	}
	return pathContains(x, y) || pathContains(y, x)
}

func pathContains(dir, name string) bool {
	below, err := filepath.Rel(dir, name)
	return err == nil && filepath.IsLocal(below)
}
