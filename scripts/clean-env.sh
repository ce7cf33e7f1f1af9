# Removes the variables that our programs read, so that no test takes a setting from the caller's shell. Sourced by the scripts that
# run tests.
# shellcheck shell=bash

while read -r -a spellings; do
  unset "${spellings[@]}"
done < <(LC_ALL=C awk '{ print $1, "TICKETING_" $1, tolower($1), tolower("TICKETING_" $1) }' \
  "${BASH_SOURCE[0]%/*}/../internal/testkit/testenv/variables.txt")
