package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/load"
)

// zookeeper is the recipe of its documents, which Curator has as well: a sequential node each, and a watch on the one before.
type zookeeper struct {
	programs string
	process  process
	conns    []*zk.Conn
}

func (z *zookeeper) name() string { return "ZooKeeper" }
func (z *zookeeper) version() string {
	jar, _ := globIn(z.programs, "usr/share/java/zookeeper-[0-9]*.jar")
	return string(versionNumber.Find([]byte(filepath.Base(strings.Join(jar, "")))))
}
func (z *zookeeper) how() string {
	return "ephemeral sequential nodes, each watching its predecessor, as in Curator's lock"
}

func (z *zookeeper) start(ctx context.Context, dir string) error {
	jars, err := globIn(z.programs, "usr/share/java/*.jar")
	if err != nil {
		return err
	}
	z.process.Process, err = launch.Server(ctx, func(port int) (daemon.Options, error) {
		settings := fmt.Sprintf("tickTime=2000\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\nforceSync=no\n", dir, port)
		file := filepath.Join(dir, "zoo.cfg")
		args := []string{"-Xmx1g", "-cp", strings.Join(jars, ":"), "org.apache.zookeeper.server.ZooKeeperServerMain", file}
		return daemon.Options{Bin: "java", Args: args}, os.WriteFile(file, []byte(settings), 0o600)
	})
	for begun, locks := time.Now(), uint64(0); err == nil && locks < warmLocks && time.Since(begun) < warmWithin; {
		var r load.Result
		r, err = z.pairs(64, 1, time.Second)
		locks += r.Grants
	}
	return err
}

// Java compiles what it has often run: a lock cost 2,500 µs of CPU at first, and 300 µs after some thousand.
const (
	warmLocks  = 20_000
	warmWithin = 15 * time.Second
)

func (z *zookeeper) stop() {
	for _, c := range z.conns {
		c.Close()
	}
	z.process.kill()
	z.conns = nil
}

func (z *zookeeper) cpu() load.CPU { return load.CPUOf(z.process.PID) }

// silence is for a client that writes a line for each of its connections.
type silence struct{}

func (silence) Printf(string, ...any) {}

func (z *zookeeper) clients(n int) ([]*zk.Conn, error) {
	for len(z.conns) < n {
		c, err := z.connect()
		if err != nil {
			return nil, err
		}
		z.conns = append(z.conns, c)
	}
	return z.conns[:n], nil
}

const sessionWithin = 5 * time.Second

// connect gives up on a handshake long before the client would, after 200 s: a server that is still starting may never answer it.
func (z *zookeeper) connect() (*zk.Conn, error) {
	for range tries {
		c, events, err := zk.Connect([]string{z.process.Addr}, 30*time.Second, zk.WithLogger(silence{}), zk.WithLogInfo(false))
		if err != nil {
			return nil, err
		}
		if awaitSession(events) {
			return c, nil
		}
		c.Close()
	}
	return nil, fmt.Errorf("no session within %v, %d times", sessionWithin, tries)
}

func awaitSession(events <-chan zk.Event) bool {
	timeout := time.After(sessionWithin)
	for {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				return true
			}
		case <-timeout:
			return false
		}
	}
}

// pairs has as many callers as locks are under way; depth of them share a connection.
func (z *zookeeper) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	clients, err := z.clients(conns)
	if err != nil {
		return load.Result{}, err
	}
	return loop(conns*depth, z.cpu(), d, func(_ context.Context, client int) (int, error) {
		return 1, once(zk.NewLock(clients[client%conns], fmt.Sprintf("/own-%015d", client), zk.WorldACL(zk.PermAll)))
	})
}

func (z *zookeeper) handOvers(waiters int, d time.Duration) (load.Result, error) {
	clients, err := z.clients(waiters + 1)
	if err != nil {
		return load.Result{}, err
	}
	return loop(waiters+1, z.cpu(), d, func(_ context.Context, client int) (int, error) {
		return 1, once(zk.NewLock(clients[client], "/hot", zk.WorldACL(zk.PermAll)))
	})
}

func once(l *zk.Lock) error {
	if err := l.Lock(); err != nil {
		return err
	}
	return l.Unlock()
}
