//go:build pretix

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// What testdata/seed.py creates, and the URL with which pretix confirms an order.
const (
	eventPath  = "/club/gig/"
	pretixDone = `.*/order/.*[?&](thanks|paid)=`
)

// pretix is a shop as its manual sets it up: nginx, gunicorn, a Celery worker, PostgreSQL and Redis.
type pretix struct {
	address, database string
	seeded            struct{ Token, Static string }
}

// pretixEnv returns the settings that need no server.
func pretixEnv(t *testing.T) []string {
	t.Helper()
	if os.Getenv("PRETIX_MIGRATED") == "" {
		t.Fatal("run this test with scripts/pretix")
	}
	testdata, err := filepath.Abs("testdata")
	check(t, err)
	return []string{
		"PYTHONPATH=" + testdata, "PYTHONDONTWRITEBYTECODE=1", "DJANGO_SETTINGS_MODULE=nomail", "PRETIX_PRETIX_DATADIR=" + t.TempDir(),
		"PRETIX_PRETIX_URL=http://localhost", "PRETIX_PRETIX_ECB_RATES=off",
		"PRETIX_PRETIX_TRUST_X_FORWARDED_FOR=on", "PRETIX_PRETIX_TRUST_X_FORWARDED_PROTO=on",
	}
}

// startDatabase returns the URL of a migrated database.
func startDatabase(t *testing.T) *url.URL {
	t.Helper()
	cmd := exec.Command("../../../scripts/database", "start", "postgresql")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	check(t, err)
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		check(t, stdin.Close())
		check(t, cmd.Wait())
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	check(t, err)
	database, err := url.Parse(strings.TrimSpace(line))
	check(t, err)
	output(t, nil, "psql", "--quiet", "--single-transaction", "--set=ON_ERROR_STOP=1", "--file", os.Getenv("PRETIX_MIGRATED"), database.String())
	return database
}

func startPretix(t *testing.T) *pretix {
	t.Helper()
	env := pretixEnv(t)
	database, redis, gunicorn := startDatabase(t), freeAddress(t), freeAddress(t)
	p := &pretix{address: freeAddress(t), database: database.String()}
	host, port, err := net.SplitHostPort(redis)
	check(t, err)
	start(t, daemon.Options{Bin: "redis-server", Args: []string{"--bind", host, "--port", port, "--save", "", "--dir", t.TempDir()}})
	env = append(env,
		"PRETIX_DATABASE_BACKEND=postgresql", "PRETIX_DATABASE_NAME=postgres", "PRETIX_DATABASE_USER=postgres",
		"PRETIX_DATABASE_HOST="+database.Hostname(), "PRETIX_DATABASE_PORT="+database.Port(),
		"PRETIX_REDIS_LOCATION=redis://"+redis+"/0", "PRETIX_REDIS_SESSIONS=true",
		"PRETIX_CELERY_BACKEND=redis://"+redis+"/1", "PRETIX_CELERY_BROKER=redis://"+redis+"/2")
	check(t, json.Unmarshal(output(t, env, "python", "testdata/seed.py"), &p.seeded))

	tasks := startWorkers(t, env, "celery", "-A", "pretix.celery_app", "worker", "--concurrency=2", "--loglevel=info", "--without-gossip", "--without-mingle")
	web := startWorkers(t, env, "gunicorn", "pretix.wsgi", "--preload", "--workers", "4", "--timeout", "120", "--bind", gunicorn)
	runNginx(t, "nginx", fmt.Sprintf(`types { text/css css; text/javascript js; image/svg+xml svg; image/png png; }
		server {
			listen %s backlog=4096;
			location /static/ { alias %s/; }
			location / { proxy_pass http://%s; proxy_set_header Host $http_host; }
		}`, p.address, p.seeded.Static, gunicorn))
	awaitStatus(t, web, origin(p.address)+eventPath, http.StatusOK)
	await(t, "Celery", func() bool {
		check(t, tasks.EndedByItself())
		return strings.Contains(tasks.Log(), " ready.")
	})
	return p
}

// origin returns a loopback address with the one host name that pretix accepts.
func origin(address string) string {
	return "http://" + strings.Replace(address, "127.0.0.1", "localhost", 1)
}

// orders returns the e-mail addresses of the orders that begin with prefix, oldest first.
func (p *pretix) orders(t *testing.T, prefix string) []string {
	t.Helper()
	query := fmt.Sprintf("SELECT email FROM pretixbase_order WHERE starts_with(email, '%s') ORDER BY id", prefix)
	return strings.Fields(string(output(t, nil, "psql", "--tuples-only", "--command", query, p.database)))
}
