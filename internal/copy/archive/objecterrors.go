package archive

import "fmt"

// ErrCold means that an object cannot be read until someone sends a restore request for it. It matches [ErrUnavailable],
// but concerns only that object: the bucket answers, and the object is not known to be damaged.
var ErrCold = fmt.Errorf("%w: the object is in cold storage", ErrUnavailable)

// ErrUploadAgain means that an upload in parts must begin again with its first byte. Only the caller of [Bucket.Put] can
// do that, because the body has been read. It matches [ErrUnavailable].
var ErrUploadAgain = fmt.Errorf("%w: the upload must begin again", ErrUnavailable)
