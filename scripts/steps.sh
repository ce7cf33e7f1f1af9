# Runs named steps in lanes, and times them. Sourced by scripts/test, after checks.sh. Like it, this works with Bash 3.2, which macOS has.
#
#   step LANE NAME COMMAND...   defines a step; checks.sh says what its command must do
#   needs NAME,... TOOL...      those steps cannot run without these tools, which `provide` in tools.sh installs
#   uses NAME,... TOOL...       those steps run without these tools too, but skip some of their tests
#   work LANE                   runs the lane's steps in order, except those that another worker has taken
#   spawn COMMAND...            starts a worker in the background
#   after NAME,... COMMAND...   runs a command once those steps have ended
#   leave_out COMMAND...        runs a command that defines steps, which the summary then names as not run
#   expect_one_of NAME...       makes the summary fail unless a test has passed in one of these steps or lanes
#   keep_reports DIR            replaces DIR with each step's output, its result, and the times of its Go tests
#   summary                     prints the seconds of each step and lane, what was skipped or failed, and the totals; fails if a step failed
#
# To add a suite, add a `step` to scripts/test, and name its tools with `needs NAME PROBE:PACKAGE...`. If a package has a service, also add
# it to `servers` in tools.sh, which unpacks it into $TMPDIR/ticketing-tools. Exit code 0 passes and 77 skips, and a last line of
# 'N passed, N failed, N skipped' is added to the totals. In the summary, a step's duration includes its waits for other steps.
#
# The lanes of scripts/test keep heavy work away from tests that depend on timing:
#
#   main     installation, and the Go and Ruby tests; first, one step at a time
#   drills   faults and upgrades in real processes; after main, four at a time, and compat-data goes on beside suites
#   suites   clients, databases and other modules; after the drills, two at a time, and three once compat-data ends
#   last     steps with short deadlines; after those, two at a time, or alone if they load both cores
#   checkers tests of the checkers and of the programs behind tables; at the end, one at a time. CI leaves them to scripts/nightly
#   idle     compilers, linters, and tests without deadlines; throughout, and in CI only on spare CPU time
# shellcheck shell=bash disable=SC2154 # scratch and the totals come from checks.sh
steps=             # the names of the steps to run, in order
left_out=          # the names of the steps that leave_out has dropped
all_steps=$scratch # has a directory for each step; within a step, scratch is that directory
tools_required=    # if set, a missing tool fails the step
short_form=        # if set, the summary says that the long tests have not run
machine_is_ours=   # only then may a step wait for idle CPU time: beside other work, it would get none

step() {
  local lane=$1 name=$2 dir=$all_steps/step-$2
  shift 2
  mkdir "$dir" || exit 2
  steps+=" $name"
  echo "$lane" >"$dir/lane"
  printf '%q ' "$@" >"$dir/command"
  touch "$dir/after" "$dir/needs" "$dir/uses"
  [ "$1" != after ] || echo "${2//,/ }" >"$dir/after"
}

needs() { record_tools needs "$@"; }
uses() { record_tools uses "$@"; }

record_tools() {
  local kind=$1 names=$2 name
  shift 2
  for name in ${names//,/ }; do
    is_defined "$name" || exit 2
    printf '%q ' "$@" >>"$all_steps/step-$name/$kind"
  done
}

is_defined() {
  [ -d "$all_steps/step-$1" ] && return 0
  echo "there is no step '$1'; --list shows them" >&2
  return 1
}

# contains WORDS WORD
contains() { [[ " $1 " == *" $2 "* ]]; }

# property STEP lane|command|after|needs|uses prints what the step was defined with.
property() { cat "$all_steps/step-$1/$2"; }

steps_of() {
  local name
  for name in $steps; do
    [ "$(property "$name" lane)" != "$1" ] || echo "$name"
  done
}

# with_prerequisites STEP... prints the steps and all that they wait for.
with_prerequisites() {
  local name
  for name; do
    echo "$name"
    # shellcheck disable=SC2046 # one word for each step
    with_prerequisites $(property "$name" after)
  done
}

# keep_steps NAME... drops all other steps. The name of a lane stands for its steps and all that they wait for.
keep_steps() {
  local name lane wanted='' kept=''
  for name; do
    lane=$(steps_of "$name")
    [ -n "$lane" ] || is_defined "$name" || return
    # shellcheck disable=SC2086 # one word for each step
    wanted+=" $name $(with_prerequisites $lane | xargs)"
  done
  for name in $steps; do
    ! contains "$wanted" "$name" || kept+=" $name"
  done
  steps=$kept
}

expect_one_of() {
  local name lane wanted=''
  for name; do
    lane=$(steps_of "$name")
    wanted+=" ${lane:-$name}"
  done
  xargs <<<"$wanted" >>"$all_steps/expected"
}

leave_out() {
  local kept=$steps
  "$@"
  left_out+=${steps#"$kept"}
  steps=$kept
}

list_steps() {
  local name
  for name in $steps; do printf '%-18s %s\n' "$name" "$(property "$name" lane)"; done
}

# install_tools installs the tools of all steps at once, so that no installation runs beside a test. The step setup calls it.
install_tools() {
  local name all=''
  for name in $steps; do all+=$(property "$name" needs)$(property "$name" uses); done
  eval "provide $all"
}

# require TOOL... provides the tools. If it cannot, it returns the exit code of a skipped step, or in CI that of a failed one.
require() {
  provide "$@" 2>"$scratch/missing" && return 0
  cat "$scratch/missing"
  [ -n "$tools_required" ] || return 77
  echo "FAIL: a tool is missing: $(tail -n 1 "$scratch/missing")"
  return 1
}

# perform STEP runs the step's command with its tools. The subshell keeps `exit`, `cd` and variables from the caller.
perform() (
  needed=$(property "$1" needs) used=$(property "$1" uses)
  if [ -n "$needed$used" ]; then
    await setup
    eval "require $needed" || exit
    eval "require $used"
    case $? in
    0) ;;
    77) grep '^cannot ' "$scratch/missing" >"$scratch/lacks" ;;
    *) exit 1 ;;
    esac
  fi
  eval "$(property "$1" command)"
)

