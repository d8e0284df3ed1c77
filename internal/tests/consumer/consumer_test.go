// Package consumer_test builds and runs the programs of docs/build/go.md as a user would: in a module
// outside the checkout that depends on this one through a replace directive. With -short it builds them
// with the checkout's go.mod instead, which shares the checkout's build cache.
package consumer_test

import (
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/inputs"
	"graven/internal/testkit/tally"

	// Only the programs use the client. The import downloads its modules.
	_ "graven/client"
)

const repository = "../../.."

// compiling lets one test fill the build cache for the others. As a dependency, this module must be compiled anew.
var compiling sync.Mutex

func TestEmbeddingProgram(t *testing.T) {
	t.Parallel()
	const section = "Embed a store"
	dir := build(t, block(t, section, "go"))
	expected := block(t, section, "text")
	checkOutput(t, dir, nil, expected)
	checkOutput(t, dir, nil, strings.Replace(expected, "record 2", "record 4", 1))
}

func TestClientProgram(t *testing.T) {
	t.Parallel()
	const section, token = "Use a server", "a-token-for-this-test"
	dir := build(t, block(t, section, "go"))

	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	must(t, err)
	defer func() { must(t, store.Close()) }()
	vault, err := store.Vault(t.Context(), "main")
	must(t, err)
	handler, err := server.New(store, server.Options{Token: token})
	must(t, err)
	defer handler.Close()
	listener := httptest.NewServer(handler)
	defer listener.Close()

	env := []string{"LEDGER_URL=" + listener.URL, "LEDGER_VKEY=" + vault.VKeys()[0], "LEDGER_TOKEN=" + token}
	expected := block(t, section, "text")
	checkOutput(t, dir, env, expected)
	checkOutput(t, dir, env, strings.Replace(expected, "version 1", "version 2", 1))
}

func TestOwnDisk(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program, err := os.ReadFile(filepath.Join("testdata", "disk.go"))
	must(t, err)
	checkOutput(t, build(t, string(program)), nil, `a second open is refused: true
read 3000000 bytes after reopening
a full disk refuses the write: true
the next write is record 5
damaged: false
`)
}

// block returns the only code block of a language in a section of the page.
func block(t *testing.T, section, language string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(repository, "docs", "build", "go.md"))
	must(t, err)
	_, text, _ := strings.Cut(string(page), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	blocks := regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(text, -1)
	if len(blocks) != 1 {
		t.Fatalf("section %q of docs/build/go.md has %d %s blocks, expected 1", section, len(blocks), language)
	}
	return blocks[0][1]
}

// build compiles a program in a new folder outside the checkout, and returns the folder.
//
// The page runs "go mod tidy", which downloads the whole module graph. This test stays offline, and can count only on
// the modules that it was compiled with. So the new module starts with this module's requirements and checksums.
func build(t *testing.T, program string) string {
	t.Helper()
	checkout, err := filepath.Abs(repository)
	must(t, err)
	inputs.Tree(t, checkout)
	dir := t.TempDir()
	source := filepath.Join(dir, "main.go")
	must(t, os.WriteFile(source, []byte(program), 0o600))
	offline := []string{"GOPROXY=off", "GONOPROXY=none", "GOSUMDB=off", "GOWORK=off"}
	if testing.Short() {
		run(t, checkout, offline, "go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "ledger"), source)
		return dir
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(checkout, name))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	run(t, dir, offline, "go", "mod", "edit", "-module", "example.com/ledger", "-require", "graven@v0.0.0", "-replace", "graven="+checkout)
	compiling.Lock()
	defer compiling.Unlock()
	run(t, dir, offline, "go", "build", "-gcflags=graven/...=-N -l -dwarf=false", "-ldflags=-s -w")
	return dir
}

func checkOutput(t *testing.T, dir string, env []string, expected string) {
	t.Helper()
	if actual := run(t, dir, env, filepath.Join(dir, "ledger")); actual != expected {
		t.Errorf("the program printed\n%s\nexpected\n%s", actual, expected)
	}
}

func run(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
