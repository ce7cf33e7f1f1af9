# Defines the steps of scripts/test. Each is a line `step TIER LANE NAME TOOL...`, and a function step_NAME.
#
# The tier says when a step runs:
#
#   short     in the README's command, and in every other run
#   landing   in .ci/run, which must stay within 3,000 CPU seconds with empty caches
#   release   only in .ci/run --release
#
# The lanes run one after the other. In each, the longest steps come first, so that none of them runs alone at the end.
#
#   first     prepares every run
#   shared    three steps at a time
#   alone     one step at a time, for those that measure real time
#
# `provide` in tools.sh explains the tools. A function passes with exit code 0, and its last line may be 'N passed, N failed, N skipped'.
# shellcheck shell=bash disable=SC2154 # scratch comes from checks.sh, run from runner.sh, and tools from tools.sh

export RELEASES=${RELEASES:-formats} VIRTUAL_HOURS=${VIRTUAL_HOURS:-2}
export GOGC=400                    # the linker and most tests have small heaps, and would collect often
GOFLAGS+=' -ldflags=-w'            # as for test binaries; debug information takes a third of a link's time
export TICKETING_PREBUILT=$run/bin # see Build in bench/daemon
packages_at_once=$(($(getconf _NPROCESSORS_ONLN) + 1))

php=(php:php-cli "php --ri curl:php-curl" "php --ri pdo_sqlite:php-sqlite3")
ruby=(ruby:ruby "ruby -r minitest -e 1:ruby-minitest" "ruby -r active_record -e 1:ruby-activerecord" "ruby -r sqlite3 -e 1:ruby-sqlite3")
ruby_drivers=("ruby -r pg -e 1:ruby-pg" "ruby -r mysql2 -e 1:ruby-mysql2")
browser=(chromium:chromium chromium-headless-shell:chromium-headless-shell chromedriver:chromium-driver)
network=(ip:iproute2 nft:nftables)
faults=("${network[@]}" git:git mkfs.ext4:e2fsprogs)
short_tools=(use_gotestsum "${network[@]}" openssl:openssl strace:strace logrotate:logrotate curl:curl jq:jq git:git nginx:nginx-light
  promtool:prometheus)
command_tools=("${short_tools[@]}" "test -e /usr/share/bash-completion/bash_completion:bash-completion")
long_tools=("${command_tools[@]}" use_helm "${php[@]}" "${browser[@]}" use_python3 use_node use_jdk ruby:ruby prometheus:prometheus haproxy:haproxy
  systemd-analyze:systemd "test -e /usr/share/zoneinfo/Pacific/Chatham:tzdata")
client_tools=(use_gotestsum "${php[@]}" use_python_drivers use_python_bytecode use_node compile_java ruby:ruby)

# Several steps use these builds, and two Mavens must not write them at once. The step setup makes them.
compile_java() { use_maven && once java-classes maven --quiet test-compile; }
package_java() { use_maven && once java-jar scripts/test-java build; }

# once NAME COMMAND... runs the command, unless it has succeeded in this run.
once() { [ -e "$run/$1.done" ] || { "${@:2}" && touch "$run/$1.done"; }; }

# What stays missing is reported by the steps that want it.
step short first setup
step_setup() {
  install_tools
  echo "1 passed, 0 failed, 0 skipped"
}

# The tests take these programs instead of building their own. Unlike `go build`, `go run` keeps a linked program in Go's cache.
step short first compile
step_compile() {
  local program
  mkdir -p "$TICKETING_PREBUILT" || return
  for program in ./cmd/ticketing ./cmd/ticketingd ./bench/daemon/cluster ./tests/faulty; do
    go run -exec cp "$program" "$TICKETING_PREBUILT/" || return
  done
  # Meanwhile, the step setup leaves one core idle.
  ! is_chosen go-short || go list -export -test "${product[@]}" >/dev/null || return
  ! is_chosen race-core || compile_race "$race_core"
}

# The server, the gate and the commands.

product=(./raftglue ./internal/locktable ./server ./internal/httpapi ./eventloop ./server/... ./gate/... ./client/... ./internal/... ./codec)
step short shared go-short "${short_tools[@]}"
step_go-short() { go_tests "$(packages_except browser "${product[@]}")" -short -p $((packages_at_once + 2)); }

step landing shared go-tools "${command_tools[@]}" "${php[@]}" haproxy:haproxy use_helm
step_go-tools() {
  go_tests './cmd/... ./bench/rehearse ./deploy ./scripts ./tests/house ./tests/manual ./examples/recipes' -short -p $((packages_at_once + 1))
}

