# shellcheck shell=bash
# What .ci/run and .ci/release share. They set results to a folder, in which each step leaves three files:
#
#   STEP.result    "ok in 12 s and 20 CPU s", the same with "FAILED", or "skipped: REASON"
#   STEP.outcomes  a line for each test: its outcome, its name and a detail, separated by tabs
#   STEP.tally     the faults that the tests injected
results=
cache=${XDG_CACHE_HOME:-$HOME/.cache}/graven
unpacked=$cache/debian-$(cat /etc/debian_version 2>/dev/null || echo none)
PATH=$PATH:$unpacked/usr/bin
export GRAVEN_S3_CLIENTS=required GRAVEN_KEY_DEVICES=required
if [[ ${MAKEFLAGS:-} =~ ^-?[a-zA-Z]*[inqt][a-zA-Z]*( |$) ]]; then
  echo "$0: with MAKEFLAGS='$MAKEFLAGS', make would skip commands or ignore failures; run without -i, -n, -q and -t" >&2
  exit 2
fi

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

# part NAME INSTALLERS COMMAND... declares a step, which run_part NAME runs.
parts=()
declare -A installers commands
part() {
  if [ -n "${commands[$1]:-}" ]; then
    echo "$0: the step $1 is declared twice; merge the two lines, or rename one" >&2
    exit 2
  fi
  parts+=("$1")
  installers[$1]=$2
  commands[$1]=$(printf '%q ' "${@:3}")
}

needs_of() {
  local names
  read -ra names <<<"${installers[$1]}"
  needs "${names[@]}"
}

run_part() { needs_of "$1" && eval "${commands[$1]}"; }

# read_cpu sets cpu to the seconds that this shell's finished children have used. In a subshell, times would give 0.
read_cpu() {
  local file=$results/times.$BASHPID
  times >"$file"
  cpu=$(awk -F '[ms ]+' 'END { printf "%.0f", 60 * ($1 + $3) + $2 + $4 }' "$file")
  rm "$file"
}

# run_step STEP COMMAND... records the result of a command. Bash ignores set -e within the command.
run_step() {
  local step=$1 began=$SECONDS result=ok skipped='' cpu cpu_before
  shift
  read_cpu
  cpu_before=$cpu
  echo "== $step"
  rm -f "$results/$step".{result,outcomes,tally}
  touch "$results/$step".{outcomes,tally}
  echo 'FAILED to finish' >"$results/$step.result" # stays if the run is interrupted
  GRAVEN_OUTCOMES=$results/$step.outcomes GRAVEN_TALLY=$results/$step.tally "$@" || result=FAILED
  read_cpu
  echo "${skipped:-$result in $((SECONDS - began)) s and $((cpu - cpu_before)) CPU s}" >"$results/$step.result"
  echo "== $step: $(cat "$results/$step.result")"
  [ "$result" = ok ]
}

# skip REASON says that the current step cannot run.
skip() { skipped="skipped: $1"; }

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
