# shellcheck shell=bash
# Three hosts on one bridge, for hosts_test.go. Source it as root of new network, mount and PID namespaces, whose end removes everything.
# Each host has its own addresses, /etc/ticketing, /var/lib and /var/log. The caller's namespace is the operator's laptop.

set -o pipefail
lab=$(mktemp -d)
export lab no_proxy='*'

# await COMMAND... repeats a command until it succeeds, for up to two minutes.
await() {
  local deadline=$((SECONDS + 120))
  until "$@" >"$lab/awaited" 2>&1; do
    if ((SECONDS > deadline)); then
      echo "timed out: $*"
      cat "$lab/awaited"
      return 1
    fi
    sleep 0.05
  done
}

await_cluster() {
  local host
  for host in 1 2 3; do
    if ! await curl -fsS "http://10.0.0.$host:5280/readyz"; then
      on "$host" tail /var/log/journal
      return 1
    fi
  done
}

# on HOST COMMAND... runs a command on a host, in its home directory.
on() {
  nsenter --target "$(cat "$lab/$1/pid")" --net --mount --wd="$lab/$1" "${@:2}"
}

# run HOST FILE runs commands from a page. Each must succeed, and curl fails on an HTTP error.
run() {
  CURL_HOME=$lab on "$1" bash -eu -o pipefail "$2"
}

# systemctl and journalctl cover what the pages ask of systemd, with the unit's own command line.
systemctl() {
  [ "$2" = ticketingd ] || return 1
  case $1 in
  start)
    # shellcheck disable=SC2086 # a command line. Like systemd, this passes on none of the caller's settings.
    env -i "PATH=$PATH" $exec_start >>/var/log/journal 2>&1 </dev/null &
    echo $! >daemon.pid
    ;;
  stop)
    [ -e daemon.pid ] || return 0
    kill "$(cat daemon.pid)"
    await has_exited "$(cat daemon.pid)" && rm daemon.pid
    ;;
  disable) ;;
  restart)
    systemctl stop "$2"
    systemctl start "$2"
    ;;
  status) kill -0 "$(cat daemon.pid)" ;;
  *) return 1 ;;
  esac
}

journalctl() {
  [ "$1 $2" = "-u ticketingd" ] && cat /var/log/journal
}

has_exited() { [ ! -e "/proc/$1/fd/1" ]; }

# boot HOST runs in the host's namespaces, and keeps them alive. Its /etc consists of links to the real one.
boot() {
  mount --rbind /etc "$lab/$1/etc"
  mount -t tmpfs none /var/lib
  mount -t tmpfs none /var/log
  mount -t tmpfs none /etc
  ln -s "$lab/$1/etc"/* /etc/
  rm -f /etc/ticketing
  ip link set lo up
  echo $$ >"$lab/$1/pid"
  exec sleep infinity
}

add_host() {
  mkdir -p "$lab/$1/etc"
  unshare --net --mount bash -euc "boot $1" &
  await test -s "$lab/$1/pid"
  ip link add "host$1" type veth peer name eth0 netns "$(cat "$lab/$1/pid")"
  ip link set "host$1" master bridge0 up
  on "$1" ip address add "10.0.0.$1/24" dev eth0
  on "$1" ip link set eth0 up
}

copy_secrets() {
  local host
  for host in 2 3; do
    on 1 tar -C /etc -c ticketing | on "$host" tar -C /etc -x
  done
  admin_token=$(on 1 cat /etc/ticketing/admin-token)
  client_token=$(on 1 cat /etc/ticketing/client-tokens)
}

# on_laptop DIR FILE runs commands from a page in a directory below the laptop's home.
on_laptop() { (cd "$lab/$1" && bash -eu -o pipefail "$2"); }

copy_certificates() {
  local host
  for host in 1 2 3; do
    on "$host" cp "$lab/ticketing-ca/host$host"/{ca.crt,tls.crt,tls.key} /etc/ticketing
  done
}

await_tls() {
  local host
  for host in 1 2 3; do
    await curl -fsS --cacert "$lab/ticketing-ca/ca.crt" "https://10.0.0.$host:5280/readyz"
  done
}

# has_renewed HOST checks that the certificates for clients and for peers were both reloaded.
has_renewed() { (($(on "$1" grep -c 'certificate reloaded' /var/log/journal) >= 2)); }

await_renewal() {
  local host
  for host in 1 2 3; do
    await has_renewed "$host"
  done
}

# browse URL opens the dashboard from the laptop, which is asked for the token, and on a host, as through a tunnel.
browse() {
  curl -sS -o /dev/null -D "$lab/headers" -H 'Accept: text/html' "$1"
  grep -i '^WWW-Authenticate: Basic' "$lab/headers"
  curl -fsS -H 'Accept: text/html' -u "operator:$admin_token" "$1" | grep '<html'
  on 1 curl -fsS -u "operator:$admin_token" http://127.0.0.1:5280/ | grep '<html'
}

# leader_host HOST prints the number of the host that leads, according to another.
leader_host() {
  on "$1" curl -fsS http://127.0.0.1:5280/status | sed -n 's/.*"leader": "10\.0\.0\.\(.\):5225".*/\1/p' | grep .
}

fail_over() {
  local old
  await leader_host 1
  old=$(cat "$lab/awaited")
  on "$old" bash -euc 'systemctl stop ticketingd'
  await curl -fsS "http://10.0.0.$((old % 3 + 1)):5290/readyz"
  on "$old" bash -euc 'systemctl start ticketingd'
  await_cluster
}

# request METHOD ID [BODY] sends a request about a reservation.
request() {
  curl -sS -X "$1" -H "Authorization: Bearer $client_token" -H 'Content-Type: application/json' -d "${3-}" "http://10.0.0.3:5290/v1/reservations/$2"
}

# is STATE ID BODY creates a reservation unless it exists, and checks its state.
is() { request PUT "$2" "$3" | grep "\"state\":\"$1\""; }

audited() { on 2 ticketing audit /var/log/ticketing | grep "$1"; }

# stage_sale sets up what the procedures look for: a held seat, a waiting buyer and an expired lease, all in host 2's audit log.
stage_sale() {
  local sale=(env "TICKETING_ADMIN_TOKEN=$admin_token" ticketing semaphore)
  await_cluster
  await "${sale[@]}" set door --capacity 0 --open-at now --admin 10.0.0.3:5280
  await "${sale[@]}" resume door --admin 10.0.0.3:5280
  await is waiting user:42 '{"semaphore": "door", "idle_seconds": 900}'
  await is held cart '{"keys": ["seat-4711"], "lease_seconds": 900}'
  if ! audited expiry >/dev/null; then
    await is held brief '{"keys": ["seat-1"], "lease_seconds": 1}'
    await audited expiry
  fi
}

exec_start=$(sed -n 's|^ExecStart=/usr/bin/||p' deploy/ticketingd.service)
export exec_start
export -f await await_cluster systemctl journalctl has_exited boot
echo fail >"$lab/.curlrc"
ip link add bridge0 type bridge
ip address add 10.0.0.9/24 dev bridge0
ip link set bridge0 up
for host in 1 2 3; do
  add_host "$host"
done
