# Gives the sandbox and each of its nodes the appearance of a machine of its own.
# shellcheck shell=bash

# retry COMMAND... repeats a command until it succeeds, for up to five minutes.
retry() {
  local deadline=$((SECONDS + 300))
  while [ "$SECONDS" -lt "$deadline" ]; do
    "$@" &>/dev/null && return 0 # in a trap, the default would be the status before it
    sleep 0.5
  done
  "$@"
}

# daemon COMMAND... starts a process that ends with the machine.
daemon() {
  "$@" &>>"$SANDBOX/$(hostname)-$1.log" &
}

controllers() {
  cut -d: -f2 /proc/self/cgroup | grep -vE '^(name=.*)?$'
}

# own_cgroup CONTROLLER prints the directory of this process's cgroup.
own_cgroup() {
  echo "/sys/fs/cgroup/$1$(grep ":$1:" /proc/self/cgroup | cut -d: -f3)"
}

# isolate NAME COMMAND... replaces this shell with a command in new namespaces, and in new cgroups
# below the current ones. Killing it ends every process inside.
isolate() {
  local name=$1 controller group
  shift
  for controller in $(controllers); do
    group=$(own_cgroup "$controller")/$name
    mkdir "$group"
    if [ "$controller" = cpuset ]; then
      cat "$group/../cpuset.cpus" >"$group/cpuset.cpus"
      cat "$group/../cpuset.mems" >"$group/cpuset.mems"
    fi
    echo "$BASHPID" >"$group/cgroup.procs"
  done
  exec setpriv --pdeathsig KILL unshare --mount --pid --uts --ipc --cgroup --mount-proc --kill-child "$@"
}

# boot NAME replaces all that an engine would change on the host. An isolated command calls it first.
boot() {
  local controller dir
  [ $$ -eq 1 ] || { echo "$0 is a part of deploy/e2e/sandbox/run" >&2 && exit 2; }
  hostname "$1"
  ip link set lo up
  echo 1 >/proc/sys/net/ipv4/ip_forward

  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controller in $(controllers); do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"
  done

  mount -t tmpfs tmpfs /run
  for dir in /var/lib /var/log; do
    mkdir -p "$SANDBOX/$1$dir"
    mount --bind "$SANDBOX/$1$dir" "$dir"
  done
  for dir in /proc/sys/{fs,kernel,vm}; do
    mount --bind -o ro "$dir" "$dir"
  done
  mount --make-rshared /
}
