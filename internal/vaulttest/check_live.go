package vaulttest

import (
	"graven/internal/fsx"
)

// Hooked is a disk that tells of every file that is opened for reading.
type Hooked struct {
	fsx.Disk
	Before func(name string) // before, for reading
	Opened func(name string) // behind
}

func (h *Hooked) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if h.Before != nil && mode == fsx.Read {
		h.Before(name)
	}
	f, err := h.Disk.Open(name, mode)
	if h.Opened != nil {
		h.Opened(name)
	}
	return f, err
}
