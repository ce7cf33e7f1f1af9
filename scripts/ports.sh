# Claims loopback ports for the servers of scripts/database. It uses only the syntax of Bash 3.2.
# shellcheck shell=bash

# Neither an outgoing connection nor a node of bench/daemon takes one of these ports.
first_port=3400 port_count=1000

# A claim is a lock on a directory in here. Ports belong to the machine, so this ignores TMPDIR.
port_claims=/tmp/ticketing-ports
claim_fd=20

# claim_port VARIABLE sets it to a port that has no listener. No other call gets that port until
# this shell and its children have exited, so a server may take its time to bind it, or restart.
claim_port() {
  local start=$RANDOM i candidate
  if ! command -v perl >/dev/null; then
    echo "cannot claim a port: perl is not on PATH" >&2
    return 1
  fi
  for ((i = 0; i < port_count; i++)); do
    candidate=$((first_port + (start + i) % port_count))
    if lock_port "$candidate" && ! has_listener "$candidate"; then
      printf -v "$1" %d "$candidate"
      return
    fi
  done
  echo "cannot claim any of the $port_count ports from $first_port" >&2
  return 1
}

# lock_port PORT takes its lock, or fails at once. macOS has Perl, but no flock(1).
lock_port() {
  (umask 0 && mkdir -p "$port_claims/$1") || exit
  claim_fd=$((claim_fd + 1))
  eval "exec $claim_fd<$port_claims/$1"
  perl -MFcntl=:flock -e 'flock(STDIN, LOCK_EX | LOCK_NB) or exit 1' <&"$claim_fd"
}

has_listener() { (: <"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
