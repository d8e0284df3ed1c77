# shellcheck shell=bash
# What .ci/run and .ci/release share. They set results to a folder, in which each step leaves three files:
#
#   STEP.result    "ok in 12 s", "FAILED in 12 s" or "skipped: REASON"
#   STEP.outcomes  a line for each test: its outcome, its name and a detail, separated by tabs
#   STEP.tally     the faults that the tests injected
results=
cache=${XDG_CACHE_HOME:-$HOME/.cache}/graven
unpacked=$cache/debian-$(cat /etc/debian_version 2>/dev/null || echo none)
PATH=$PATH:$unpacked/usr/bin
export GRAVEN_S3_CLIENTS=required GRAVEN_KEY_DEVICES=required

# needs NAME... runs each .ci/install-NAME once. The name "programs" stands for .ci/install.
declare -A installed
needs() {
  local name
  for name in "$@"; do
    [ -z "${installed[$name]:-}" ] || continue
    if [ "$name" = programs ]; then
      mkdir -p "$unpacked" && .ci/install "$unpacked" || return
    else
      ".ci/install-$name" || return
    fi
    installed[$name]=1
  done
}

# run_step STEP COMMAND... records the result of a command. Bash ignores set -e within the command.
run_step() {
  local step=$1 began=$SECONDS result=ok skipped=
  shift
  echo "== $step"
  rm -f "$results/$step".{result,outcomes,tally}
  touch "$results/$step".{outcomes,tally}
  GRAVEN_OUTCOMES=$results/$step.outcomes GRAVEN_TALLY=$results/$step.tally "$@" || result=FAILED
  echo "${skipped:-$result in $((SECONDS - began)) s}" >"$results/$step.result"
  echo "== $step: $(cat "$results/$step.result")"
  [ "$result" = ok ]
}

# skip REASON says that the current step cannot run.
skip() { skipped="skipped: $1"; }

# passed STEP... reports whether all these steps have passed.
passed() {
  local step
  for step in "$@"; do
    grep -qs '^ok ' "$results/$step.result" || return
  done
}

# fault_table STEP... prints the faults that these steps injected, and fails if they were too few.
fault_table() {
  local step
  if passed "$@"; then
    for step in "$@"; do cat "$results/$step.tally"; done | go run ./internal/testkit/tally/table /dev/stdin
  else
    skip "it needs the results of $*"
  fi
}

# summary STEP... prints the tests that were skipped and passed in no other step, and the result of each step.
declare -A remarks
summary() {
  local step
  echo "== summary"
  find "$results" -name '*.outcomes' -exec cat {} + | awk -F '\t' '
    $1 == "passed" { passed[$2] }
    $1 == "failed" { failed[$2] }
    $1 == "skipped" { skipped[$2 ": " $3] = $2; ended[$2] }
    $1 == "left" { left[$2] }
    END {
      for (test in passed) if (!(test in failed)) passes++
      for (test in failed) { failures++; print "failed: " test | "sort" }
      for (line in skipped) if (!(skipped[line] in passed)) { skips++; print "skipped: " line | "sort" }
      for (test in left) if (!(test in passed || test in failed || test in ended)) deeper++
      close("sort")
      printf "tests and subtests: %d passed, %d failed, %d skipped, %d left to a deeper run\n", passes, failures, skips, deeper
    }'
  for step in "$@"; do
    printf '%-26s %s%s\n' "$step" "$(cat "$results/$step.result" 2>/dev/null || echo 'not run')" "${remarks[$step]:-}"
  done | awk '{ print; n[$2]++ }
    END { printf "steps: %d passed, %d failed, %d skipped, %d not run\n", n["ok"], n["FAILED"], n["skipped:"], n["not"] }'
}
