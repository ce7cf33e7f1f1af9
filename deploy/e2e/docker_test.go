package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
)

const (
	customersImage = "ticketing-customers:test"
	exampleToken   = "0123456789abcdef"

	enterLocalGate = "docker run --rm --network host " + customersImage + " enter http://127.0.0.1:8080/"
)

func imageName() string {
	version, _ := settings.Version()
	return "ghcr.io/ticketing-go/ticketing:" + version
}

// sharedStep is a preparation that only the first test performs.
type sharedStep struct {
	once      sync.Once
	succeeded bool
}

func (step *sharedStep) run(s *shell, scripts ...string) {
	s.t.Helper()
	step.once.Do(func() {
		s.run(scripts...)
		step.succeeded = true
	})
	if !step.succeeded {
		s.t.Fatal("the preparation has failed in another test")
	}
}

var buildImages sharedStep

// newDocker returns a shell whose engine has the images.
func newDocker(t *testing.T) *shell {
	t.Helper()
	s := newShell(t)
	buildImages.run(s,
		`export DOCKER_BUILDKIT=0 context=$PWD/context`,
		// The image must work even if only the owner can read the clone, as under umask 077.
		`mkdir clone && tar -C "$repository" -c --exclude ./.git --exclude ./java --mode go-rwx . | tar -C clone -x`,
		`cd clone`,
		s.printed("build"),
		`docker tag $image ticketing`,
		`cd "$repository"`,
		`CGO_ENABLED=0 GOOS=linux go build -ldflags=-s -o "$context/" ./bench/faults/customers`,
		`tar -C "$context" -c customers | docker import --change 'ENTRYPOINT ["/customers"]' - `+customersImage)
	return s
}

// header returns the command in a file's comments that starts with these words.
func (s *shell) header(file, start string) string {
	s.t.Helper()
	command := s.find(s.run("cat deploy/"+file), `^#   (`+regexp.QuoteMeta(start)+`(?:.*\\\n)*.*)`)
	return strings.NewReplacer("\\\n#", "", "…", exampleToken).Replace(command)
}

// startContainer runs a `docker run` command in the background, with further flags. The container
// and its volume are named $id.
func (s *shell) startContainer(command, flags string) {
	s.t.Helper()
	command = regexp.MustCompile(`-v \w+:`).ReplaceAllLiteralString(command, "-v $id:")
	s.atEnd("docker logs $id", "docker rm --force $id; docker volume rm --force $id")
	s.run(strings.Replace(command, "docker run", "docker run --detach --name $id --health-interval 1s "+flags, 1))
	s.await(`test "$(docker inspect --format '{{.State.Health.Status}}' $id)" = healthy`)
}

func (s *shell) stopContainer() {
	s.t.Helper()
	s.run(`docker stop -t 60 $id`, `test "$(docker wait $id)" = 0`, `docker rm $id`)
}

func (s *shell) startLocalShop() {
	s.t.Helper()
	s.atEnd("docker logs $id-shop", "docker rm --force $id-shop")
	s.run("docker run --detach --name $id-shop --network host " + customersImage + " shop")
}

// newCertificate writes tls.crt, tls.key and ca.crt into a new directory.
func (s *shell) newCertificate(dir, names string) {
	s.t.Helper()
	const request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
	s.run(fmt.Sprintf("dir=%s names=%q", dir, names),
		`mkdir $dir; cd $dir`,
		request+`-keyout ca.key -out ca.crt -subj /CN=$dir`,
		request+`-keyout tls.key -out tls.crt -subj /CN=member -CA ca.crt -CAkey ca.key -addext "subjectAltName=$names"`,
		`chmod -R a+rX .`)
}

// The subtests share the host's ports, so they run one at a time.
func TestDocker(t *testing.T) {
	t.Parallel()
	named(t, "TICKETING_TEST_DOCKER_HOST")
	t.Run("files", testImageFiles)
	t.Run("node", testNode)
	t.Run("TLS and another user", testNodeWithOptions)
	t.Run("gate", testGate)
	t.Run("Compose", testCompose)
}