step landing shared lint git:git compile_java use_python3 use_node rubocop:rubocop shellcheck:shellcheck phpcs:php-codesniffer
step_lint() { scripts/lint; }

step release shared vet
step_vet() {
  local unformatted
  unformatted=$("$(go env GOROOT)/bin/gofmt" -l ./*.go ./*/) || return
  if [ -n "$unformatted" ]; then
    echo "gofmt would change: $unformatted"
    return 1
  fi
  go vet -tags manpages ./...
}

race_flags=(-race -gcflags=all=-dwarf=false)
compile_race() { xargs go list "${race_flags[@]}" -export -deps -test <<<"$1" >/dev/null; }

# race PACKAGES [SKIP] runs short tests with the race detector. It compiles first, so that no test competes with the compiler.
race() {
  compile_race "$1" || return
  # Without halt_on_error, the report of a race between two tests is attributed to a test that passed, and is not printed.
  export GORACE='halt_on_error=1 atexit_sleep_ms=0' TICKETING_SLOW_TESTS=race
  go_tests "$1" "${race_flags[@]}" -short -p "$packages_at_once" -skip "$(grep '^Test' scripts/race-skips.txt | paste -sd '|' -)${2:+|$2}"
}

race_core='./server ./eventloop ./internal/httpapi ./client/reservation ./client ./server/internal/ring'
step landing shared race-core "${short_tools[@]}"
step_race-core() { race "$race_core" 'Flood|Drippers|AllPaused|UnderAttack|WhoFindsNoRoom|ReleasesAreBounded'; } # these keep a core busy

# The race detector sees nothing in packages that are sequential or that drive other processes.
step release alone race "${command_tools[@]}"
step_race() {
  local sequential='ticketing|house|scripts|codec|locktable|browser|deploy.*|manual|nodejs|php|examples/.*|tests/clientsuite.*'
  local drivers='bench/(daemon|daemon/(cluster|late)|load/frames|faults/.*|tables/(figures|internal/paper)|internal/(ceiling|netlab))'
  race "$(packages_except "$sequential|$drivers" ./raftglue ./server ./eventloop ./internal/httpapi ./bench/rehearse ./cmd/... ./...)"
}

# This has the long form of every package that no other step names.
step release alone go-long "${long_tools[@]}"
step_go-long() {
  local elsewhere='e2e|browser|codec|locktable|faults/drill|faults/history|nodejs|php|tests/clientsuite|tests/manual|deploy|examples/recipes'
  local longest=(./raftglue ./server ./bench/rehearse ./gate/sitecheck ./cmd/internal/... ./internal/httpapi ./server/conformance ./eventloop)
  go_tests "$(packages_except "$elsewhere" "${longest[@]}" ./...)" -p "$packages_at_once"
}

step release shared table-long use_gotestsum
step_table-long() {
  unset GOGC # these tests have large heaps
  go_tests './internal/locktable ./codec' -timeout 1h
}

step release shared virtual-time use_gotestsum
step_virtual-time() {
  GOMAXPROCS=1 go_tests ./raftglue -run FaultsIn -timeout 2h \
    -args -seed 0 -virtual-calm 60s -virtual-election 1s -virtual-hours "$VIRTUAL_HOURS"
}

step release shared gate-proxies use_gotestsum use_python3 use_node "${php[@]}" "${browser[@]}" git:git openssl:openssl use_sites use_frameworks
step_gate-proxies() { go_tests ./deploy/gate/e2e; }

step release alone browsers "${long_tools[@]}" use_browser_libraries
step_browsers() { go_tests './server/internal/dashboard/browser ./gate/internal/browser'; }

step release alone manual "${long_tools[@]}" use_recipe_types
step_manual() {
  CGO_ENABLED=0 go list -trimpath -export ./cmd/... >/dev/null || return # the packages are built within a test's timeout
  go_tests './tests/manual ./deploy ./examples/recipes'
}

# These packages have the most code for other systems than Linux. The prebuilt programs are those for Linux.
step release shared macos-files "${command_tools[@]}"
step_macos-files() {
  local overlay
  overlay=$(scripts/macos-overlay "$scratch/overlay") || return
  GOFLAGS+=" -overlay=$overlay"
  unset TICKETING_PREBUILT
  go build ./cmd/... && go_tests './cmd/internal/cli ./bench/rehearse ./server/conformance ./eventloop' -short -p 2
}

