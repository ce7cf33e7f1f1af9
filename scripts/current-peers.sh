# Installs the servers with which the benchmarks compare, in the versions that a user would install. Sourced after tools.sh.
# shellcheck shell=bash disable=SC2154 # tools comes from tools.sh

use_redis() { conda_tools redis8 redis-server=8 || install_missing redis-server:redis-server; }

# version_of NAME PROGRAM prints a server's version for a table's caption.
version_of() {
  local origin=" (Debian's)"
  [[ $(command -v "$2") != "$tools"/@(redis8|postgresql18)/* ]] || origin=''
  echo "$1 $("$2" --version | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1)$origin"
}
