// Package ci_test runs .ci/run and .ci/release in a small repository, where make, go and the installers only record
// their calls.
package ci_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// recorder logs its call, and then runs $ACT if the call begins with $WHEN.
const recorder = `#!/bin/sh
call="${0##*/} $*"
case $call in "go version" | "go env"*) exit ;; "go run"*) cat ;; "go build -o"*) cp "$0" "$3" ;; esac
echo $call >>"$HOME/calls"
case $call in "${WHEN:-never}"*) eval "$ACT" ;; esac
`

type checkout struct {
	*testing.T
	home string
}

func newCheckout(t *testing.T) checkout {
	for _, program := range []string{"bash", "git"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	c := checkout{t, t.TempDir()}
	for _, name := range []string{"run", "release", "steps.sh", "slices"} {
		text, err := os.ReadFile("../../../.ci/" + name)
		c.must(err)
		c.write("source/.ci/"+name, string(text))
	}
	for name := range strings.FieldsSeq("install install-linters install-s3-clients install-helm install-wine install-zfs install-systemd install-sel4 install-qemu install-kubernetes install-bench install-interop install-spreadsheet lint-test") {
		c.write("source/.ci/"+name, recorder)
	}
	c.write("source/.ci/round", "1\n")
	c.write("bin/make", recorder)
	c.write("bin/go", recorder)
	c.run("git init -q && git add . && git -c user.name=a -c user.email=a@example.invalid commit -qm first", 0)
	return c
}

func (c checkout) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c checkout) write(name, text string) {
	name = filepath.Join(c.home, name)
	c.must(os.MkdirAll(filepath.Dir(name), 0o700))
	c.must(os.WriteFile(name, []byte(text), 0o700))
}

// run checks the exit code of a shell command, and that each pattern matches a whole line of its output.
func (c checkout) run(command string, code int, patterns ...string) {
	c.Helper()
	c.write("calls", "")
	cmd := exec.Command("bash", "-c", command)
	cmd.Dir = filepath.Join(c.home, "source")
	cmd.Env = []string{"HOME=" + c.home, "PATH=" + c.home + "/bin:" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		c.Fatalf("%s: %v, expected exit code %d\n%s", command, err, code, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern + "$").Match(out) {
			c.Errorf("%s: no line matches %q\n%s", command, pattern, out)
		}
	}
}

func (c checkout) called(expected ...string) {
	c.Helper()
	calls, err := os.ReadFile(filepath.Join(c.home, "calls"))
	c.must(err)
	if strings.TrimSpace(string(calls)) != strings.Join(expected, "\n") {
		c.Errorf("the calls were %q, expected %q", calls, expected)
	}
}

func TestReleaseResumes(t *testing.T) {
	tally.FromCI(t)
	c := newCheckout(t)
	const three = " .ci/release test-chart test-windows test-upgrade"
	c.run("WHEN='make test-windows' ACT=false"+three, 1, `test-windows +FAILED in \d+ s and \d+ CPU s`, "interop +not run")
	c.called("install-helm", "make test-chart", "install-wine", "make test-windows", "make test-upgrade")
	c.run(three, 0, `test-chart +ok in \d+ s and \d+ CPU s, in an earlier run`, `test-windows +ok in \d+ s and \d+ CPU s`)
	c.called("install-wine", "make test-windows")

	c.run("WHEN='make test-arm-32 PART=2' ACT='kill -9 $PPID' .ci/release test-arm-32; exit $?", 137)
	c.run(".ci/release test-arm-32", 0)
	c.called("install-qemu", "make test-arm-32 PART=2/3", "make test-arm-32 PART=3/3")

	c.run(".ci/release test-faults-counts", 0, "test-faults-counts +skipped: .*")
	c.run(`WHEN=make ACT='echo "faults of $2" >>$GRAVEN_TALLY' .ci/release test-faults-2`, 0)
	c.run(".ci/release test-sel4", 0, "test-sel4 +skipped: .*MICROKIT_SDK", "steps: .* 2 skipped, .*")
	c.called()
	c.run("MICROKIT_SDK=sdk .ci/release test-sel4", 0, `test-sel4 +ok in \d+ s and \d+ CPU s`)
	c.called("install-sel4", "make test-sel4")
	c.run(".ci/release", 0, "faults of PART=2/8", `steps: \d+ passed, 0 failed, 0 skipped, 0 not run`)
	c.run(".ci/release test-chart test-ar", 2, ".*no part 'test-ar'.* test-upgrade .*")
}

func TestReleaseResultsBelongToOneSource(t *testing.T) {
	tally.FromCI(t)
	c := newCheckout(t)
	c.run("WHEN=make ACT='touch new' .ci/release test-upgrade", 1, ".*the source changed.*")
	for _, change := range []string{"rm new", "touch new", "echo more >>new", "echo >>.ci/round", "export TESTFLAGS=-short"} {
		c.run(change+"; .ci/release test-upgrade", 0)
		c.called("make test-upgrade")
	}
}
