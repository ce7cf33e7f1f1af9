# Runs and counts Go tests. Sourced by scripts/test, after steps.sh, tools.sh and retry.sh.
# shellcheck shell=bash disable=SC2154 # scratch comes from checks.sh

has_gotestsum= # set by the step that has installed it

# tests PACKAGES FLAG... runs Go tests, and counts each test and subtest. Flags that the tests define must follow -args.
tests() {
  local list=$1
  shift
  if [ -z "$list" ]; then
    echo "FAIL: there is no package to test"
    return 1
  fi
  if [ -n "$has_gotestsum" ]; then
    tests_with_gotestsum "$list" "$@"
  else
    echo "gotestsum could not be installed, so go test runs the tests, and none is retried"
    tests_with_go "$list" "$@"
  fi
}

tests_with_gotestsum() {
  local list=$1 code said=$scratch/tests events=$scratch/events total skips bad=0
  shift
  gotestsum --format pkgname --no-color --jsonfile-timing-events="$events" --packages "$list" -- -vet=off -timeout 20m "$@" 2>&1 |
    tee "$said" | collect_skips
  code=${PIPESTATUS[0]}
  number() { grep "^DONE " "$said" | grep -oE "[0-9]+ $1" | grep -oE '[0-9]+' || echo 0; }
  total=$(number test) skips=$(number skipped) # DONE 1516 tests, 3 skipped, 2 failures, 1 error in 3.1s
  if [ "$code" -ne 0 ]; then
    if retry_wall_clock "$said" "$events" "$@"; then code=0; else bad=$(($(number failure) + $(number error))); fi
  fi
  # An error of the build counts as a failure, but is not among the tests.
  [ "$total" -ge $((skips + bad)) ] || total=$((skips + bad))
  echo "$((total - skips - bad)) passed, $bad failed, $skips skipped"
  return "$code"
}

# Only the verbose output names each test. Of a package that passes, this keeps the last line.
tests_with_go() {
  local list=$1
  shift
  # shellcheck disable=SC2086 # one word for each package
  go test -v -vet=off -timeout 20m $list "$@" | awk '
    /^ *--- PASS: / { passed++; next }
    /^ *--- SKIP: / { skipped++; next }
    /^ *--- FAIL: / { failed++ }
    /^=== (RUN|PAUSE|CONT) / { next }
    /^(ok|\?) +\t/ { kept = 0; print; fflush(); next }
    { lines[kept++] = $0 }
    /^FAIL\t/ { show() }
    END { show(); printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }
    function show(  i) { for (i = 0; i < kept; i++) print lines[i]; kept = 0; fflush() }'
  return "${PIPESTATUS[0]}"
}
