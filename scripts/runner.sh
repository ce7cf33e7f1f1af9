# Runs the steps of scripts/steps.sh, and times them. Sourced by scripts/test, after checks.sh. It works with the Bash 3.2 of macOS.
# shellcheck shell=bash disable=SC2154 # scratch and the totals come from checks.sh
run=$scratch   # has a directory for each step; within a step, scratch is that directory
steps=         # the names of the steps to run, in order
may_lack=      # if set, a step also runs without its tools, and its tests skip
logs=          # if set, the directory that keeps the output of each step
record=        # if set, the directory with a file for each step that has passed on this commit
tested_commit= # that commit
cleanup_seconds=10

# step TIER LANE NAME TOOL... defines a step, whose command is the function step_NAME.
step() {
  local dir=$run/$3
  mkdir "$dir" || exit 2
  steps+=" $3"
  echo "$1" >"$dir/tier"
  echo "$2" >"$dir/lane"
  shift 3
  [ $# -gt 0 ] || set -- true
  printf '%q ' "$@" >"$dir/tools"
}

# property STEP tier|lane|tools prints what the step was defined with.
property() { cat "$run/$1/$2"; }

# steps_with tier|lane VALUE... prints the steps that have one of the values.
steps_with() {
  local key=$1 name
  shift
  for name in $steps; do
    [[ " $* " != *" $(property "$name" "$key") "* ]] || echo "$name"
  done
}

is_chosen() { [[ "$steps " == *" $1 "* ]]; }

# choose NAME... drops all other steps, except those of the lane first.
choose() {
  local name chosen=''
  for name; do
    ! is_chosen "$name" || continue
    echo "there is no step or option '$name' here; see scripts/test --list and --help" >&2
    return 1
  done
  for name in $steps; do
    if [[ " $* " == *" $name "* ]] || [ "$(property "$name" lane)" = first ]; then
      chosen+=" $name"
    fi
  done
  steps=$chosen
}

list_steps() {
  local name
  echo "Each step with its tier and lane, which scripts/steps.sh explains:" >&2
  for name in $steps; do
    printf '%-18s %-8s %s\n' "$name" "$(property "$name" tier)" "$(property "$name" lane)"
  done
}

# install_tools installs the tools of all steps at once, so that no two steps install the same one.
install_tools() {
  local name all=''
  for name in $steps; do all+=$(property "$name" tools); done
  eval "provide $all"
}

# clean_commit prints the commit of the work tree, and fails if the tree differs from it.
clean_commit() {
  local changes
  changes=$(git status --porcelain --untracked-files=normal 2>/dev/null) && [ -z "$changes" ] && git rev-parse HEAD
}

# start_record SETTINGS makes the run remember each step that passes with these settings.
# The record is in Git's own directory, so no commit can contain it.
start_record() {
  tested_commit=$(clean_commit) || return
  record=$(git rev-parse --absolute-git-dir)/passed-steps/$tested_commit-$1
  mkdir -p "$record"
}

# record_pass STEP records the step, unless the tree has changed under it. The lane first runs every time.
record_pass() {
  if [ -n "$record" ] && [ "$(property "$1" lane)" != first ] && [ "$(clean_commit)" = "$tested_commit" ]; then
    touch "$record/$1"
  fi
}

# drop_passed drops the steps that the record has.
drop_passed() {
  local name left=''
  for name in $steps; do
    if [ -e "$record/$name" ]; then
      echo "ok    $name: has passed on this commit before"
      passed=$((passed + 1))
    else
      left+=" $name"
    fi
  done
  steps=$left
}

# perform STEP runs the step's command with its tools. The subshell keeps `exit`, `cd` and variables from the caller.
perform() (
  eval "provide $(property "$1" tools)" || [ -n "$may_lack" ] || exit 1
  "step_$1"
)

# run_step check|watch STEP writes the step's result: its three counts, its seconds, and its CPU seconds.
run_step() {
  local name=$2 scratch=$run/$2 began=$SECONDS passed=0 failed=0 skipped=0 user system tenths
  [ "$1" = watch ] || echo "start $name"
  [ -z "$record" ] || rm -f "$record/$name"
  TIMEFORMAT='%1U %1S'
  { time "$1" "$name" perform "$name" 2>&1; } 2>"$scratch/cpu"
  if [ $((passed + failed)) -eq 0 ]; then
    echo "FAIL  $name has skipped all its tests" | tee -a "$scratch"/check.*
    failed=1
  fi
  read -r user system < <(tail -n 1 "$scratch/cpu")
  tenths=$((10#${user//[.,]/} + 10#${system//[.,]/}))
  echo "$passed $failed $skipped $((SECONDS - began)) $(((tenths + 5) / 10))" >"$scratch/result"
  [ -z "$logs" ] || cat "$scratch"/check.* >"$logs/$name"
  [ "$failed" -ne 0 ] || record_pass "$name"
}

# work check|watch STEP... runs the steps that no other worker has taken.
work() {
  local name
  for name in "${@:2}"; do
    kill -0 $$ 2>/dev/null || return # the run was killed
    mkdir "$run/$name/taken" 2>/dev/null || continue
    run_step "$1" "$name"
  done
}

# run_lane LANE WORKERS runs the lane's steps in order, that many at a time. A step that runs by itself shows its output as it comes.
run_lane() {
  local names show=check worker
  read -ra names <<<"$(steps_with lane "$1" | xargs)"
  [ ${#names[@]} -gt 0 ] || return 0
  [ "$2" -gt 1 ] && [ ${#names[@]} -gt 1 ] || show=watch
  # Job control gives each worker a process group. Without it, Bash would make the workers and their children ignore SIGINT.
  set -m
  for ((worker = 0; worker < $2; worker++)); do
    work "$show" "${names[@]}" </dev/null &
  done
  set +m
  wait
}

# stop_workers gives their processes time to clean up, because the run's directory is removed next.
stop_workers() {
  local groups group deadline=$((SECONDS + cleanup_seconds))
  groups=$(jobs -pr)
  for group in $groups; do kill -TERM -- "-$group" 2>/dev/null; done
  wait
  for group in $groups; do
    while kill -0 -- "-$group" 2>/dev/null && [ "$SECONDS" -lt "$deadline" ]; do sleep 0.2; done
    kill -KILL -- "-$group" 2>/dev/null
  done
}

interrupt() {
  stop_workers
  check_home
  echo "interrupted${record:+; .ci/run --release continues with the steps that have not passed}"
  exit 130
}

# started_in_home lists the default data directories of nodes and gates, and how often each has been started.
started_in_home() {
  local state=$HOME/.local/state/ticketing
  [ -d "$state" ] || return 0
  find "$state" -mindepth 1 -maxdepth 1 -type d
  find "$state" -maxdepth 4 \( -name identity.json -o -name single.json \) -exec grep -Ho '"starts": *[0-9]*' {} +
}

# check_home counts a failure if a test has started a node or gate in the caller's home.
check_home() {
  local changed
  changed=$(started_in_home | sort | comm -13 "$run/home" -)
  [ -n "$changed" ] || return 0
  echo "FAIL  a node or gate has started in the home directory; if a test did that, give it an empty DATA_DIR, or a HOME of its own:"
  echo "      ${changed//$'\n'/$'\n'      }"
  failed=$((failed + 1))
  [ -z "$record" ] || rm -r "$record" # nothing says which step did it
}

check_commit() {
  [ -n "$record" ] && [ "$(clean_commit)" != "$tested_commit" ] || return 0
  echo "FAIL  the work tree has changed during the run, so it has not tested commit $tested_commit:"
  git status --short
  failed=$((failed + 1))
}

# recall_failure STEP repeats the lines that name a failure, or else the last ones, because a long log is often read only from its end.
recall_failure() {
  echo "FAIL  $1:${logs:+ see $logs/$1}"
  { grep -hsE -A 1 'FAIL|ERROR|Error|panic:' "$run/$1"/check.* || cat "$run/$1"/check.*; } | tail -n 20 | cut -c 1-300 | sed 's/^/      /'
}

row() { printf '%-18s %8s %12s  %s\n' "$@"; }

summary() {
  local name p f s seconds cpu total_cpu=0 outcome failures=''
  echo
  row step seconds 'CPU seconds' result
  for name in $steps; do
    p=0 f=1 s=0 seconds=0 cpu=0 outcome=ok # a step without a result has failed
    [ ! -s "$run/$name/result" ] || read -r p f s seconds cpu <"$run/$name/result"
    [ "$f" -eq 0 ] || outcome=FAIL failures+=" $name"
    row "$name" "$seconds" "$cpu" "$outcome"
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s)) total_cpu=$((total_cpu + cpu))
  done
  row total "$SECONDS" "$total_cpu" ''
  for name in $failures; do recall_failure "$name"; done
}

# run_steps runs the lanes one after the other, and fails if a step has failed.
run_steps() {
  started_in_home | sort >"$run/home"
  trap interrupt INT TERM HUP
  run_lane first 2
  run_lane shared 3 # the tests wait for much of their time
  run_lane alone 1
  summary
  check_home
  check_commit
  verdict
}
