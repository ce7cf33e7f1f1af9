# Installs the servers with which the benchmarks compare, in the versions that a user would install. Sourced after tools.sh.
# shellcheck shell=bash disable=SC2154 # tools comes from tools.sh

use_redis() { conda_tools redis8 redis-server=8 || install_missing redis-server:redis-server; }

# use_current_postgresql sets $postgresql to the kind of scripts/database that it has installed.
use_current_postgresql() {
  postgresql=postgresql18
  scripts/database install "$postgresql" || postgresql=postgresql
  scripts/database install "$postgresql"
}

# version_number PROGRAM prints a server's version, and says if it is Debian's.
version_number() {
  local origin=''
  case $(command -v "$1") in /usr/bin/* | /usr/sbin/* | /usr/lib/* | "$tools"/debian/*) origin=" (Debian's)" ;; esac
  echo "$("$1" --version | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1)$origin"
}

# version_of NAME PROGRAM prints a server's version for a table's caption.
version_of() { echo "$1 $(version_number "$2")"; }
