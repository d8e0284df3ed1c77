package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/deploy"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// run runs a command in dir with additional variables, and returns its output.
func run(t *testing.T, dir string, env []string, command ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
	return string(out)
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// checkout is this repository, with its program and packages built.
type checkout struct {
	root, graven, version string
	dist                  string // has the clients' packages
}

// newCheckout builds graven, unless the variable GRAVEN_BINARY names it.
func newCheckout(t *testing.T) checkout {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	c := checkout{root: root, graven: os.Getenv("GRAVEN_BINARY")}
	if c.graven == "" {
		c.graven = proctest.Program(t)
	}
	c.version = strings.Fields(run(t, root, nil, c.graven, "--version"))[2]
	c.dist = c.buildPackages(t, "022", "UTC")
	return c
}

// forSuites returns the program that the clients' own suites run as graven. Its serve starts the deployment of this run.
func (c checkout) forSuites(t *testing.T) string {
	t.Helper()
	if deploy.Chosen() == deploy.Server {
		return c.graven
	}
	dir := t.TempDir()
	standin, script := filepath.Join(dir, "standin"), filepath.Join(dir, "graven")
	run(t, c.root, nil, "go", "build", "-o", standin, "./internal/testkit/deploy/standin")
	if err := os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nexec '%s' '%s' '%s' \"$@\"\n", standin, deploy.Chosen(), c.graven), 0o700); err != nil {
		t.Fatal(err)
	}
	return script
}

// serve starts a server with a new store, and returns the variables that the examples read.
func (c checkout) serve(t *testing.T) []string {
	t.Helper()
	store := filepath.Join(t.TempDir(), "store")
	key, err := exec.Command(c.graven, "--store", store, "init").Output()
	if err != nil {
		t.Fatal(err)
	}
	d := deploy.Start(t, deploy.Options{Program: c.graven, Store: store, Token: "a-token-of-the-examples"})
	return []string{"GRAVEN_LOG_KEY=" + strings.TrimSpace(string(key)), "GRAVEN_URL=" + d.URL, "GRAVEN_TOKEN=" + d.Token}
}

// TestClients runs everything that needs the graven program.
func TestClients(t *testing.T) {
	tally.FromCI(t)
	c := newCheckout(t)
	for name, test := range map[string]func(*testing.T){
		"python suite":     c.pythonSuite,
		"typescript suite": c.typescriptSuite,
		"wheel":            c.wheel,
		"npm tarball":      c.tarball,
		"reproducible":     c.reproducible,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}
