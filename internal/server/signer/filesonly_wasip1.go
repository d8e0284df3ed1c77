package signer

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

// In WebAssembly, a signer is called directly and has only key files. Its socket, the clients of devices and master
// keys are left out, so that the seL4 appliance's trusted code has no network stack.

const maxKeyFile = 16 << 10

type watchedKey struct{}

func isReference([]byte) bool { return false }

func deviceKey([]byte) (*key, error) {
	return nil, fmt.Errorf("a key in a device: %w", errors.ErrUnsupported)
}

// loadMaster loads nothing, because master keys are served only through the socket.
func (*Signer) loadMaster(fsx.Dir, base.Options) error { return nil }
