package archive

import "fmt"

// ErrCold means that an object cannot be read until someone sends a restore request for it. It matches [ErrUnavailable],
// but concerns only that object: the bucket answers, and the object is not known to be damaged.
var ErrCold = fmt.Errorf("%w: the object is in cold storage", ErrUnavailable)
