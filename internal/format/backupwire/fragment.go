package backupwire

import (
	"context"
	"io"
	"path"
	"strconv"
	"strings"
)

// Fragment is a stored range of a backup's file, from any backup that its place has held. Nothing in it is verified.
type Fragment struct {
	Name         string // of the file
	Offset, Size int64  // in the file
	// Open reads length bytes from an offset in the fragment.
	Open func(ctx context.Context, offset, length int64) (io.ReadCloser, error)
}

// FragmentOf returns the file and the offset that an object of an archive holds. A piece is pieces/FILE/FROM-TO.
func FragmentOf(key string) (name string, offset int64) {
	from, _, _ := strings.Cut(path.Base(key), "-")
	name, isPiece := strings.CutPrefix(path.Dir(key), "pieces/")
	if offset, err := strconv.ParseUint(from, 10, 53); isPiece && err == nil {
		return name, int64(offset)
	}
	return key, 0
}
