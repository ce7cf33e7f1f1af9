# Retries the Go tests that CONTRIBUTING.md allows to be retried. Sourced by scripts/test.
# shellcheck shell=bash

# Tests that measure real processes against the wall clock get one retry. Each is "PACKAGE TEST", with its reason.
# The short form runs none of them.
# At most eight: the limit is ten, and WallClock::TESTS in ruby/test/support.rb has two.
wall_clock_tests=(
  "server/conformance TestALongWriteIsNoOverload" # the protocol's 5 s frame timeout runs while one long write is delivered
)

# retry_wall_clock OUTPUT EVENTS FLAGS... succeeds if every failed test is listed above and passes its retry. OUTPUT is what gotestsum
# printed, and EVENTS its file of timing events. A crash, a data race or a broken invariant is never retried.
retry_wall_clock() {
  local output=$1 events=$2 failures failure
  shift 2
  ! grep -qE 'DATA RACE|invariant broken|^panic: |^fatal error: ' "$output" || return 1
  failures=$(awk '/"Action":"fail"/ {
    package = test = $0
    sub(/.*"Package":"github.com\/ticketing-go\/ticketing\/?/, "", package); sub(/".*/, "", package)
    if (sub(/.*"Test":"/, "", test)) { sub(/["\/].*/, "", test); print package, test; explained[package] }
    else if (!(package in explained)) print package, "(no test)"
  }' "$events" | sort -u)
  [ -n "$failures" ] || return 1
  while read -r failure; do
    printf '%s\n' "${wall_clock_tests[@]}" | grep -qxF "$failure" || return 1
  done <<<"$failures"
  while read -r failure; do
    echo "retrying a wall-clock test: $failure"
    go test -vet=off -count 1 "$@" -run "^${failure#* }\$" "./${failure% *}" </dev/null || return 1
  done <<<"$failures"
}
