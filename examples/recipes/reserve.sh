#!/usr/bin/env bash
# Queues for two seats, renews the lease and releases them. Needs curl 7.76 and jq.
set -euo pipefail
url=${TICKETING_URL:-http://127.0.0.1:5290}/v1/reservations/$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
response=$(mktemp)
trap 'rm "$response"' EXIT

# call METHOD PATH [BODY]. Every request is safe to retry. The token goes through a pipe to stay out of the process list.
call() {
  echo "${TICKETING_CLIENT_TOKEN:+Authorization: Bearer $TICKETING_CLIENT_TOKEN}" |
    curl -sS --fail-with-body --retry 5 --max-time 40 -H @- -H 'Content-Type: application/json' \
      -X "$1" "$url$2" -d "${3-}" -o "$response" || { cat "$response" >&2 && return 1; }
}
field() { jq -r ".$1" "$response"; }

call PUT '' '{"keys": ["seat-12", "seat-13"], "queue": true, "lease_seconds": 60}'
serial=$(field serial)
trap 'call DELETE "?serial=$serial"; rm "$response"' EXIT

while [ "$(field state)" != held ]; do
  echo waiting
  call POST "/wait?serial=$serial&wait=25"
done
call POST "/renew?serial=$serial" '{"lease_seconds": 900}'
echo "held with token $(field token)" # record the sale here, fenced by the token
