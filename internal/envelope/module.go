//go:build linux || darwin || freebsd

package envelope

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"graven/internal/engine/base"
	"graven/internal/envelope/guestbuild"
)

// GuestFile is the name under which the guest's module is installed.
const GuestFile = "graven-guest.wasm"

// FindGuest returns the guest's module. It looks for [GuestFile] next to this program.
// Failing that, it builds the module, if it finds Graven's source and a Go toolchain.
func FindGuest(ctx context.Context, log io.Writer) ([]byte, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	bin := filepath.Dir(self)
	if wasm, err := ReadGuest(filepath.Join(bin, GuestFile)); !errors.Is(err, fs.ErrNotExist) {
		return wasm, err
	}
	wasm, err := BuildGuest(ctx, log)
	if errors.Is(err, base.ErrNotFound) {
		err = fmt.Errorf("there is no %s in %s, and %w; get the module from a release or from make envelope, and name it with --guest", GuestFile, bin, err)
	}
	return wasm, err
}

// BuildGuest builds the module from the source that this program was built from, or that is at or
// above this program or the current folder.
func BuildGuest(ctx context.Context, log io.Writer) ([]byte, error) {
	_, file, _, _ := runtime.Caller(0) // it is not a real path in a build with -trimpath
	self, _ := os.Executable()
	here, _ := os.Getwd()
	for _, start := range []string{file, self, here} {
		if source, ok := guestbuild.SourceAbove(start); ok {
			fmt.Fprintln(log, "Building the guest from the source in", source)
			return guestbuild.Build(ctx, source)
		}
	}
	return nil, fmt.Errorf("the source of Graven was %w", base.ErrNotFound)
}

// ReadGuest reads a module from a file.
func ReadGuest(name string) ([]byte, error) {
	wasm, err := os.ReadFile(name)
	if err == nil && !bytes.HasPrefix(wasm, []byte("\x00asm")) {
		err = fmt.Errorf("%w: %s is not a WebAssembly module", base.ErrInvalid, name)
	}
	return wasm, err
}

// DefaultCache returns this user's folder for compiled modules.
func DefaultCache() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("%w; name a folder for the compiled guest with --cache", err)
	}
	return filepath.Join(cache, "graven-envelope"), nil
}
