// Command modules writes what the appliance's C build needs from Go: guest.wasm, services.wasm and origin.c.
// Run it at the top of Graven's source. It leaves a file alone that would not change, so that make can skip work.
//
// Usage: modules FOLDER ORIGIN
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"graven/internal/envelope/guestbuild"
	"graven/internal/format/proof"
)

// maxOrigin keeps the verifier key within one line of the console.
const maxOrigin = 255

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: modules FOLDER ORIGIN")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "modules:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, folder, origin string) error {
	if err := checkOrigin(origin); err != nil {
		return fmt.Errorf("SEL4_ORIGIN: %w", err)
	}
	guest, err := guestbuild.Build(ctx, ".")
	if err != nil {
		return err
	}
	services, err := guestbuild.BuildLibrary(ctx, ".", "./deploy/sel4/internal/services/wasm")
	if err != nil {
		return err
	}
	return errors.Join(
		updateModule(filepath.Join(folder, "guest.wasm"), guest),
		updateModule(filepath.Join(folder, "services.wasm"), services),
		update(filepath.Join(folder, "origin.c"), fmt.Appendf(nil, "const char service_origin[] = %q;\n", origin)),
	)
}

func checkOrigin(origin string) error {
	if origin == "" {
		return nil
	}
	if len(origin) > maxOrigin || bytes.ContainsFunc([]byte(origin), func(r rune) bool { return r > '~' }) {
		return fmt.Errorf("the console cannot show %q; use at most %d ASCII characters", origin, maxOrigin)
	}
	return proof.ValidOrigin(origin)
}

func updateModule(name string, module []byte) error {
	joined, err := joinData(module)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return update(name, joined)
}

func update(name string, content []byte) error {
	if old, err := os.ReadFile(name); err == nil && bytes.Equal(old, content) {
		return nil
	}
	return os.WriteFile(name, content, 0o644)
}
