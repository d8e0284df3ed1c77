// Package conformance tests the Python and TypeScript clients from Go.
//
// Its own tests run each client's suite, install the wheel and the npm tarball outside the
// checkout, and run the documented examples against a real server. The tests of package client use
// [Driver] to tell both clients the lies that the Go client is told.
//
// A test is skipped if its interpreter is missing. With GRAVEN_CLIENTS=required it fails instead.
package conformance

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Missing skips a test that lacks a program, or fails it if all clients are required.
func Missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("GRAVEN_CLIENTS") == "required" {
		t.Fatalf("GRAVEN_CLIENTS=required, but %s is not installed", what)
	}
	t.Skipf("%s is not installed", what)
}

// firstWorking returns the first of the programs that succeeds with the arguments, or "".
func firstWorking(programs []string, args ...string) string {
	for _, program := range programs {
		if exec.Command(program, args...).Run() == nil {
			return program
		}
	}
	return ""
}

var (
	// The system's Python comes first, because another one on PATH does not see its packages.
	python = sync.OnceValue(func() string {
		return firstWorking([]string{"/usr/bin/python3", "python3"}, "-c", "import sys, cryptography; sys.exit(sys.version_info < (3, 9))")
	})
	node = sync.OnceValue(func() string {
		return firstWorking([]string{"node"}, "-e", "process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)")
	})
)

// Python returns an interpreter that can run the Python client.
func Python(t testing.TB) string {
	t.Helper()
	if python() == "" {
		Missing(t, "Python 3.9 or later with the package cryptography")
	}
	return python()
}

// Node returns an interpreter that can run the TypeScript client.
func Node(t testing.TB) string {
	t.Helper()
	if node() == "" {
		Missing(t, "Node.js 20 or later")
	}
	return node()
}

// Compiler requires what builds the TypeScript client in the checkout at root.
func Compiler(t testing.TB, root string) {
	t.Helper()
	Node(t)
	for _, program := range []string{"npm", cmp.Or(os.Getenv("GRAVEN_TSC"), filepath.Join(root, "tools/node_modules/.bin/tsc"))} {
		if _, err := exec.LookPath(program); err != nil {
			Missing(t, program+", which .ci/install-linters installs,")
		}
	}
}

// Pack builds the npm tarball of the checkout at root, and returns its path.
func Pack(t testing.TB, root string) string {
	t.Helper()
	Compiler(t, root)
	var diagnostics strings.Builder
	pack := exec.Command("bash", filepath.Join(root, "clients/typescript/pack"), t.TempDir())
	pack.Stderr = &diagnostics
	tarball, err := pack.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", pack.Args, err, &diagnostics)
	}
	return strings.TrimSpace(string(tarball))
}

// Unpack unpacks an npm tarball, and returns the variable that names it to the TypeScript client's
// tests and driver. They use the compiled package, because Node.js 20 cannot run TypeScript.
func Unpack(t testing.TB, tarball string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", tarball, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpacking %s: %v\n%s", tarball, err, out)
	}
	return "GRAVEN_PACKAGE=" + filepath.Join(dir, "package")
}
