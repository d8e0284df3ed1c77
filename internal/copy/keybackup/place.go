package keybackup

import (
	"context"
	"errors"
)

// ErrChanged means that a file is not the one that the caller of [Place.Replace] has read.
var ErrChanged = errors.New("the file was changed by another writer")

// MaxFile bounds the size of a file in a [Place], in bytes.
const MaxFile = 1 << 20

// A Place stores the small files of a key backup, and keeps no earlier versions of them. Names are paths with slashes,
// as in [io/fs]. Its methods are safe for concurrent use, also by several processes. An outage is base.ErrUnavailable.
type Place interface {
	// Read returns a file, and a tag that changes with its content. The error matches [io/fs.ErrNotExist] if there is none.
	Read(ctx context.Context, name string) (content []byte, tag string, err error)
	// Replace stores a file durably and atomically if it still has the tag, and otherwise fails with [ErrChanged]. The
	// empty tag stands for no file.
	Replace(ctx context.Context, name string, content []byte, tag string) error
	// List returns the names of all files below a folder, or below the top for ".".
	List(ctx context.Context, folder string) ([]string, error)
	// Check fails if the place would keep replaced content, as a bucket with Object Lock does.
	Check(ctx context.Context) error
	// String names the place in reports.
	String() string
}
