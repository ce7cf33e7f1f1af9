# Installs what the checks need. Sourced by the other scripts, from the repository root.
# shellcheck shell=bash

# Tools that do not come from Debian's packages are kept here between runs.
tools=${TICKETING_TOOLS:-${TMPDIR:-/tmp}/ticketing-tools}

# With -trimpath, all clones of the repository and the unpacked releases share one build cache.
[[ ${GOFLAGS-} == *-trimpath* ]] || GOFLAGS="$(go env GOFLAGS 2>/dev/null) -trimpath"
export GOFLAGS

# install_missing PROBE:PACKAGE... installs each Debian package whose probe fails. A probe is the name of a program, or a command with
# arguments.
install_missing() {
  local missing=() entry as_root=()
  for entry in "$@"; do
    case ${entry%%:*} in
    *' '*) ${entry%%:*} >/dev/null 2>&1 ;;
    *) command -v "${entry%%:*}" >/dev/null 2>&1 ;;
    esac || missing+=("${entry##*:}")
  done
  [ ${#missing[@]} -eq 0 ] && return 0
  [ "$(id -u)" -eq 0 ] || as_root=(sudo -n)
  echo "installing: ${missing[*]}"
  for _ in {1..60}; do # DPkg::Lock::Timeout does not cover the lock on the package lists
    case $(LC_ALL=C "${as_root[@]}" apt-get update -qq 2>&1) in
    *'Could not get lock'*) sleep 2 ;;
    *) break ;;
    esac
  done
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
    apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "${missing[@]}" >/dev/null && return 0
  echo "cannot install with apt-get: ${missing[*]}; install these packages and run the command again" >&2
  return 1
}

# go_tool PACKAGE@VERSION builds a Go program once, and puts it on PATH.
go_tool() {
  local name=${1##*/}
  [ -x "$tools/$name/${name%@*}" ] || GOBIN=$tools/$name go install "$1" || return
  PATH=$tools/$name:$PATH
}

# python_tools NAME REQUIREMENT... installs packages into the virtual environment NAME once, and puts it on PATH.
python_tools() {
  local venv=$tools/$1
  shift
  if [ "$(cat "$venv/installed" 2>/dev/null)" != "$*" ]; then
    install_missing python3:python3 "python3 -m ensurepip --version:python3-venv" && python3 -m venv "$venv" &&
      "$venv/bin/pip" install --quiet --disable-pip-version-check "$@" && echo "$*" >"$venv/installed" || return
  fi
  PATH=$venv/bin:$PATH
}

# node_tools NAME PACKAGE@VERSION... installs npm packages into the directory NAME once, and puts them on PATH and NODE_PATH.
node_tools() {
  local prefix=$tools/$1
  shift
  if [ "$(cat "$prefix/installed" 2>/dev/null)" != "$*" ]; then
    install_missing node:nodejs npm:npm && mkdir -p "$prefix" &&
      npm install --prefix "$prefix" --loglevel error --no-audit --no-fund "$@" >/dev/null && echo "$*" >"$prefix/installed" || return
  fi
  export NODE_PATH=$prefix/node_modules
  PATH=$NODE_PATH/.bin:$PATH
}

# conda_tools NAME PACKAGE... installs packages from conda-forge into the environment NAME once, and puts it on PATH.
conda_tools() {
  local prefix=$tools/$1
  shift
  if [ "$(cat "$prefix/installed" 2>/dev/null)" != "$*" ]; then
    command -v micromamba >/dev/null || { echo "cannot install $*: micromamba is not on PATH" >&2 && return 1; }
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "$@" && echo "$*" >"$prefix/installed" || return
  fi
  PATH=$prefix/bin:$PATH
}

# use_proxies installs the proxies that deploy/gate/e2e tests, and puts them on PATH.
use_proxies() {
  PATH=$PATH:/usr/sbin
  install_missing nginx:nginx-light haproxy:haproxy && conda_tools proxies traefik=3.7.1 caddy=2.11.2
}

# use_frameworks installs what the examples of docs/ORDERS.md need. PGlite is PostgreSQL inside Node.js.
use_frameworks() {
  python_tools django 'Django==5.2.*' && node_tools express express@5.3.0 @electric-sql/pglite@0.6.4
}

# maven ARGUMENT... runs Maven in java/, and installs it and a JDK first if needed.
maven() {
  install_missing javac:default-jdk-headless mvn:maven && (cd java && mvn --batch-mode --no-transfer-progress "$@")
}

# maven_classpath FILE ARGUMENT... downloads a project's dependencies, and writes their class path to FILE in its directory.
maven_classpath() {
  local file=$1
  shift
  maven --quiet org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath "-Dmdep.outputFile=$file" "$@"
}

# need_commit COMMIT fails with advice if a shallow clone lacks the commit.
need_commit() {
  git cat-file -e "$1^{commit}" 2>/dev/null && return 0
  echo "commit $1 is not in this clone; run git fetch --unshallow" >&2
  return 1
}

# unpack_release COMMIT DIR writes the source of an earlier release to DIR. Releases up to 1.4.0 name hashicorp/raft v1.8.0, which is
# not approved for our builds, so it is replaced before Go loads the module.
unpack_release() {
  need_commit "$1" && mkdir -p "$2" && git archive "$1" | tar -x -C "$2" || return
  grep -q 'hashicorp/raft v1\.8\.0' "$2/go.mod" || return 0
  go -C "$2" mod edit -require github.com/hashicorp/raft@v1.7.3 -require github.com/hashicorp/go-metrics@v0.5.4 &&
    go -C "$2" mod tidy
}

# build_simdisk DIR builds the program behind a simulated disk. It returns 77 if this machine or user cannot have such a disk.
build_simdisk() {
  if [ "$(id -u)" -ne 0 ] || [ ! -w /dev/fuse ] || [ ! -w /dev/loop-control ]; then
    echo "skip: a simulated disk needs Linux, root, /dev/fuse and loop devices"
    return 77
  fi
  install_missing mkfs.ext4:e2fsprogs && go -C bench/internal/disk/simdisk build -o "$1/" .
}
