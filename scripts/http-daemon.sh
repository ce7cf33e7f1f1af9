# Starts a daemon that serves only HTTP and has the semaphore "door". Sourced from the repository root by the checks of the OpenAPI
# description. It exports TICKETING_URL and TICKETING_CLIENT_TOKEN, and moves to a scratch directory. The daemon ends with the script.
# shellcheck shell=bash

scratch=$(mktemp -d)
daemon=
trap '[ -z "$daemon" ] || kill "$daemon"; rm -rf "$scratch"' EXIT
cp "${TICKETING_PREBUILT:-$scratch}"/{ticketingd,ticketing} "$scratch" 2>/dev/null || go build -o "$scratch/" ./cmd/ticketingd ./cmd/ticketing
cp internal/httpapi/testdata/* "$scratch"
cd "$scratch" || exit

export TICKETING_CLIENT_TOKEN=the-client-token-of-the-test TICKETING_ADMIN_TOKEN=the-admin-token-of-the-test
: >log
env -i CLIENT_TOKENS=$TICKETING_CLIENT_TOKEN ADMIN_TOKEN=$TICKETING_ADMIN_TOKEN LOG_FORMAT=json \
  ./ticketingd --bind off --admin-bind 127.0.0.1:0 --http-bind 127.0.0.1:0 >>log 2>&1 &
daemon=$!
address() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p" log; }
for _ in {1..300}; do
  [ -z "$(address http)" ] || break
  sleep 0.1
done
[ -n "$(address http)" ] || { cat log >&2 && exit 1; }
./ticketing semaphore set door --capacity 2 --admin "$(address admin)" >/dev/null
TICKETING_URL=http://$(address http)
export TICKETING_URL
