package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/format/formatgate"
)

// buildPackages writes the wheel and the npm tarball as make dist does, and returns their folder.
func (c checkout) buildPackages(t *testing.T, umask, zone string) string {
	dir := filepath.Join(t.TempDir(), "release files")
	env := []string{"SOURCE_DATE_EPOCH=1700000000", "TZ=" + zone}
	run(t, c.root, env, "sh", "-c", `umask "$0" && sh deploy/packaging/clients "$1" "$2"`, umask, c.version, dir)
	return dir
}

func (c checkout) pythonVersion() string { return strings.Replace(c.version, "-dev", ".dev0", 1) }

func (c checkout) wheelFile() string {
	return filepath.Join(c.dist, "graven-"+c.pythonVersion()+"-py3-none-any.whl")
}

func (c checkout) tarballFile(t *testing.T) string {
	Compiler(t, c.root)
	return filepath.Join(c.dist, "graven-"+c.version+".tgz")
}

func (c checkout) reproducible(t *testing.T) {
	if os.Getenv("GRAVEN_DEEP") == "" {
		t.Skip("a second build compiles the TypeScript client again; make test-deep runs it")
	}
	again := c.buildPackages(t, "077", "Asia/Tokyo")
	compare := func(file string) {
		if read(t, file) != read(t, filepath.Join(again, filepath.Base(file))) {
			t.Errorf("two builds of %s differ", filepath.Base(file))
		}
	}
	compare(c.wheelFile())
	compare(c.tarballFile(t))
}

// wheel installs the wheel in a temporary folder without a registry, and runs the examples there.
func (c checkout) wheel(t *testing.T) {
	if exec.Command(Python(t), "-c", "import venv, pip").Run() != nil {
		Missing(t, "pip")
	}
	dir := t.TempDir()
	// The environment takes cryptography and pip from the system. -I keeps PYTHONPATH out.
	run(t, dir, nil, Python(t), "-m", "venv", "--system-site-packages", "--without-pip", "venv")
	python := filepath.Join(dir, "venv/bin/python")
	run(t, dir, nil, python, "-I", "-m", "pip", "install", "--isolated", "--no-index", "--no-cache-dir", "--disable-pip-version-check", c.wheelFile())
	got := run(t, dir, nil, python, "-I", "-c", `
import importlib.metadata, pathlib, sys, graven
package = pathlib.Path(graven.__file__).parent
print(importlib.metadata.version("graven"), package.is_relative_to(sys.prefix), (package / "py.typed").exists())`)
	if want := c.pythonVersion() + " True True\n"; got != want {
		t.Errorf("version, installed in the environment, typed: got %q, expected %q", got, want)
	}
	c.runExamples(t, dir, "clients/python/README.md", "python", "example.py", python, "-I")
}

// tarball does the same with the npm tarball.
func (c checkout) tarball(t *testing.T) {
	tarball, dir := c.tarballFile(t), t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, dir, nil, "npm", "install", "--offline", "--no-audit", "--no-fund", "--no-update-notifier", "--cache", t.TempDir(), tarball)
	if lock := read(t, filepath.Join(dir, "package-lock.json")); !strings.Contains(lock, fmt.Sprintf(`"version": %q`, c.version)) {
		t.Errorf("the installed package does not have the version %s:\n%s", c.version, lock)
	}
	c.runExamples(t, dir, "clients/typescript/README.md", "js", "example.mjs", Node(t))
}

// programs returns the code blocks of one language on a page. Those in Python continue each other,
// and each one in JavaScript is a module of its own.
func programs(page, language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		blocks = append(blocks, match[1])
	}
	if language == "python" {
		return []string{strings.Join(blocks, "\n")}
	}
	return blocks
}

// runExamples runs the examples of a client's README, and then those of the manual. Each page gets
// a new server, and a new folder below the installation.
func (c checkout) runExamples(t *testing.T, installation, readme, language, file string, interpreter ...string) {
	for _, page := range []string{readme, "docs/build/clients.md"} {
		examples := programs(read(t, filepath.Join(c.root, page)), language)
		if len(examples) == 0 || !strings.Contains(examples[0], "Client(") {
			t.Fatalf("%s does not begin with an example in %s that creates a client", page, language)
		}
		dir, err := os.MkdirTemp(installation, "example")
		if err != nil {
			t.Fatal(err)
		}
		env := append(c.serve(t), "XDG_STATE_HOME="+t.TempDir())
		for _, example := range examples {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(example), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Logf("%s printed:\n%s", page, run(t, dir, env, append(interpreter, file)...))
		}
	}
}

// TestVersions keeps the versions in the source, which an installation from a checkout gets, at that of Graven.
func TestVersions(t *testing.T) {
	version := func(file, pattern string) string {
		match := regexp.MustCompile(pattern).FindStringSubmatch(read(t, file))
		if match == nil {
			t.Fatalf("%s has no version", file)
		}
		return match[1]
	}
	release := version("../../../cmd/graven/version.go", `const release = "(.*)"`)
	if release != string(formatgate.Current) {
		t.Errorf("formatgate.Current is %s, but cmd/graven/version.go has %s", formatgate.Current, release)
	}
	for file, pattern := range map[string]string{
		"../../../clients/python/pyproject.toml":   `(?m)^version = "(.*)"`,
		"../../../clients/typescript/package.json": `"version": "(.*)"`,
	} {
		if got := version(file, pattern); got != release {
			t.Errorf("%s has the version %s, but cmd/graven/version.go has %s", file, got, release)
		}
	}
}
