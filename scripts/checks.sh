# Counts checks, for scripts/test and others, which read this file (it is no command).
#
#   check NAME COMMAND...   runs one check, says how it went, and adds it up; of one that fails, also what it said
#   watch NAME COMMAND...   the same for a long one: what it says is shown as it comes
#   verdict                 prints 'N passed, N failed, N skipped' over all, and fails if one failed
#
# A command passes with exit code 0, and with 77 it is skipped, with what it said as the reason. Where the last line of a
# command is 'N passed, N failed, N skipped' itself, those are added up instead, and three zeros are a failure.
# shellcheck shell=bash
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
passed=0 failed=0 skipped=0

check() {
  local name=$1 began=$SECONDS said
  shift
  said=$(mktemp "$scratch/check.XXXXXX")
  "$@" >"$said" 2>&1 </dev/null
  if ! count "$name" $? "$began" "$said"; then
    sed 's/^/      /' "$said"
  else
    [ "$s" -eq 0 ] || grep -i skip "$said" | head -n 40 | sed 's/^/      /'
    sed -n 's/^retrying /      &/p' "$said"
  fi
}

watch() {
  local name=$1 began=$SECONDS said
  shift
  said=$(mktemp "$scratch/check.XXXXXX")
  echo "====  $name"
  "$@" 2>&1 </dev/null | tee "$said"
  count "$name" "${PIPESTATUS[0]}" "$began" "$said"
}

# count NAME CODE BEGAN FILE adds up one command, and fails if it did. p, f and s are what it came to.
count() {
  if ! read -r p f s < <(tail -n 1 "$4" | sed -nE 's/^([0-9]+) passed, ([0-9]+) failed, ([0-9]+) skipped$/\1 \2 \3/p'); then
    p=$(($2 == 0)) s=$(($2 == 77)) f=$(($2 != 0 && $2 != 77))
    if [ "$p" -eq 1 ] && go_found_no_test "$4"; then
      p=0
    fi
  elif [ "$2" -ne 0 ] && [ "$f" -eq 0 ]; then
    f=1 # it failed without saying so
  fi
  if [ $((p + f + s)) -eq 0 ]; then
    echo "FAIL: $1 has found no test to run" | tee -a "$4"
    f=1
  fi
  passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
  local word=ok
  [ "$p" -ne 0 ] || [ "$s" -eq 0 ] || word=skip
  [ "$f" -eq 0 ] || word=FAIL
  printf '%-5s %s: %d passed, %d failed, %d skipped, %d s\n' "$word" "$1" "$p" "$f" "$s" "$((SECONDS - $3))"
  [ "$f" -eq 0 ]
}

# go_found_no_test FILE succeeds if the file has the output of go test, and no package had a test to run.
go_found_no_test() {
  awk '/^ok +\t/ { if (/\[no tests to run\]/) empty++; else ran++ } END { exit !(empty && !ran) }' "$1"
}

verdict() {
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" -eq 0 ]
}
