package manual_test

import (
	"os/exec"
	"testing"
)

// redisShop starts both servers, and defines the versions of a shop before and after the page's bridge.
const redisShop = `redis-server --save '' >redis.log &
await_port 6379
ticketingd --data-dir off --http-bind 127.0.0.1:5290 2>node.log &
node=$!
await_port 5290
fail() { echo "$*"; exit 1; }
refused() { if "$@"; then fail "two holders after: $*"; fi; }
check_prints() {
  printed=$(check)
  [ "$printed" = "$(printf '%s\n' "$@")" ] || fail "the check printed: $printed"
}
take_old() { [ "$(redis-cli SET "$2" "$1" NX PX 600000)" = OK ]; }
take_new() { curl -fsS -X PUT "http://127.0.0.1:5290/v1/reservations/$1" -d "{\"keys\": [\"$2\"], \"lease_seconds\": 600}"; }
expire_in_redis() { redis-cli PEXPIRE "$1" 0; }
`

// redisMove follows the page's steps. Each of them has two versions that compete for the same seats.
const redisMove = `check_prints 'checked 0 keys'

echo 'the bridge beside the old version'
take_old ann seat:1
take_old bob seat:2
refused take eve seat:1
release eve seat:1
refused take_old eve seat:1
take cat seat:3
curl -fsS http://127.0.0.1:5290/v1/reservations/cat/renew -d '{"lease_seconds": 900}'
take cat seat:3
refused take_old eve seat:3
refused take eve seat:3
take dan seat:4
release dan seat:4
take_old dan seat:4
redis-cli DEL seat:4

echo 'a cart grows, and keeps its seats when a change is refused'
take hal seat:7
take hal seat:7 seat:8
refused take hal seat:7 seat:8 seat:9 seat:2
take_old eve seat:9
take_new ivy seat:10
refused take hal seat:7 seat:8 seat:10
forget hal seat:10
take ivy seat:10
for seat in seat:7 seat:8; do
  refused take_old eve $seat
  refused take_new eve $seat
done

echo 'a cart does not regain a seat that it has given up'
take hal seat:8
forget hal seat:7
take_new jon seat:7
refused take hal seat:7
release hal seat:7 seat:8
release ivy seat:10
release jon seat:7
expire_in_redis seat:9

echo 'an old cart near its end gets a whole lease in both servers'
redis-cli SET seat:11 kim PX 60000
take kim seat:11
[ "$(redis-cli PTTL seat:11)" -gt 60000 ] || fail 'Redis frees the seat before Ticketing does'
release kim seat:11

echo 'one old cart returns, and the other expires'
take ann seat:1
check_prints 'only in Redis: seat:2' 'checked 3 keys'
expire_in_redis seat:2
check_prints 'checked 2 keys'

echo 'the bridge beside the new version'
refused take_new eve seat:1
refused take_new eve seat:3
take_new cat seat:3
take_new fay seat:5
refused take eve seat:5
release eve seat:5
refused take_new eve seat:5

echo 'a seat that is released in one server stays blocked for the bridge, until it expires in the other'
take max seat:13
curl -fsS -X DELETE http://127.0.0.1:5290/v1/reservations/max
take_new ned seat:13
refused take ned seat:13
expire_in_redis seat:13
take ned seat:13
redis-cli DEL seat:13
take_old ola seat:13
refused take ola seat:13
release ned seat:13
take ola seat:13
release ola seat:13

echo 'the way back'
curl -fsS -X PUT http://127.0.0.1:5290/v1/reservations/lee -d '{"keys": ["seat:12"], "lease_seconds": 900}'
take lee seat:12
refused take_old eve seat:12
release lee seat:12
take fay seat:5
refused take_old eve seat:5

echo 'neither the bridge nor the check goes on without a server'
redis-cli CONFIG SET requirepass a-secret-for-this-test
refused take gus seat:6
if check; then fail 'the check passed without Redis'; fi
export REDISCLI_AUTH=a-secret-for-this-test
redis-cli DEL seat:3 seat:5
kill $node
wait $node
check_prints 'only in Redis: seat:1' 'checked 1 keys'
refused take gus seat:6
`

// TestMoveFromRedis runs the blocks of REDIS.md against a real Redis.
func TestMoveFromRedis(t *testing.T) {
	start := installedPrograms(t)
	bridge := namedBlock(t, "REDIS.md", "bridge")
	check := "check() {\n" + namedBlock(t, "REDIS.md", "check") + "}\n"
	t.Log(bash(t, isolated, pathWithRedis(t)+start+redisShop+bridge+check+redisMove))
}

// pathWithRedis unpacks Debian's Redis unless one is installed, and returns a command that puts it on the PATH.
func pathWithRedis(t *testing.T) string {
	t.Helper()
	const script = `. scripts/tools.sh && provide redis-server:redis-server redis-cli:redis-server jq:jq >&2 && declare -p PATH`
	provide := exec.CommandContext(t.Context(), "bash", "-c", script)
	provide.Dir, provide.Stderr = "..", t.Output()
	command, err := provide.Output()
	if err != nil {
		t.Fatalf("cannot provide Redis: %v", err)
	}
	return string(command)
}
