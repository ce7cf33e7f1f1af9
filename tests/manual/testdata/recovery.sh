# shellcheck shell=bash
# The sale that recovery_test.go loses and recovers. Source it after hosts.sh, whose variables say which tokens to send.

buyers=(anna ben cleo dora emil)
seat='{"keys": ["seat-4711"], "lease_seconds": 900}'

operate() { TICKETING_ADMIN_TOKEN=${admin_token:?} ticketing "$@" --admin 10.0.0.3:5280; }

# fill_queue has a seat held, and the buyers wait in order.
fill_queue() {
  local buyer
  await operate semaphore set door --capacity 0
  for buyer in "${buyers[@]}"; do
    await is waiting "$buyer" '{"semaphore": "door", "idle_seconds": 7200}'
  done
  await is held cart "$seat"
}

# holds_queue COMMAND... checks that a backup or recovery finds all of that.
holds_queue() {
  "$@" >"${lab:?}/report"
  grep "^waiters: *${#buyers[@]} kept" "$lab/report" && grep '^holders: *1 dropped' "$lab/report"
}

# rejects_cut_backup HOST checks that only --accept-loss restores a standalone node's backup that has lost the end of its log.
rejects_cut_backup() {
  # shellcheck disable=SC2016 # the host's shell expands it
  on "$1" bash -euc 'cp -a /var/backups/ticketing-* /var/backups/cut
    log=$(echo /var/backups/cut/raft/wal/*.wal)
    truncate -s "$(tr -d "\0" <"$log" | wc -c)" "$log"
    ticketingd recover /var/backups/cut
    ticketingd recover /var/backups/cut /var/backups/new && exit 1
    test $? = 1 -a ! -e /var/backups/new
    ticketingd recover --accept-loss /var/backups/cut /var/backups/new
    rm -r /var/backups/new'
}

# survives_full_disk HOST FILE expects the backup in FILE to fail and leave nothing, if it runs out of blocks or of inodes.
survives_full_disk() {
  local limit
  for limit in size=32k nr_inodes=6; do
    on "$1" mount -t tmpfs -o "$limit" none /var/backups
    fails run "$1" "$2" 2>"$lab/report"
    grep 'no space left on device' "$lab/report"
    test -z "$(on "$1" ls -A /var/backups)"
    on "$1" umount /var/backups
  done
}

# backs_up_under_load HOST FILE repeats the backup of a busy standalone node, until one has a snapshot. Only that one is kept.
backs_up_under_load() {
  local load token
  TICKETING_CLIENT_TOKEN=${client_token:?} ticketing bench --servers "10.0.0.$1:5225" --key-bytes 128 --duration 5m >"$lab/load.log" 2>&1 &
  load=$!
  until on "$1" sh -c 'ls /var/backups/ticketing-*/raft/snapshots/*/state.bin' 2>/dev/null; do
    kill -0 "$load"
    on "$1" sh -c 'rm -r /var/backups/ticketing-*'
    token=$(request PUT "probe-${token:-0}" "{\"keys\": [\"probe-${token:-0}\"]}" | sed -n 's/.*"token":"\([0-9]*\)".*/\1/p')
    run "$1" "$2" >"$lab/report"
    grep "^waiters: *${#buyers[@]} kept" "$lab/report"
    test "$(sed -n 's/^highest token: *//p' "$lab/report")" -ge "$token"
  done
  kill -KILL "$load"
}

# has_logged HOST waits until a follower has the cart, the last entry of fill_queue.
has_logged() { await knows_cart "$1"; }
knows_cart() { TICKETING_ADMIN_TOKEN=$admin_token ticketing reservation show cart --admin "10.0.0.$1:5280"; }

# responds PATTERN METHOD ID [BODY] checks the response to a request. Await it, because an election may intervene.
responds() { request "${@:2}" | grep "$1"; }

# check_places expects the buyers in their order.
check_places() {
  local place
  for place in "${!buyers[@]}"; do
    await responds "\"ahead\":${place}[,}]" GET "${buyers[place]}"
  done
}

# check_queue also expects the seat free but not granted, because a grace period is running.
check_queue() {
  check_places
  await responds not_found GET cart
  await responds grace PUT rival "$seat"
}

# note_time precedes a recovery, and is_from_clock TOKEN checks that a token is a time since then.
note_time() { noted=$(date +%s%6N); }
is_from_clock() { [ "$1" -gt "$noted" ] && [ "$1" -le "$(date +%s%6N)" ]; }

# check_tokens expects the first grant after the grace period to have its token from the clock, and releases it.
check_tokens() {
  await is held successor "$seat"
  is_from_clock "$(sed -n 's/.*"token":"\([0-9]*\)".*/\1/p' "$lab/awaited")"
  await is_released successor
}

is_released() { request DELETE "$1" && responds not_found GET "$1"; }

fails() { ! "$@"; }

# refuses REASON COMMAND... expects a command to fail, and to give that reason.
refuses() {
  fails "${@:2}" >"$lab/report" 2>&1
  grep "$1" "$lab/report"
}

# next_second waits until a backup gets another name than the previous one.
next_second() { await is_after "$(date +%s)"; }
is_after() { [ "$(date +%s)" -gt "$1" ]; }

# visit BUYER loads a page of the gate as a browser, and prints the place.
visit() {
  local browser=(curl -sS --cookie "$lab/$1.cookies" --cookie-jar "$lab/$1.cookies")
  "${browser[@]}" --location --header 'Sec-Fetch-Mode: navigate' --header 'Accept: text/html' --output /dev/null http://127.0.0.1:8080/
  "${browser[@]}" --request POST http://127.0.0.1:8080/.gate/poll
}

is_at() { visit "$1" | grep "\"ahead\":$2[,}]"; }

start_gate() {
  ticketing gate --shop http://127.0.0.1:8345 --listen 127.0.0.1:8080 --capacity 0 --data-dir "$lab/gate" "$@" >>"$lab/gate.log" 2>&1 &
  echo $! >"$lab/gate.pid"
  await curl -fsS http://127.0.0.1:8080/.gate/health
}

stop_gate() {
  local gate
  gate=$(cat "$lab/gate.pid")
  has_exited "$gate" || kill "$gate"
  await has_exited "$gate"
}

export -f start_gate stop_gate

# add_service_user HOST makes ticketing another name of root, the namespace's only user.
add_service_user() {
  on "$1" sed -i '1i ticketing:x:0:0::/:/bin/false' /etc/passwd
  on "$1" sed -i '1i ticketing:x:0:' /etc/group
}

# check_gate_token expects the gate's server to take its next token from the clock. It admits a guest ahead of the buyers, who go on waiting.
check_gate_token() {
  local gate_dir=(--data-dir "$lab/gate") guest
  guest=$(visit guest | sed 's/.*"id":"\([^"]*\)".*/\1/')
  ticketing reservation promote "$guest" "${gate_dir[@]}"
  ticketing semaphore set door --capacity 1 "${gate_dir[@]}"
  ticketing semaphore resume door "${gate_dir[@]}"
  await has_token "$guest"
  ticketing semaphore set door --capacity 0 "${gate_dir[@]}"
  ticketing reservation remove "$guest" "${gate_dir[@]}"
}

# has_token ID
has_token() {
  local token
  token=$(ticketing reservation show "$1" --data-dir "$lab/gate" --json | sed -n 's/.*"token":[ "]*\([0-9]*\).*/\1/p')
  is_from_clock "$token"
}

# check_visitors ORDER... has the buyers with those indexes visit the gate in turn, and expects each at that place.
check_visitors() {
  local place
  for place in "$@"; do
    await is_at "${buyers[place]}" "$place"
  done
}

ip link set lo up
for host in 1 2 3; do
  on "$host" mount -t tmpfs none /var/backups
done
