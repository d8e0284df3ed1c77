//go:build unix && !(linux && (amd64 || arm64))

package proctest

import (
	"errors"
	"os/exec"
	"syscall"
)

// ChangesFile is false on this system, where no call is traced.
func (Call) ChangesFile() bool { return false }

// Trace is not supported on this system.
func Trace(*exec.Cmd, func(Call) syscall.Signal) (syscall.WaitStatus, error) {
	return 0, errors.ErrUnsupported
}
