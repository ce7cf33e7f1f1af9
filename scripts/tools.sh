# Installs what the checks need. Sourced by the other scripts, from the repository root.
# shellcheck shell=bash

# Tools that do not come from Debian's packages are kept here between runs.
tools=${TICKETING_TOOLS:-${TMPDIR:-/tmp}/ticketing-tools}

# Git refuses to describe another user's clone, such as one that is mounted into a container, and the build would fail.
# A flag that changes the compiler's output, such as -trimpath, would make the tests compile again what `go run` has compiled.
GOFLAGS="$(go env GOFLAGS 2>/dev/null || true) -buildvcs=false"
export GOFLAGS

# Unlike a plain `go test`, the scripts run the slow tests, unless they pass -short.
export TICKETING_SLOW_TESTS=1

dependency_plugin=org.apache.maven.plugins:maven-dependency-plugin:3.11.0

# Debian starts these at every boot once they are installed, so they are only unpacked. Add every such package that a test needs.
servers='haproxy logrotate mariadb-server-core nftables nginx nginx-light pgbouncer pgpool2 php-fpm postgresql prometheus redis-server'
servers+=' uwsgi-plugin-python3 varnish'
[[ $PATH == *"$tools/debian/bin"* ]] || PATH=$PATH:/usr/sbin:/sbin:$tools/debian/bin

# provide TOOL... installs what is missing, as far as it can. A tool is PROBE:PACKAGE, or a function such as use_proxies. For what it
# cannot install, it prints a line that starts with "cannot", and fails.
provide() {
  local tool packages=() functions='' code=0
  for tool; do
    case $tool in
    *:*) packages+=("$tool") ;;
    *) [[ "$functions " == *" $tool "* ]] || functions+=" $tool" ;;
    esac
  done
  [ ${#packages[@]} -eq 0 ] || install_missing "${packages[@]}" || code=1
  for tool in $functions; do
    "$tool" && continue
    echo "cannot provide ${tool#use_}" >&2
    code=1
  done
  return "$code"
}

# install_missing PROBE:PACKAGE... installs each Debian package whose probe fails. A probe is the name of a program, or a command with
# arguments. Of a server, only the probe's program is put on PATH.
install_missing() {
  local entry probe package missing='' code=0
  for entry; do
    probe=${entry%%:*} package=${entry##*:}
    case $probe in
    *' '*) $probe >/dev/null 2>&1 && continue ;;
    *) command -v "$probe" >/dev/null 2>&1 && continue ;;
    esac
    if [[ " $servers " == *" $package "* ]]; then
      unpack_server "${probe%% *}" "$package" || code=1
    elif [[ "$missing " != *" $package "* ]]; then
      missing+=" $package"
    fi
  done
  # shellcheck disable=SC2086 # one word for each package
  [ -z "$missing" ] || apt_install $missing || code=1
  return "$code"
}

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo -n "$@"; fi
}

# cannot_install WHAT WHY
cannot_install() {
  echo "cannot install $1: $2" >&2
  return 1
}

# apt_update refreshes the package lists once, if this user may.
apt_update() {
  [ -z "${apt_updated-}" ] || return 0
  apt_updated=yes
  for _ in {1..60}; do # DPkg::Lock::Timeout does not cover the lock on the package lists
    case $(as_root env LC_ALL=C apt-get update -qq 2>&1) in
    *'Could not get lock'*) sleep 2 ;;
    *) break ;;
    esac
  done
}

apt_install() {
  local wrapper=(env DEBIAN_FRONTEND=noninteractive)
  command -v apt-get >/dev/null || cannot_install "$*" "this system has no apt-get" || return
  as_root true 2>/dev/null || cannot_install "$*" "that needs root, or sudo without a password" || return
  echo "installing: $*"
  apt_update
  # man-db can take minutes to index the new man pages. If it does not see its flag in this directory, it leaves that to its daily job.
  if [ -e /var/lib/man-db/auto-update ] && as_root unshare --mount true 2>/dev/null; then
    # shellcheck disable=SC2016 # the inner shell expands it
    wrapper+=(unshare --mount sh -c 'mount -t tmpfs none /var/lib/man-db; exec "$@"' sh)
  fi
  as_root "${wrapper[@]}" apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "$@" >/dev/null ||
    cannot_install "$*" "apt-get failed"
}