step release shared openapi use_python3
step_openapi() { scripts/schemathesis && scripts/generators; }

step release alone interop use_python3 use_node openssl:openssl use_cargo
step_interop() { scripts/interop --cache "${TICKETING_CACHE:-${TMPDIR:-/tmp}/ticketing-interop}"; }

step release alone containers curl:curl use_helm use_engines
step_containers() { deploy/e2e/run -skip Scenario; }

step release alone parked-polls nginx:nginx-light
step_parked-polls() { scripts/bench --quick --only http; }

step release alone failover
step_failover() { scripts/bench --quick --only reservations; }

# Faults and upgrades. These patterns match lines of bench/faults/drill/rotation.txt.

landing_drills='^(kill-leader|partition|power-cut|upgrade) [0-9 ]+$|^kill-leader [0-9 ]+-reservations$|^single [0-9 ]+-durable$'
filling_drills='^upgrade| -during ' # they fill the log at full speed, whereas the others take about a fifth of a core
planted_drills=@

# drills AT_ONCE OPTION... keeps the reports only after a failure.
drills() {
  local reports=${TMPDIR:-/tmp}/ticketing-drills-$$-${scratch##*/}
  DRILL_JOBS=$1 scripts/nightly --once --log "$reports" "${@:2}" && rm -r "$reports"
}

step landing alone drills "${faults[@]}"
step_drills() { drills 3 --only "$landing_drills"; }

step release alone other-drills "${faults[@]}"
step_other-drills() { drills 4 --except "$landing_drills|$filling_drills|$planted_drills"; }

step release alone upgrade-drills "${faults[@]}"
step_upgrade-drills() { drills 1 --only "$filling_drills" --except "$landing_drills"; }

step release shared compat-data git:git use_releases use_python3 ruby:ruby strace:strace
step_compat-data() { scripts/compat data; }

step release shared compat-api git:git use_releases
step_compat-api() { scripts/compat api modules; }

# The clients.

repeats='TestClients/^(php-pool|recipe-)|TestClients/./-singly$|TestClients/./nginx|TestClients/./haproxy'
step landing alone clients "${client_tools[@]}"
step_clients() { go_tests ./tests/clientsuite -skip "$repeats" -args -java; }

step release alone client-repeats "${client_tools[@]}" use_newer_php curl:curl jq:jq nginx:nginx-light haproxy:haproxy
step_client-repeats() { go_tests ./tests/clientsuite -run "$repeats" -args -java; }

step release alone exits package_java use_python_bytecode ruby:ruby
step_exits() { scripts/test-exits; }

step landing shared java compile_java use_databases
step_java() { scripts/test-java boot3; }

# This builds the jar again, so no other step may use it meanwhile.
step release alone java-boot4 package_java use_databases
step_java-boot4() { scripts/test-java boot4 install; }

long_python_tests='an_interrupt_at_each_point or a_thousand_waiters or remembered_values_take_little_memory'
step landing shared python use_python_tests use_python_bytecode use_databases
step_python() { scripts/test-python -k "not ($long_python_tests)"; }

step release shared python-long use_python_tests use_python_bytecode use_databases
step_python-long() { scripts/test-python -k "$long_python_tests"; }

# These test the fences of Go, Node.js and PHP.
fence_tools=(use_gotestsum git:git use_node use_pg "${php[@]}" "php --ri pdo_pgsql:php-pgsql" "php --ri pdo_mysql:php-mysql")
further_fences='TestFence/^(MySQL|PostgreSQL_18)$|TestRecipes$/^MySQL$|TestRecipesInFrameworks|TestGalera|TestPrintedSales|Manual|Checkout'
step landing shared fences "${fence_tools[@]}" use_databases pgbouncer:pgbouncer
step_fences() { cd client/fence/databases && go_tests . -skip "$further_fences"; }

step release shared fences-rest "${fence_tools[@]}" use_databases use_galera "php --ri zip:php-zip" composer:composer \
  "test -e /usr/share/php/Illuminate/Database:php-illuminate-database" "test -e /usr/share/php/Illuminate/Events:php-illuminate-events" \
  "test -e /usr/share/php/Doctrine/ORM:php-doctrine-orm"
step_fences-rest() { cd client/fence/databases && go vet ./... && go_tests . -run "$further_fences"; }

step landing shared node-php use_gotestsum use_node use_recipe_types use_vitest use_opentelemetry "${php[@]}" use_newer_php phpunit:phpunit \
  openssl:openssl
step_node-php() { go_tests './nodejs ./php ./gate/internal/page'; }

# prebuilt COMMAND... spares Ruby's tests the build of their programs.
prebuilt() { BIN_DIR=$TICKETING_PREBUILT "$@"; }

# These are the crowds, what repeats other tests on the direct path, with strict servers or through Bundler, and WallClock::TESTS.
long_ruby_tests='/^(CrowdTest|DirectRulesTest|StrictClusterTest|StrictDaemonTest)#|#test_a_git_url$'
long_ruby_tests+='|^PlacesTest#test_a_(lease_that_begins_anew_while_the_work_runs|wait_that_is_longer_than_the_lease)$/'
step landing shared ruby "${ruby[@]}" "${ruby_drivers[@]}" openssl:openssl use_databases
step_ruby() { DATABASES=sqlite,postgresql18,mariadb prebuilt ruby -w ruby/test/all.rb --exclude "$long_ruby_tests"; }

step landing shared ruby-types "${ruby[@]}"
step_ruby-types() { prebuilt ruby ruby/test/types.rb; }

step release shared ruby-long "${ruby[@]}" git:git openssl:openssl
step_ruby-long() { prebuilt ruby -w ruby/test/all.rb -n "$long_ruby_tests"; }

step release shared ruby-fences use_rubies use_databases
step_ruby-fences() { DATABASES=postgresql18,mariadb,mysql prebuilt scripts/test-ruby 3.1 ruby/test/all.rb -n /Fencing::/; }

step release shared ruby-current use_rubies use_databases git:git openssl:openssl
step_ruby-current() { DATABASES=sqlite,postgresql18,mariadb prebuilt scripts/test-ruby 3.3; }

module_tests() { cd "$1" && go vet ./... && go_tests ./...; }

step release shared go-metrics use_gotestsum
step_go-metrics() { module_tests client/metrics; }

step release shared go-tracing use_gotestsum
step_go-tracing() { module_tests client/tracing; }

# The examples.

step release shared django use_python_bytecode use_django_shop use_databases "${browser[@]}" git:git haproxy:haproxy nginx:nginx-light openssl:openssl
step_django() { scripts/test-django; }

# The example's own tests run the ticketingd on PATH.
step release shared shop use_gotestsum "${browser[@]}" use_postgresql
step_shop() {
  export PATH=$TICKETING_PREBUILT:$PATH
  go -C examples/shop vet ./... && cd tests/shop && go vet ./... && go_tests '. github.com/ticketing-go/ticketing/examples/shop'
}

step release shared hot-row use_gotestsum package_java use_django "${ruby[@]}" "${ruby_drivers[@]}" use_databases
step_hot-row() {
  local recipes=examples/recipes/hotrow
  javac -J-XX:TieredStopAtLevel=1 -proc:none -Xlint:all,-classfile,-path,-try -Werror -d java/target/hot-row --source-path java/src/main/java \
    --class-path "$(cat java/target/classpath-boot3)" "$recipes/Sale.java" "$recipes/testdata/Driver.java" || return
  cd "$recipes" && go vet . && HOT_ROW_FRAMEWORKS=yes go_tests . -parallel 8 # the eight shops mostly wait
}

step landing shared woocommerce "${php[@]}"
step_woocommerce() { php deploy/woocommerce/tests/run.php; }

# These guard a checker or the program behind a table, and not the product.

step release alone checkers use_gotestsum
step_checkers() { go_tests './bench/faults/drill ./bench/faults/history'; }

step release alone planted-drills "${faults[@]}"
step_planted-drills() { drills 4 --only "$planted_drills"; }

step release shared injected-bugs use_gotestsum
step_injected-bugs() { go vet -tags planted ./... && go_tests './internal/locktable ./raftglue' -tags planted -run Planted -timeout 30m; }

step release alone simulated-disk use_gotestsum "${faults[@]}"
step_simulated-disk() { module_tests bench/internal/disk/simdisk; }

step release alone bench-peers use_gotestsum redis-server:redis-server use_postgresql
step_bench-peers() { module_tests bench/tables/peers; }

step release alone bench-checkout use_gotestsum
step_bench-checkout() { module_tests bench/tables/checkout; }

step release alone bench-clients use_maven use_python3 use_node install_client_peers
step_bench-clients() { scripts/bench-clients --rounds 1 --measure 10ms --warm-up 0 --on-disk 1,hot --follower map-300; }
install_client_peers() { (use_client_peers); } # scripts/bench-clients sets its own PATH
