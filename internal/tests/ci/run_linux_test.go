package ci_test

import (
	"fmt"
	"testing"

	"graven/internal/testkit/tally"
)

// withTwoSlices replaces the real table with a small one.
func withTwoSlices(t *testing.T) checkout {
	t.Parallel()
	c := newCheckout(t)
	c.write("source/.ci/slices", `slice core
step always linters make always
slice red
step paint-red wine make red
slice blue
step paint-blue '' make blue
`)
	return c
}

func TestRoundChoosesOneSlice(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	c.run(".ci/run", 0, "not in this run: paint-blue", "== passed in round 1 .*")
	c.called("install-linters", "make always", "install-wine", "make red")
	c.write("source/.ci/round", "08\r\n")
	c.run(`WHEN='make blue' ACT='echo "tests get $GRAVEN_TEST_ROUND"' .ci/run`, 0, "tests get 8")
	c.called("install-linters", "make always", "make blue")
	c.run("GRAVEN_TEST_ROUND=3 .ci/run list", 0, "blue +paint-blue", "Round 3 runs the core and the slice red.")
	c.called()
}

func TestRunRefusesABadRound(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	for _, text := range []string{"", "-1\n", "two\n", "1\n2\n"} {
		c.write("source/.ci/round", text)
		c.run(".ci/run", 2, ".*must be a whole number.*")
		c.called()
	}
}

func TestRunRefusesTwoStepsWithOneName(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	c.run("printf 'sweeps ./%s\\n' a b >>.ci/slices; .ci/run", 2, ".*sweeps-blue is declared twice.*")
}

func TestRunSelectsByName(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	c.run(".ci/run all", 0, "steps: 3 passed, 0 failed, 0 skipped, 0 not run")
	c.called("install-linters", "make always", "install-wine", "make red", "make blue")
	c.run(".ci/run blue paint-blue", 0)
	c.called("make blue")
	c.run(".ci/run paint", 0)
	c.called("install-wine", "make red", "make blue")
	c.run(".ci/run blue pain", 2, ".*no step 'pain'.*", "red +paint-red")
	c.called()
}

func TestRunSteps(t *testing.T) {
	tally.FromCI(t)
	c := newCheckout(t)
	c.run(".ci/run compat fuzz", 0, "compat +skipped: .*", "steps: 1 passed, 0 failed, 1 skipped, 0 not run")
	c.run(`WHEN='make test' ACT='echo "$* with $GOMODCACHE $GOFLAGS"' .ci/run test`, 0, "test with /.*/modules +-count=1")
	c.run(".ci/run all", 0, `steps: \d+ passed, 0 failed, 1 skipped, 0 not run`)
	for _, call := range []string{"install-linters", "install-interop", "make install", "make lint", "make interop", "go run"} {
		c.run(fmt.Sprintf(`WHEN='%s' ACT='case $* in *--dry-run*) ;; *) false ;; esac' .ci/run all`, call), 1, "steps: .* [12] failed, .*", "== FAILED .*")
	}
	c.run("WHEN='make browser' ACT=false .ci/run browser fuzz", 1, "browser +FAILED .*", "fuzz +ok .*")
}

// The runner's own tests show that it finds a test in no plan. Here it must get the calls of all slices, and be obeyed.
func TestRunLosesNoTest(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	c.write("bin/make", "#!/bin/sh\necho \"exit 9\"; echo \"A=1 list_tests ./$1\"\n")
	c.run(`echo "step depths '' check_depths" >>.ci/slices`, 0)
	c.run(`WHEN='runner -plan' ACT='echo "planned $3"' .ci/run depths`, 0, "planned ./test", "planned ./red", "planned ./blue")
	for _, call := range []string{"runner -plan", "runner -check-plan"} {
		c.run("WHEN='"+call+"' ACT=false .ci/run depths", 1, "depths +FAILED .*")
	}
}

func TestNoStepPassesWithoutItsWork(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	for _, command := range []string{"MAKEFLAGS=n .ci/run", "MAKEFLAGS='ik -j2' .ci/release test-zfs"} {
		c.run(command, 2, ".*make would skip commands or ignore failures.*")
	}
	c.run("MAKEFLAGS='s -- PART=lint' .ci/run", 0)
	c.write("short", "left\ta TestOne\t.ci/run\n")
	c.run(`WHEN=make ACT='cat $HOME/short >>$GRAVEN_OUTCOMES' .ci/run red`, 1, "paint-red +FAILED .*")
	c.run(`WHEN=make ACT='kill $PPID' .ci/run red; exit $?`, 143, "paint-red +FAILED to finish")
}

func TestSummaryCountsEachTestOnce(t *testing.T) {
	tally.FromCI(t)
	c := withTwoSlices(t)
	c.run("sed -i 's/step always/step test/' .ci/slices", 0)
	c.write("always", "left\ta TestOne\t.ci/run\nleft\tb TestOne\t.ci/run\nleft\ta TestHuge\tmake test-release\n")
	c.write("red", "passed\ta TestOne\t\n")
	c.write("blue", "skipped\tb TestOne\tno tape\n")
	c.run(`WHEN=make ACT='cat $HOME/$1 >>$GRAVEN_OUTCOMES' .ci/run all`, 0,
		"skipped: b TestOne: no tape", ".*: 1 passed, 0 failed, 1 skipped, 1 left to a deeper run")
}