# unpack_server PROGRAM PACKAGE unpacks a package and its missing dependencies into the cache, and puts one of its programs on PATH.
# That needs no root, and runs none of the package's scripts.
unpack_server() {
  local root=$tools/debian/$2 plan
  if [ ! -d "$root" ]; then
    command -v apt-get >/dev/null || cannot_install "$2" "this system has no apt-get" || return
    apt_update
    plan=$(LC_ALL=C apt-get --simulate --no-install-recommends satisfy "$2") || cannot_install "$2" "apt-get does not find it" || return
    plan=$(awk '$1 == "Inst" && $2 != "libc6" { print $2 }' <<<"$plan") # the C library must match the system's loader
    [ -n "$plan" ] || return 0 # it is installed
    echo "unpacking: $2"
    # shellcheck disable=SC2086 # one word for each package
    extract_packages "$root" $plan || cannot_install "$2" "the download failed" || return
  fi
  write_launcher "$1" "$root" || cannot_install "$1" "it is not in the package $2"
}

# extract_packages DIR PACKAGE... creates DIR whole or not at all. If another process is quicker, its DIR stays.
extract_packages() (
  root=$1
  shift
  mkdir -p "${root%/*}" && work=$(mktemp -d "$root.XXXXXX") || exit
  trap 'rm -rf "$work"' EXIT
  cd "$work" && apt-get download -qq -o APT::Sandbox::User="$(id -un)" "$@" || exit
  for package in *.deb; do dpkg-deb --extract "$package" files || exit; done
  mv -T files "$root" 2>/dev/null || [ -d "$root" ]
)

# write_launcher PROGRAM DIR writes a script that runs an unpacked program with its unpacked libraries.
write_launcher() {
  local root=$2 launcher=$tools/debian/bin/$1 program libraries
  for program in "$root"/usr/lib/postgresql/*/bin/"$1" "$root/usr/sbin/$1" "$root/usr/bin/$1" "$root"/usr/sbin/"$1"[0-9].[0-9]; do
    [ -x "$program" ] || continue
    libraries=$(printf '%s:' "$root"/usr/lib/*-linux-* "$root"/lib/*-linux-*)$root/usr/lib
    mkdir -p "${launcher%/*}" || return
    printf '#!/bin/sh\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "$libraries" "$program" >"$launcher.$$"
    chmod +x "$launcher.$$" && mv "$launcher.$$" "$launcher"
    return
  done
  return 1
}

# go_tool PACKAGE@VERSION builds a Go program once, and puts it on PATH.
go_tool() {
  local name=${1##*/}
  [ -x "$tools/$name/${name%@*}" ] || GOBIN=$tools/$name go install "$1" || return
  PATH=$tools/$name:$PATH
}

# python_tools NAME REQUIREMENT... installs packages into the virtual environment NAME once, and puts it on PATH. If UNPINNED is
# set, it ignores their versions.
python_tools() {
  local venv=${PYTHON_ENVIRONMENTS:-$tools}/$1 contents
  shift
  [ -n "${PYTHON_ENVIRONMENTS-}" ] || use_python3 || return # unless use_python has chosen one
  [ -z "${UNPINNED-}" ] || set -- "${@%%[<=>]*}"
  contents="$(python3 --version) $*"
  if [ "$(cat "$venv/installed" 2>/dev/null)" != "$contents" ]; then
    python3 -m venv --clear "$venv" && "$venv/bin/pip" install --quiet --disable-pip-version-check "$@" &&
      echo "$contents" >"$venv/installed" || return
  fi
  PATH=$venv/bin:$PATH
}

# python_client_tools NAME REQUIREMENT... is python_tools with the dependencies of the Python client.
python_client_tools() { python_tools "$@" 'anyio==4.*' 'httptools==0.9.*' 'idna==3.*'; }

# node_tools NAME PACKAGE@VERSION... installs npm packages into the directory NAME once, and puts them on PATH and NODE_PATH.
node_tools() {
  local prefix=$tools/$1
  shift
  use_node || return
  if [ "$(cat "$prefix/installed" 2>/dev/null)" != "$*" ]; then
    mkdir -p "$prefix" &&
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
    command -v micromamba >/dev/null || cannot_install "$*" "micromamba is not on PATH" || return
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "$@" && echo "$*" >"$prefix/installed" || return
  fi
  PATH=$prefix/bin:$PATH
}

# is_at_least VERSION COMMAND... succeeds if the first version that the command prints is not older.
is_at_least() {
  local least=$1 found
  shift
  found=$("$@" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p)
  [ -n "$found" ] && printf '%s\n' "$least" "$found" | sort -V -C
}

