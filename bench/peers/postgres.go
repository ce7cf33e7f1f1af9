package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/internal/launch"
)

// postgres is its advisory locks, which end with their session.
type postgres struct {
	programs string
	process  process

	mu       sync.Mutex
	backends []int // processes of the connections that are open now
}

func (p *postgres) name() string    { return "PostgreSQL" }
func (p *postgres) version() string { return versionOf(p.programs, filepath.Join(p.bin(), "postgres")) }
func (p *postgres) how() string {
	return "`pg_advisory_lock`, FIFO; held until the session ends: no lease, no fencing token"
}

// nobody is whom the server runs as: it refuses to be root.
const nobody = 65534

func (p *postgres) start(ctx context.Context, dir string) (err error) {
	bin, data := p.bin(), filepath.Join(dir, "data")
	var as []string
	if os.Getuid() == 0 {
		id := strconv.Itoa(nobody)
		as = []string{"setpriv", "--reuid=" + id, "--regid=" + id, "--clear-groups", "--pdeathsig=QUIT"} // another user: the kernel forgets whom to die with
		if err := os.Chown(dir, nobody, nobody); err != nil {
			return err
		}
	}
	line := append(as, filepath.Join(bin, "initdb"), "--auth=trust", "--username="+pgUser, "--no-sync", "--pgdata="+data)
	made := exec.CommandContext(ctx, line[0], line[1:]...)
	made.Dir = dir
	if out, err := made.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}
	p.process.Process, err = launch.Server(ctx, func(port int) (daemon.Options, error) {
		return daemon.Options{Prefix: as, Bin: filepath.Join(bin, "postgres"), Args: []string{
			"-D", data, "-p", strconv.Itoa(port), "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=" + dir,
			"-c", "max_connections=1200", "-c", "deadlock_timeout=1min", "-c", "fsync=off", "-c", "shared_buffers=64MB"}}, nil
	})
	return err
}

// bin is the folder of its programs.
func (p *postgres) bin() string {
	return filepath.Join(p.programs, "postgres.bin")
}

func (p *postgres) stop() {
	if p.process.Process != nil {
		_ = p.process.Signal(syscall.SIGQUIT) // killed outright it leaves shared memory behind
		select {
		case <-p.process.Exited():
		case <-time.After(5 * time.Second):
		}
	}
	p.process.kill()
}

// cpu is that of the server and its process for each connection.
func (p *postgres) cpu() (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return load.CPUOf(append(p.backends, p.process.PID)...)()
}

const pgUser = "peer"

// Statements that each connection prepares.
var statements = map[string]string{"lock": "select pg_advisory_lock($1)", "unlock": "select pg_advisory_unlock($1)"}

// greet logs in, and prepares the statements.
func (p *postgres) greet(stream net.Conn) error {
	f := pgproto3.NewFrontend(stream, stream)
	f.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": pgUser, "database": "postgres"}})
	if err := p.untilReady(f); err != nil {
		return err
	}
	for name, query := range statements { // order does not matter
		f.Send(&pgproto3.Parse{Name: name, Query: query})
	}
	f.Send(&pgproto3.Sync{})
	return p.untilReady(f)
}

func (p *postgres) untilReady(f *pgproto3.Frontend) error {
	if err := f.Flush(); err != nil {
		return err
	}
	for {
		message, err := f.Receive()
		if err != nil {
			return err
		}
		switch m := message.(type) {
		case *pgproto3.BackendKeyData:
			p.mu.Lock()
			p.backends = append(p.backends, int(m.ProcessID))
			p.mu.Unlock()
		case *pgproto3.ErrorResponse:
			return errors.New(m.Message)
		case *pgproto3.ReadyForQuery:
			return nil
		}
	}
}

func (p *postgres) talk(all [][]round, again int, d time.Duration) (load.Result, error) {
	p.backends = nil
	return talk(load.Target{Addr: p.process.Addr, CPU: p.cpu, Greet: p.greet}, len(all), &rounds{of: all, again: again, ends: readyForQuery}, d)
}

func (p *postgres) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	all := make([][]round, conns)
	for conn := range all {
		var lock, unlock []byte
		for i := range depth {
			lock, unlock = execute(lock, "lock", conn*depth+i+1), execute(unlock, "unlock", conn*depth+i+1)
		}
		all[conn] = []round{{synced(lock), 1, depth}, {synced(unlock), 1, 0}}
	}
	return p.talk(all, 0, d)
}

func (p *postgres) handOvers(waiters int, d time.Duration) (load.Result, error) {
	lock := synced(execute(nil, "lock", 0))
	pass := append(synced(execute(nil, "unlock", 0)), lock...)
	all := make([][]round, waiters+1)
	for conn := range all {
		all[conn] = []round{{lock, 1, 1}, {pass, 2, 1}}
	}
	return p.talk(all, 1, d)
}

// execute appends a prepared statement with a number, as text.
func execute(dst []byte, statement string, number int) []byte {
	dst, _ = (&pgproto3.Bind{PreparedStatement: statement, Parameters: [][]byte{strconv.AppendInt(nil, int64(number), 10)}}).Encode(dst) // fails for what is too long
	dst, _ = (&pgproto3.Execute{}).Encode(dst)                                                                                           // likewise
	return dst
}

// synced ends statements that belong together: the server answers all at once, and then is ready for more.
func synced(dst []byte) []byte {
	dst, _ = (&pgproto3.Sync{}).Encode(dst) // never fails
	return dst
}

// readyForQuery finds the end of the answer to what was synced.
func readyForQuery(buf []byte) (int, error) {
	const head = 5 // kind, and the length without it
	for n := 0; len(buf) >= n+head; {
		kind, size := buf[n], 1+int(binary.BigEndian.Uint32(buf[n+1:]))
		if len(buf) < n+size {
			return 0, nil
		}
		n += size
		switch kind {
		case 'E':
			return n, fmt.Errorf("PostgreSQL: %q", buf[n-size+head:n])
		case 'Z':
			return n, nil
		}
	}
	return 0, nil
}
