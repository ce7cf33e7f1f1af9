# shellcheck shell=bash
# Two releases for rollback_test.go. Source it after hosts.sh, recovery.sh and changes.sh.

# install_release DIR makes the programs in DIR those of all hosts. Like the package, it restarts nothing.
install_release() { ln -sfn "$1" "${lab:?}/installed"; }

# leader_last prints the hosts of the cluster in the order in which they restart.
leader_last() {
  local leader
  await leader_host 3
  leader=$(cat "$lab/awaited")
  echo $((leader % 3 + 1)) $(((leader + 1) % 3 + 1)) "$leader"
}

# shows_version VERSION HOST FILE runs a check from the page for a host, and expects that version.
shows_version() { host=10.0.0.$2 run 3 "$3" | grep "version $1\$"; }

# check_sale expects the buyers in their order and the cart still held. It then adds a buyer and a grant, for the next check.
check_sale() {
  check_places
  await responds '"state":"held"' GET cart
  add_buyer
  token_rises lock_once
}

PATH=$lab/installed:$PATH