# These put the runtime that our clients require on PATH, unless it is there. Debian's are too old.
use_python3() { is_at_least 3.15 python3 --version || conda_tools python3 python=3.15; }
use_node() { is_at_least 26 node --version || conda_tools nodejs nodejs=26; }
use_jdk() {
  is_at_least 25 "${JAVA_HOME-}/bin/javac" --version || unset JAVA_HOME # Maven would prefer it to PATH
  is_at_least 25 javac --version || use_conda_jdk jdk openjdk=25
}

# use_conda_jdk NAME PACKAGE makes a JDK from conda-forge the default. Maven gets the system's trust store, which a mirror may need.
use_conda_jdk() {
  local store=/etc/ssl/certs/java/cacerts
  conda_tools "$@" || return
  export JAVA_HOME=$tools/$1/lib/jvm
  [ ! -e "$store" ] || export MAVEN_OPTS="${MAVEN_OPTS-} -Djavax.net.ssl.trustStore=$store"
}

# use_maven puts a JDK and Maven on PATH. Neither Debian nor conda-forge has Maven 3.10, so an older Maven downloads it.
use_maven() {
  local version=3.10.3
  use_jdk || return
  is_at_least 3.10 mvn --quiet --version && return
  if [ ! -d "$tools/maven/apache-maven-$version" ]; then
    install_missing mvn:maven && mvn --batch-mode --quiet "$dependency_plugin:copy" \
      "-Dartifact=org.apache.maven:apache-maven:$version:tar.gz:bin" "-DoutputDirectory=$tools/maven" || return
    tar -x -C "$tools/maven" -f "$tools/maven/apache-maven-$version-bin.tar.gz" || return
  fi
  PATH=$tools/maven/apache-maven-$version/bin:$PATH
}

# without_ca_bundle COMMAND... spares Python the system's file of CAs, which PyMySQL parses for each
# connection, in about 50 ms. Install tools first, because downloads may fail under it.
without_ca_bundle() { SSL_CERT_FILE=/dev/null "$@"; }

# use_python NAME PACKAGE makes python_tools use a Python from conda-forge, also in the scripts that this one starts.
use_python() { conda_tools "$@" && export PYTHON_ENVIRONMENTS=$tools/$1/environments; }

# use_proxies installs the proxies that deploy/gate/e2e tests, and puts them on PATH. Debian's older Caddy is named debian-caddy.
use_proxies() {
  install_missing nginx:nginx-light haproxy:haproxy varnishd:varnish && conda_tools proxies traefik=3.7.1 || return
  local caddy=github.com/caddyserver/caddy/v2 version=v2.11.9 # forward-auth needs 2.11.5, which conda-forge lacks
  GOFLAGS="$GOFLAGS -ldflags=-X=$caddy.CustomVersion=$version" go_tool "$caddy/cmd/caddy@$version" || return
  if [ ! -d "$tools/debian/caddy" ]; then
    apt_update
    extract_packages "$tools/debian/caddy" caddy || return
  fi
  ln -sf "$tools/debian/caddy/usr/bin/caddy" "$tools/proxies/bin/debian-caddy"
}

# use_sites installs what the tests of nginx's include need besides: PHP-FPM, uWSGI, and a recent nginx as newer-nginx.
use_sites() {
  use_proxies && install_missing php-fpm:php-fpm uwsgi-core:uwsgi-plugin-python3 || return
  (conda_tools newer-nginx nginx=1.31.1) && ln -sf "$tools/newer-nginx/sbin/nginx" "$tools/proxies/bin/newer-nginx"
}

# use_newer_php installs a PHP and a curl that keep connections across web requests, as newer-php.
use_newer_php() {
  (conda_tools newer-php php=8.5.9 libcurl=8.18.0) && mkdir -p "$tools/debian/bin" &&
    ln -sf "$tools/newer-php/bin/php" "$tools/debian/bin/newer-php"
}

# use_helm puts Helm, kubectl and Compose on PATH.
use_helm() { conda_tools helm kubernetes-helm=4.2.0 kubernetes-client=1.34.3 docker-compose=5.5.1; }

# use_chart_scenarios names what only the scenarios of deploy/e2e need, in the variables of its doc.go. It leaves PATH alone.
use_chart_scenarios() {
  (conda_tools helm3 kubernetes-helm=3.19.0 && use_proxies) || return
  export TICKETING_TEST_HELM3=$tools/helm3/bin/helm TICKETING_TEST_TRAEFIK=$tools/proxies/bin/traefik
}

