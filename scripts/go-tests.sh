# Runs and counts Go tests. Sourced by scripts/test.
# shellcheck shell=bash disable=SC2154 # scratch comes from checks.sh

use_gotestsum() { go_tool gotest.tools/gotestsum@v1.13.0; }

# go_tests PACKAGES FLAG... runs Go tests, and counts each test and subtest. Flags that the tests define must follow -args.
# It takes no result from Go's cache, which does not see the programs and scripts that a test starts.
go_tests() {
  local packages=$1 output=$scratch/tests code total skips bad=0
  shift
  if [ -z "$packages" ]; then
    echo "FAIL: there is no package to test"
    return 1
  fi
  gotestsum --format pkgname --format-hide-empty-pkg --no-color --packages "$packages" -- -count=1 -vet=off -timeout 20m "$@" 2>&1 |
    tee "$output" | group_skips
  code=${PIPESTATUS[0]}
  number() { grep "^DONE " "$output" | grep -oE "[0-9]+ $1" | grep -oE '[0-9]+' || echo 0; }
  total=$(number test) skips=$(number skipped) # DONE 1516 tests, 3 skipped, 2 failures, 1 error in 3.1s
  [ "$code" -eq 0 ] || bad=$(($(number failure) + $(number error)))
  # An error of the build counts as a failure, but is not among the tests.
  [ "$total" -ge $((skips + bad)) ] || total=$((skips + bad))
  echo "$((total - skips - bad)) passed, $bad failed, $skips skipped"
  return "$code"
}

# group_skips copies gotestsum's output, and replaces its list of skipped tests by a line for each reason.
# A test's reason is the last message that it logged.
group_skips() {
  local line reason='' reasons='' message='^ +[^ ]+\.go:[0-9]+: (.*)'
  while IFS= read -r line; do
    if [[ -n $reason && ($line == '=== '* || $line == 'DONE '*) ]]; then
      reasons+="skipped: $reason"$'\n'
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
  printf '%s' "$reasons" | sort | uniq -c | sort -rn
}

# packages_except REGEX PATTERN... lists the packages that match a pattern, in that order, except those whose path ends in a match.
packages_except() {
  local packages
  packages=$(go list "${@:2}") || return
  grep -vE "/($1)\$" <<<"$packages" | xargs
}
