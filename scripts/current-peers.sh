# Installs the servers and libraries with which the benchmarks compare, in the versions that a user would install. Sourced after tools.sh.
# shellcheck shell=bash disable=SC2154 # tools comes from tools.sh

use_redis() { conda_tools redis8 redis-server=8 || install_missing redis-server:redis-server; }

# use_current_postgresql sets $postgresql to the kind of scripts/database that it has installed.
use_current_postgresql() {
  postgresql=postgresql18
  scripts/database install "$postgresql" || postgresql=postgresql
  scripts/database install "$postgresql"
}

# use_client_peers installs the runtimes of bench/tables/clients and their libraries for Redis.
use_client_peers() {
  use_redis &&
    install_missing php:php-cli "php --ri curl:php-curl" php-fpm:php-fpm haproxy:haproxy ruby:ruby && use_jdk &&
    node_tools bench-clients ioredis@6.2.0 redis-semaphore@6.0.0 &&
    python_client_tools bench-clients-python redis==8.2.1 hiredis==3.5.0 &&
    use_debian_peers &&
    use_redisson
}

# use_debian_peers sets $debian_peers to a folder with Debian's libraries for PHP and Ruby, and PHP's settings for them. They are only
# unpacked, so that no other PHP program loads the extension.
use_debian_peers() {
  local root=$tools/debian/redis-libraries php
  if [ ! -d "$root" ]; then
    php=$(php -r 'echo "php", PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION;')
    apt_update
    extract_packages "$root" "$php-redis" "$php-igbinary" php-symfony-lock php-psr-log php-symfony-deprecation-contracts ruby-redis || return
  fi
  {
    printf 'zend_extension=opcache\nextension=curl\n'
    printf 'extension=%s\n' "$root"/usr/lib/php/*/{igbinary,redis}.so
    printf 'include_path=%s\n' "$root/usr/share/php"
  } >"$root/peers.ini"
  # shellcheck disable=SC2034 # for the caller
  debian_peers=$root
}

# use_redisson sets $redisson to the class path of java/bench.
use_redisson() {
  local file
  file=$tools/redisson-$(cksum <java/bench/pom.xml | cut -d' ' -f1).classpath
  [ -s "$file" ] || maven_classpath "$file" --file bench/pom.xml || return
  # shellcheck disable=SC2034 # for the caller
  redisson=$(cat "$file")
}

# version_number PROGRAM prints a server's version, and says if it is Debian's.
version_number() {
  local origin=''
  case $(command -v "$1") in /usr/bin/* | /usr/sbin/* | /usr/lib/* | "$tools"/debian/*) origin=" (Debian's)" ;; esac
  echo "$("$1" --version | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1)$origin"
}

# version_of NAME PROGRAM prints a server's version for a table's caption.
version_of() { echo "$1 $(version_number "$2")"; }