work() {
  local name
  for name in $(steps_of "$1"); do
    mkdir "$all_steps/step-$name/taken" 2>/dev/null || continue
    (run_step "$name" "$1")
  done
}

run_step() {
  local name=$1 dir=$all_steps/step-$1 began=$SECONDS how=check user system
  # shellcheck disable=SC2064 # the trap outlives the local variable
  trap "touch '$dir/ended'" EXIT
  scratch=$dir passed=0 failed=0 skipped=0
  case $2 in
  idle) [ -z "$machine_is_ours" ] || run_when_idle ;;
  main | drills) how=watch ;;
  esac
  TIMEFORMAT='%0U %0S'
  { time "$how" "$name" perform "$name" 2>&1; } 2>"$dir/cpu"
  read -r user system < <(tail -n 1 "$dir/cpu")
  echo "$passed $failed $skipped $began $((SECONDS - began)) $((user + system))" >"$dir/result"
}

run_when_idle() { sh -c 'chrt --idle -p 0 $PPID 2>/dev/null || renice -n 19 -p $PPID >/dev/null'; }

# Job control gives a worker its own process group. Without it, bash would also make the worker and all its children ignore SIGINT.
spawn() {
  set -m
  "$@" </dev/null &
  set +m
}

stop_workers() {
  local pid
  for pid in $(jobs -pr); do kill -TERM -- "-$pid" 2>/dev/null; done
  wait
}
trap 'stop_workers; exit 130' INT TERM HUP

# await STEP... waits for those of the steps that run.
await() {
  local name
  for name; do
    contains "$steps" "$name" || continue
    until [ -e "$all_steps/step-$name/ended" ]; do sleep 0.5; done
  done
}

