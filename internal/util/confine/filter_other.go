//go:build linux && !amd64 && !arm64

package confine

import (
	"errors"
	"runtime"
)

func filter() error { return errors.New("there is no system call filter for " + runtime.GOARCH) }