func testImageFiles(t *testing.T) {
	s := newDocker(t)
	s.atEnd("ls -R files", "docker rm --volumes $id")
	s.run("docker create --name $id ticketing", "mkdir files", "docker export $id | tar -x -C files")
	s.run("openssl x509 -noout -in files/etc/ssl/certs/ca-certificates.crt")
	notices := s.run("cat files/licenses/THIRD_PARTY_NOTICES")
	modules := s.run(`go version -m files/ticketing files/ticketingd | awk '$1 == "dep" { print $2 "@" $3 }' | grep .`)
	for _, name := range append(strings.Fields(modules), "The Go standard library") {
		if !strings.Contains(notices, name+": ") {
			t.Errorf("the image has no license of %s", name)
		}
	}
}

func testNode(t *testing.T) {
	s := newDocker(t)
	for range 2 {
		s.startContainer(s.header("Dockerfile", "docker run -p 127.0.0.1:5225"), "--read-only -e GRACE=0")
		s.checkGrant("docker run --rm --network host --entrypoint ticketing -e TICKETING_CLIENT_TOKEN=" + exampleToken + " ticketing lock")
		s.run("docker exec $id ticketing status")
		s.stopContainer()
	}
	s.refuses("docker run --rm --entrypoint ticketing ticketing status --live", "127.0.0.1:5280")
}

func testNodeWithOptions(t *testing.T) {
	s := newDocker(t)
	s.newCertificate("tls", "DNS:locks.example.com")
	flags := []string{
		s.find(s.run("cat deploy/Dockerfile"), `^# For the HTTP API, add: (.*)`),
		`--user 1234 --volume "$PWD/tls:/tls" -e TLS_CERT=/tls/tls.crt -e TLS_KEY=/tls/tls.key`,
		`-e ADMIN_BIND=:5280 -e ADMIN_TOKEN=admin-` + exampleToken,
	}
	s.startContainer(s.header("Dockerfile", "docker run -p 127.0.0.1:5225"), strings.Join(flags, " "))
	s.await("curl -fsS --noproxy '*' --cacert tls/ca.crt --connect-to ::127.0.0.1: https://locks.example.com:5290/readyz")
	s.stopContainer()
}

func testGate(t *testing.T) {
	s := newDocker(t)
	s.startLocalShop()
	s.startContainer(s.header("Dockerfile", "docker run -p 8080"), "--add-host shop:host-gateway")
	s.run(enterLocalGate)
	s.stopContainer()
}

func testCompose(t *testing.T) {
	s := newDocker(t)
	s.startLocalShop()
	// The secrets must not be written into the repository, so the build needs a copy of it.
	s.run(`tar -C "$repository" -c --exclude ./.git --exclude ./secrets --exclude ./dist . | (mkdir clone && tar -xp -C clone)`)
	// The sandbox has Compose as a program of its own.
	s.run(`mkdir -p "$DOCKER_CONFIG/cli-plugins"`, `ln -s "$(command -v docker-compose)" "$DOCKER_CONFIG/cli-plugins"`)
	s.prelude += `cd clone; umask 022
		export COMPOSE_PROJECT_NAME=$id DOCKER_BUILDKIT=0
		compose() { docker compose -f deploy/compose.yaml --profile gate "$@"; }
		`
	printed := func(start string) string { return s.header("compose.yaml", start) }
	const lock = `compose exec -T -e TICKETING_CLIENT_TOKEN="$(cat secrets/client-tokens)" two ticketing lock`
	down := printed("docker compose -f deploy/compose.yaml --profile gate down")
	s.atEnd("compose logs --tail 30", "compose down --volumes")

	s.run("umask 077", printed("mkdir"), printed("docker compose -f deploy/compose.yaml up")+" --detach")
	s.checkGrant(lock)
	s.run("openssl rand -hex 16 >secrets/new", "chmod a+r secrets/new", "mv secrets/new secrets/client-tokens")
	s.checkGrant(lock)
	s.run(down)

	s.run("umask 077", printed("openssl"), printed("SHOP=")+" --detach", enterLocalGate)
	s.checkGrant(lock)
	s.recoverCompose()
	s.checkGrant(lock)
	s.run(down)
	if left := s.run("compose ps --all --quiet"); left != "" {
		t.Errorf("containers are left: %s", left)
	}
	s.emptyComposeWithoutContainers()
}
