package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// Tests run commands in this process and in parallel, with variables from setEnv. They start a process only for
// signals, kills, terminals and shells. A test stays serial if it changes the working directory, the umask or
// the memory limit, or calls t.Setenv.

// stateRoot has an XDG_STATE_HOME for each test.
var stateRoot string

// isolatedState runs the tests with an empty XDG_STATE_HOME. The client saves a log's key under the server's URL, so a
// key left in the user's home by an earlier run would fail any test whose server gets the same port.
type isolatedState struct{ m *testing.M }

func (s isolatedState) Run() int {
	dir, err := os.MkdirTemp("", "graven-state-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }()
		err = os.Setenv("XDG_STATE_HOME", dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot create a state directory for the tests:", err)
		return 1
	}
	stateRoot = dir
	return s.m.Run()
}

// testVariable is one call of setEnv.
type testVariable struct {
	test, name, value string
	hides             string // the process's value at the time; a later t.Setenv takes precedence
}

var testVariables struct {
	sync.Mutex
	all []testVariable
}

// setEnv is t.Setenv for a parallel test. It affects only the commands of the test and its subtests.
func setEnv(t testing.TB, name, value string) {
	testVariables.Lock()
	defer testVariables.Unlock()
	testVariables.all = append(testVariables.all, testVariable{t.Name(), name, value, os.Getenv(name)})
	t.Cleanup(func() {
		testVariables.Lock()
		defer testVariables.Unlock()
		testVariables.all = slices.DeleteFunc(testVariables.all, func(v testVariable) bool { return v.test == t.Name() })
	})
}

// envOf returns the environment of a test's commands.
func envOf(t testing.TB) cli.Env {
	env := cli.Env{}
	if top, _, _ := strings.Cut(t.Name(), "/"); os.Getenv("XDG_STATE_HOME") == stateRoot {
		env["XDG_STATE_HOME"] = filepath.Join(stateRoot, top)
	}
	testVariables.Lock()
	defer testVariables.Unlock()
	for _, v := range testVariables.all {
		if strings.HasPrefix(t.Name()+"/", v.test+"/") && os.Getenv(v.name) == v.hides {
			env[v.name] = v.value
		}
	}
	return env
}

// runFor is run with the environment of a test.
func runFor(ctx context.Context, t testing.TB, args []string, in io.Reader, out, errOut io.Writer) int {
	return runApp(ctx, &cli.App{In: in, Out: out, Err: errOut, Conf: cli.Config{Env: envOf(t)}}, args)
}

// runOnStore runs a command with store as GRAVEN_STORE, and without input.
func runOnStore(t testing.TB, store string, args []string, out, errOut io.Writer) int {
	ctx, cancel := context.WithCancel(context.Background()) // t.Context has ended in a cleanup
	defer cancel()
	env := envOf(t)
	env["GRAVEN_STORE"] = store
	return runApp(ctx, &cli.App{In: strings.NewReader(""), Out: out, Err: errOut, Conf: cli.Config{Env: env}}, args)
}

// mustRun runs the command and wants exit code 0.
func mustRun(t testing.TB, store string, args ...string) string {
	t.Helper()
	var stdout, stderr watchedOutput
	if code := runOnStore(t, store, args, &stdout, &stderr); code != cli.ExitOK {
		t.Fatalf("graven %s: exit code %d\n%s%s", strings.Join(args, " "), code, &stdout, &stderr)
	}
	return stdout.String()
}

// tryRun runs a command that may fail. It returns both outputs together, and the exit code.
func tryRun(t testing.TB, store string, args ...string) (string, int) {
	var out watchedOutput
	code := runOnStore(t, store, args, &out, &out)
	return out.String(), code
}

// watchedOutput collects what any goroutine prints.
type watchedOutput struct {
	mu    sync.Mutex
	text  strings.Builder
	wrote func() // may be nil
}

func (w *watchedOutput) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.wrote != nil {
		defer w.wrote()
	}
	return w.text.Write(p)
}

func (w *watchedOutput) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}
