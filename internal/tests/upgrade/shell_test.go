package upgrade_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kballard/go-shellquote"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/proctest"
)

// token is the own token of every server.
const token = "a-token-of-the-upgrade-tests"

// shell runs scripts with one release, in a folder of its own. A line has the arguments of graven, or is one of the
// [shell.tool] commands. $NAME is replaced from the environment. A line may end with these, in this order:
//
//	exit=N       the expected exit code, instead of 0
//	prints=TEXT  the output must contain TEXT
//	>FILE        saves the standard output
//
// Commands go to the node, or without one to the folder "store". A line that begins with --store is always local.
type shell struct {
	t       *testing.T
	release formatgate.Release
	dir     string
	vault   string
	node    *node
	env     []string
}

type result struct {
	code           int
	stdout, stderr string
}

func (r result) output() string { return r.stdout + r.stderr }

func newShell(t *testing.T, vault string, env ...string) shell {
	s := shell{t: t, release: current, dir: t.TempDir(), vault: vault, env: env}
	s.write("token", token)
	s.write("one", "first value")
	s.write("short-offset", "2026-03-02 17:14:05 GMT+8 ready")
	s.write("two-times", `{"time":"2026-03-02T09:14:05Z","eventTime":"2026-02-01T00:00:00Z"}`+"\n")
	s.write("persons", `{"user":"ann","did":"read"}`+"\n"+`{"user":"bob"}`+"\n"+`{"user":"cy"}`+"\n"+`{"user":"dee"}`+"\n")
	s.write("zoneless", "2026-03-02 09:14:05 ready")
	s.write("two", "second value")
	s.write("large", largeValue(0))
	s.write("tree/file", "first value")
	return s
}

// largeValue gets a block of its own, and is too large for the Raft log.
func largeValue(n int) string { return fmt.Sprint("large value ", n, strings.Repeat(".", 270_000)) }

func (s shell) as(r formatgate.Release) shell { s.release = r; return s }
func (s shell) at(n *node) shell              { s.node = n; return s }

func (s shell) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.dir, name)
}

// inCopy returns a shell in a copy of the folder.
func (s shell) inCopy() shell {
	from := s.dir
	s.dir = s.t.TempDir()
	must(s.t, exec.Command("cp", "-Rp", from+"/.", s.dir).Run())
	return s
}

func (s shell) write(name, text string) {
	must(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	must(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

func (s shell) read(name string) string {
	text, err := os.ReadFile(s.path(name))
	must(s.t, err)
	return string(text)
}

func (s shell) environment() []string {
	env := append(slices.Clone(s.env), "HOME="+s.dir, "TMPDIR="+s.dir, "TZ=UTC", "NO_COLOR=1", "VAULT="+s.vault)
	if s.vault != "main" { // without it, commands such as backup cover all vaults
		env = append(env, "GRAVEN_VAULT="+s.vault)
	}
	if s.node == nil {
		return append(env, "GRAVEN_STORE=store", "TARGET=store")
	}
	return append(env, "GRAVEN_SERVER="+s.node.url(), "GRAVEN_TOKEN="+token, "TARGET="+s.node.url())
}

func lookup(env []string, name string) string {
	for _, pair := range env {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

func (s shell) command(ctx context.Context, args ...string) *exec.Cmd {
	if args[0] == "--store" {
		s.node = nil
	}
	cmd := exec.CommandContext(ctx, program(s.t, s.release), s.withUpgradeSteps(args)...)
	cmd.Dir, cmd.Env = s.dir, s.environment()
	if args[0] == "sync" { // it takes a server only as an argument
		cmd.Env = append(cmd.Env, "GRAVEN_SERVER=")
	}
	return cmd
}

// start runs graven in the background, at most until the test ends.
func (s shell) start(args ...string) *proctest.Process {
	return proctest.Start(s.t, s.command(context.Background(), args...))
}

func (s shell) graven(args ...string) result {
	program(s.t, s.release) // the first call builds it, which must not use up the command's time
	ctx, cancel := context.WithTimeout(s.t.Context(), proctest.Limit)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := s.command(ctx, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		s.t.Fatalf("%s: %q: %v\n%s", s.release, args, err, &stderr)
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func lines(script string) []string { return regexp.MustCompile(`\S.*`).FindAllString(script, -1) }

// try runs a script up to the first line that fails. It returns the result of the last line that ran.
func (s shell) try(script string) (r result, err error) {
	for _, line := range lines(script) {
		args, err := shellquote.Split(os.Expand(line, func(name string) string { return lookup(s.environment(), name) }))
		must(s.t, err)
		cutLast := func(prefix, otherwise string) string {
			value, ok := strings.CutPrefix(args[len(args)-1], prefix)
			if !ok {
				return otherwise
			}
			args = args[:len(args)-1]
			return value
		}
		file, text, code := cutLast(">", ""), cutLast("prints=", ""), cutLast("exit=", "0")
		r = s.tool(args)
		if strconv.Itoa(r.code) != code || !strings.Contains(r.output(), text) {
			return r, fmt.Errorf("%s: %s: exit code %d, output %.500q\n%s", s.release, line, r.code, r.stdout, r.stderr)
		}
		if file != "" {
			s.write(file, r.stdout)
		}
	}
	return r, nil
}

// run is like try, but fails the test.
func (s shell) run(script string) result {
	s.t.Helper()
	r, err := s.try(script)
	must(s.t, err)
	return r
}
