// Package guestbuild builds the guest's WebAssembly module from Graven's source.
//
// It runs go build for wasip1 with an overlay, which changes a few files of the standard library for
// that build alone. The engine is compiled as it is.
//
//   - Package syscall gets no functions for files. Any program that links package log would
//     otherwise import some, although it never calls them.
//   - SHA-256 and the verification of Ed25519 signatures are calls to the host. They are pure
//     functions, so they give the guest no authority. In WebAssembly they would take about a third
//     of a commit's time.
//
// If a release of Go changes one of those files so that an edit no longer applies, the build fails.
package guestbuild

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const mainPackage = "./internal/envelope/guest/wasm"

// edit is a change to the standard library. It replaces every match of its pattern.
type edit struct{ file, pattern, replacement string }

// edits apply to every module.
var edits = []edit{
	{
		"syscall/fs_wasip1.go",
		`//go:wasmimport wasi_snapshot_preview1 (?:fd|path)_\w+\n//go:noescape\n(func .* Errno)\n`,
		"$1 { return EBADF }\n",
	},
	{
		"crypto/internal/fips140/sha256/sha256block_noasm.go",
		`func block\(dig \*Digest, p \[\]byte\) {`,
		`//go:wasmimport graven sha256_blocks
//go:noescape
func hostBlocks(state *[8]uint32, blocks *byte, length uint32)

$0
	if len(p) > 0 {
		hostBlocks(&dig.h, &p[0], uint32(len(p)))
		return
	}`,
	},
	{
		"crypto/sha256/sha256.go",
		`func Sum256\(data \[\]byte\) \[Size\]byte {`,
		`//go:wasmimport graven sha256
//go:noescape
func hostSum(sum *[Size]byte, data *byte, length uint32)

$0
	if len(data) > 0 {
		var sum [Size]byte
		hostSum(&sum, &data[0], uint32(len(data)))
		return sum
	}`,
	},
}

// guestEdits apply to the guest alone.
var guestEdits = []edit{
	{
		"crypto/ed25519/ed25519.go",
		`func Verify\(publicKey PublicKey, message, sig \[\]byte\) bool {`,
		`//go:wasmimport graven ed25519_verify
//go:noescape
func hostVerify(key, sig, message *byte, length uint32) uint32

$0
	if len(publicKey) == PublicKeySize && len(sig) == SignatureSize && len(message) > 0 {
		return hostVerify(&publicKey[0], &sig[0], &message[0], uint32(len(message))) == 1
	}`,
	},
}

// SourceAbove finds the top folder of Graven's source at or above an absolute path.
func SourceAbove(path string) (source string, found bool) {
	for ; filepath.IsAbs(path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(filepath.Join(path, mainPackage, "main.go")); err == nil {
			return path, true
		}
	}
	return "", false
}

// Build returns the module. The same source and Go release give the same bytes.
func Build(ctx context.Context, source string) ([]byte, error) {
	return build(ctx, source, slices.Concat(edits, guestEdits), mainPackage)
}

// BuildLibrary builds another main package in the same way, as a module whose host calls its exports.
// That module verifies signatures itself.
func BuildLibrary(ctx context.Context, source, pkg string) ([]byte, error) {
	return build(ctx, source, edits, "-buildmode=c-shared", pkg)
}

func build(ctx context.Context, source string, edits []edit, args ...string) ([]byte, error) {
	temp, err := os.MkdirTemp("", "graven-guest-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	goroot, err := run(ctx, source, nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	// Go refuses an overlay for a file in the module cache, where a downloaded toolchain is. A link hides that.
	link, overlay, module := filepath.Join(temp, "go"), filepath.Join(temp, "overlay.json"), filepath.Join(temp, "guest.wasm")
	if err := os.Symlink(strings.TrimSpace(goroot), link); err != nil {
		return nil, err
	}
	if err := writeOverlay(overlay, link, edits); err != nil {
		return nil, err
	}
	env := []string{"GOROOT=" + link, "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0"}
	args = append([]string{"build", "-overlay", overlay, "-trimpath", "-buildvcs=false", "-o", module}, args...)
	if _, err := run(ctx, source, env, filepath.Join(link, "bin", "go"), args...); err != nil {
		return nil, err
	}
	return os.ReadFile(module)
}

// writeOverlay writes the file for go build's -overlay, and the edited files next to it.
func writeOverlay(name, goroot string, edits []edit) error {
	replace := map[string]string{}
	for _, e := range edits {
		original, edited := filepath.Join(goroot, "src", e.file), filepath.Join(filepath.Dir(name), filepath.Base(e.file))
		text, err := os.ReadFile(original)
		if err != nil {
			return err
		}
		pattern := regexp.MustCompile(e.pattern)
		if !pattern.Match(text) {
			return fmt.Errorf("this release of Go has an unexpected %s; build the guest with the release that go.mod names", e.file)
		}
		if err := os.WriteFile(edited, pattern.ReplaceAll(text, []byte(e.replacement)), 0o600); err != nil {
			return err
		}
		replace[original] = edited
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o600)
}

func run(ctx context.Context, folder string, env []string, program string, args ...string) (string, error) {
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = folder, &complaints
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("building the guest in %s: go %s: %w\n%s", folder, args[0], err, &complaints)
	}
	return string(out), nil
}