# use_engines puts Docker and Kubernetes on PATH, for deploy/e2e/sandbox. Debian's packages are only unpacked, into ENGINES.
use_engines() {
  export ENGINES=$tools/debian/engines
  install_missing ip:iproute2 nft:nftables jq:jq openssl:openssl "dpkg -s libdevmapper1.02.1:libdevmapper1.02.1" || return
  conda_tools kubernetes kubernetes-server=1.34.3 etcd=3.4.16 coredns=1.8.4 || return
  if [ ! -d "$ENGINES" ]; then
    apt_update
    extract_packages "$ENGINES" docker.io containerd runc tini containernetworking-plugins busybox-static || return
  fi
  PATH=$ENGINES/usr/bin:$ENGINES/usr/sbin:$PATH
}

# use_frameworks installs what the examples of docs/ORDERS.md need. PGlite is PostgreSQL inside Node.js.
use_frameworks() {
  python_tools django 'Django==6.1.*' && node_tools express express@5.3.0 @electric-sql/pglite@0.6.4
}

# use_django_shop installs what examples/django, its tests and the Python client need.
use_django_shop() {
  # shellcheck disable=SC2046 # one word for each package
  python_client_tools django-shop $(cat examples/django/requirements.txt) 'pytest==9.2.*'
}

use_cc() { install_missing gcc:gcc "gcc -E -include stdio.h -xc /dev/null:libc6-dev"; }

# The tests start a thousand interpreters, which write no bytecode, and so would each compile the client.
use_python_bytecode() { use_python3 && python3 -m compileall -q python/src python/tests tests/clientsuite examples/django; }

use_django() { python_client_tools hot-row 'Django==6.1.*' 'psycopg[binary]==3.3.*' 'PyMySQL==1.2.*'; }
use_postgresql() { scripts/database install postgresql; }
use_databases() { scripts/database install; }
use_galera() { scripts/database install galera; }
use_rubies() { scripts/test-ruby 3.1 -e '' && scripts/test-ruby 3.3 -e ''; }
use_releases() { scripts/compat sources >&2; }
use_python_tests() { scripts/test-python --install; }
use_python_drivers() { (python_client_tools python-sync) && (python_client_tools python-asyncio); } # of tests/clientsuite

# The tests find these npm packages by their directory, so the subshells keep them off NODE_PATH.
use_browser_libraries() {
  # shellcheck disable=SC2046 # one package per word
  (node_tools browser-libraries $(cat gate/internal/browser/testdata/libraries.txt))
}
use_recipe_types() {
  (node_tools recipe-types typescript@7.1.2 @types/node@26.6.13 && node_tools older-types typescript@5.9.3 @types/node@26.6.13)
}
use_vitest() { (node_tools vitest vitest@5.1.2); }
use_opentelemetry() {
  (node_tools opentelemetry @opentelemetry/api@1.10.0 @opentelemetry/sdk-trace@3.2.0 @opentelemetry/context-async-hooks@3.2.0)
}

# The tests of the Node.js fence run it with these libraries, and check its types. Prisma's install scripts would download an engine that no test needs.
use_pg() {
  npm_config_ignore_scripts=true node_tools pg pg@8.23.1 drizzle-orm@0.45.4 kysely@0.29.10 knex@3.3.0 typeorm@1.1.4 \
    prisma@7.10.1 @prisma/client@7.10.1 @prisma/adapter-pg@7.10.1 postgres@3.4.13 postgres4@npm:postgres@4.4.0 \
    typescript@7.1.2 @types/pg@8.23.1 @types/node@26.6.13
}

# use_cargo puts Rust on PATH, unless it is there. Debian's is too old for the published crates.
use_cargo() { command -v cargo >/dev/null || conda_tools rust 'rust>=1.90'; }

# maven ARGUMENT... runs Maven in java/, and installs it and a JDK first if needed.
maven() {
  use_maven && (cd java && mvn --batch-mode --no-transfer-progress "$@")
}

# maven_classpath FILE ARGUMENT... downloads a project's dependencies, and writes their class path to FILE in its directory.
maven_classpath() {
  local file=$1
  shift
  maven --quiet "$dependency_plugin:build-classpath" "-Dmdep.outputFile=$file" "$@"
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
