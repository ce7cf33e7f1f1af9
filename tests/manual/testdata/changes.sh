# shellcheck shell=bash
# What must survive a planned change, for resize_test.go and rollback_test.go. Source it after hosts.sh and recovery.sh.

last_token=0

# await_nodes ROUTE HOST... waits until that route of the admin listener passes on these hosts.
await_nodes() {
  local host
  for host in "${@:2}"; do
    await curl -fsS "http://10.0.0.$host:5280/$1"
  done
}

# add_buyer puts one more buyer at the end of the queue.
add_buyer() {
  buyers+=("buyer-${#buyers[@]}")
  await is waiting "${buyers[-1]}" '{"semaphore": "door", "idle_seconds": 7200}'
}

# token_rises COMMAND... runs a command whose last line is a token, which must exceed the previous one.
token_rises() {
  local token
  "$@" >"${lab:?}/report"
  cat "$lab/report"
  token=$(tail -n 1 "$lab/report")
  test "$token" -gt "$last_token"
  last_token=$token
}

# lock_once prints the token of a new grant.
lock_once() {
  on 3 ticketing lock seat-1 --wait 100 --servers 10.0.0.3:5225 --client-token-file /etc/ticketing/client-tokens -- printenv TICKETING_FENCING_TOKEN
}