after() {
  local name
  for name in ${1//,/ }; do
    is_defined "$name" || return
    await "$name"
  done
  shift
  "$@"
}

await_lane() {
  local name
  for name in $(steps_of "$1"); do await "$name"; done
}

keep_reports() {
  local name
  rm -rf "$1"
  for name in $steps; do
    mkdir -p "$1/$name"
    find "$all_steps/step-$name" -maxdepth 1 \( -name 'check.*' -o -name events -o -name result \) -exec cp {} "$1/$name/" \;
  done
}

row() { printf '%-18s %-7s %6s %8s %6s  %s\n' "$@"; }

summary() {
  local name p f s began seconds cpu outcome failures=''
  echo
  row step lane start seconds CPU result
  for name in $steps; do
    p=0 f=1 s=0 began=- seconds=- cpu=- outcome=ok # a step without a result has failed
    [ ! -s "$all_steps/step-$name/result" ] || read -r p f s began seconds cpu <"$all_steps/step-$name/result"
    if [ "$f" -ne 0 ]; then
      outcome=FAIL failures+=" $name"
    elif [ "$p" -eq 0 ] && [ "$s" -ne 0 ]; then
      outcome=skip
    fi
    row "$name" "$(property "$name" lane)" "$began" "$seconds" "$cpu" "$outcome"
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
  done >"$all_steps/rows"
  cat "$all_steps/rows"
  lane_totals <"$all_steps/rows"
  row total '' '' "$SECONDS" '' ''
  recall_skipped_tests
  for name in $steps; do recall_skip "$name"; done
  for name in $failures; do recall_failure "$name"; done
  recall_left_out
  check_expected
  check_home
  verdict
}

# default_directories lists the default data directories of nodes and gates, and how often each has been started.
default_directories() {
  local state=$HOME/.local/state/ticketing
  [ -d "$state" ] || return 0
  find "$state" -mindepth 1 -maxdepth 1 -type d
  find "$state" -maxdepth 4 \( -name identity.json -o -name single.json \) -exec grep -Ho '"starts": *[0-9]*' {} +
}
default_directories | sort >"$all_steps/home"

# check_home counts a failure if a test has started a node or gate in the caller's home.
check_home() {
  local changed
  changed=$(default_directories | sort | comm -13 "$all_steps/home" -)
  [ -n "$changed" ] || return 0
  echo "FAIL  a node or gate has started in the home directory; if a test did that, give it an empty DATA_DIR, or a HOME of its own:"
  echo "      ${changed//$'\n'/$'\n'      }"
  failed=$((failed + 1))
}

# check_expected counts a failure for each call of expect_one_of whose steps were all skipped.
check_expected() {
  local names
  [ -e "$all_steps/expected" ] || return 0
  while read -r names; do
    # shellcheck disable=SC2086 # one word for each step
    all_skipped $names || continue
    echo "FAIL  nothing ran in: $names"
    failed=$((failed + 1))
  done <"$all_steps/expected"
}

all_skipped() {
  local name
  for name; do
    grep -qs '^0 0 ' "$all_steps/step-$name/result" || return
  done
}

# lane_totals reads the rows of the steps, and prints one for each lane: from the start of its first step to the end of its last.
lane_totals() {
  local lane began seconds cpu
  awk '$3 != "-" {
    if (!($2 in start) || $3 < start[$2]) start[$2] = $3
    if ($3 + $4 > end[$2]) end[$2] = $3 + $4
    cpu[$2] += $5
  }
  END { for (lane in start) print start[lane], lane, end[lane] - start[lane], cpu[lane] }' | sort -n |
    while read -r began lane seconds cpu; do row 'whole lane' "$lane" "$began" "$seconds" "$cpu" ''; done
}

recall_left_out() {
  [ -n "$left_out" ] || return 0
  echo "not run: ${short_form:+the long tests, the linters, and }these steps; CONTRIBUTING.md says which of them tests which folder:"
  echo "${left_out# }" | fold -s -w 100 | sed 's/^/      /'
}

# collect_skips copies gotestsum's output without its list of skipped tests, and keeps their reasons
# for the summary. A test's reason is the last message that it logged.
collect_skips() {
  local line reason='' message='^ +[^ ]+\.go:[0-9]+: (.*)'
  while IFS= read -r line; do
    if [[ -n $reason && ($line == '=== '* || $line == 'DONE '*) ]]; then
      echo "$reason" >>"$all_steps/skips"
      reason=
    fi
    if [[ $line == '=== SKIP: '* ]]; then
      reason='no reason given'
    elif [[ -n $reason && $line =~ $message ]]; then
      reason=${BASH_REMATCH[1]:-$reason}
    elif [[ -z $reason && $line != '=== Skipped' ]]; then
      printf '%s\n' "$line"
    fi
  done
}

recall_skipped_tests() {
  [ -s "$all_steps/skips" ] || return 0
  echo "skipped Go tests, by reason:"
  sort "$all_steps/skips" | uniq -c | sort -rn
}

# recall_skip STEP says why the step, or some of its tests, did not run.
recall_skip() {
  local dir=$all_steps/step-$1
  if [ -s "$dir/lacks" ]; then
    echo "skip  $1, in part:"
    sed 's/^/      /' "$dir/lacks"
  elif grep -qs '^0 0 [1-9]' "$dir/result"; then
    echo "skip  $1:"
    tail -n 5 "$dir"/check.* | sed 's/^/      /'
  fi
}

# recall_failure STEP repeats the lines that name a failure, or else the last ones, because a long log is often read or kept only from its end.
recall_failure() {
  local logs=("$all_steps/step-$1"/check.*)
  echo "FAIL  $1:"
  grep -hsE -A 1 'FAIL|ERROR|Error|panic:' "${logs[@]}" >"$all_steps/failure" || cat "${logs[@]}" >"$all_steps/failure" 2>/dev/null
  tail -n 20 "$all_steps/failure" | cut -c 1-300 | sed 's/^/      /'
}
